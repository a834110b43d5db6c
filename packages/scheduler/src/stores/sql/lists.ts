import type { ListedRun, RunCount, Trouble } from "../filters.ts";
import type { JobRecord, LedgerRecord, ScheduleRecord } from "../records.ts";
import type { Store } from "../store.ts";
import {
  type Columns,
  JOB,
  LEDGER,
  members,
  type Row,
  recordOf,
  SCHEDULE,
  SCHEDULE_KEY,
} from "./builder.ts";
import type { Run } from "./database.ts";
import type { ScheduleStatements } from "./schedule-statements.ts";

export const schedulesOf = (rows: readonly Row[]) =>
  rows.map((row) => recordOf<ScheduleRecord>(SCHEDULE, row));

/** What can be asked of schedules and their runs. */
export function listCalls(run: Run, sql: ScheduleStatements) {
  return {
    async listSchedules({ uid, namespace, name, after, isRemoved, hasProblem, limit }) {
      const known = `s.deleted_at is ${isRemoved ? "not " : ""}null`;
      const query = where(hasProblem ? `${known} and s.problem is not null` : known, [
        ["s.uid = ?", uid],
        ["s.namespace = ?", namespace],
        ["s.name = ?", name],
        ["(s.namespace, s.name) > (?, ?)", after?.namespace, after?.name],
      ]);
      const text = `select ${members(SCHEDULE, "s")} from ${sql.schedules} s
        ${query.text} order by s.namespace, s.name limit $${query.values.length + 1}`;
      return schedulesOf(await run(text, [...query.values, limit]));
    },
    async listRuns({ only, after, limit, ...filter }) {
      const { scheduleUid, schedule, origin, namespace, outcome, since, until } = filter;
      // Few are not runs, and have an index of their own.
      const others = outcome === undefined || outcome === "create" ? "true" : PASSED;
      const query = where(only === undefined ? others : troubleText(only), [
        ["l.schedule_uid = ?", scheduleUid],
        ["s.namespace = ?", namespace],
        ["s.name = ?", schedule],
        ["l.origin = ?", origin],
        ["l.outcome = ?", outcome],
        ["l.last_at >= ?", since],
        ["l.first_at <= ?", until],
        // Implied by the next condition, but this one can use an index.
        ["l.last_at <= ?", after?.lastAt],
        [
          "(l.last_at, l.schedule_uid, l.origin) < (?, ?, ?)",
          after?.lastAt,
          after?.scheduleUid,
          after?.origin,
        ],
      ]);
      const ties = after === undefined ? "" : ", l.schedule_uid desc, l.origin desc";
      const text = `select ${members(LEDGER, "l")}, s.namespace as "of", s.name as "schedule",
          ${JOB.map(([member, column]) => `j.${column} as "job_${member}"`).join(", ")}
        from ${sql.ledger} l join ${sql.schedules} s on s.uid = l.schedule_uid
        left join ${sql.jobs} j on j.namespace = s.namespace and j.id = l.job_id
        ${query.text} order by l.last_at desc${ties} limit $${query.values.length + 1}`;
      return (await run(text, [...query.values, limit])).map(listedRun);
    },
    async countRuns(scheduleUids, { from, to, stepMs }) {
      if (scheduleUids.length === 0) return [];
      const items = scheduleUids.map((uid) => ({ uid }));
      const rows = await run(sql.countRuns, [{ columns: SCHEDULE_KEY, items }, from, to, stepMs]);
      return rows.map((row) => recordOf<RunCount>(COUNT, row));
    },
    async listEvidence(uid, { from, through, newest = 1000 }) {
      const rows = await run(sql.listEvidence, [uid, from, through, newest]);
      return [...rows].reverse().flatMap(({ text }) => (text as string).split("\n"));
    },
  } satisfies Partial<Store>;
}

function listedRun(row: Row): ListedRun {
  const job = recordOf<JobRecord>(JOB, row, "job_");
  return {
    row: recordOf<LedgerRecord>(LEDGER, row),
    namespace: row.of as string,
    schedule: row.schedule as string,
    ...(job.id === undefined ? {} : { job }),
  };
}

/** As the indexes say it that are only of these. */
const PASSED = "l.outcome <> 'create'";
const TROUBLE = {
  failed: "l.final_status = 'failed'",
  missed: `(${PASSED} and l.reason in ('missed', 'deadline'))`,
};

/** The whole condition of the index comes first, or it would not be used. */
function troubleText(only: readonly Trouble[]): string {
  const wanted = only.map((one) => TROUBLE[one]);
  return `(${TROUBLE.failed} or ${TROUBLE.missed}) and (${wanted.join(" or ")})`;
}

/** The members of a count, as the statement names them. */
const COUNT: Columns = [
  ["scheduleUid", "", "text"],
  ["namespace", "", "text"],
  ["outcome", "", "text"],
  ["reason", "", "text"],
  ["status", "", "text"],
  ["firstAt", "", "bigint"],
  ["lastAt", "", "bigint"],
  ["count", "", "int"],
  ["jobId", "", "text"],
  ["startedAt", "", "bigint"],
  ["endedAt", "", "bigint"],
];

/** $2 is where the steps begin, $3 where they end, $4 how long one is. */
export const countText = (
  { ledger, schedules, jobs }: Readonly<Record<"ledger" | "schedules" | "jobs", string>>,
  uids: string,
): string => `select l.schedule_uid as "scheduleUid", s.namespace as "namespace",
    l.outcome as "outcome", l.reason as "reason", coalesce(j.status, l.final_status) as "status",
    cast((l.last_at - $2) / $4 as bigint) as "step",
    min(l.first_at) as "firstAt", max(l.last_at) as "lastAt",
    cast(sum(l.count) as int) as "count", max(l.job_id) as "jobId",
    max(j.claimed_at) as "startedAt", max(j.ended_at) as "endedAt"
  from ${uids} i join ${schedules} s on s.uid = i."uid"
  join ${ledger} l on l.schedule_uid = s.uid and l.last_at >= $2 and l.last_at < $3
  left join ${jobs} j on j.namespace = s.namespace and j.id = l.job_id
  group by 1, 2, 3, 4, 5, 6 order by 8`;

/** A condition that always holds, and those whose values are given. */
export function where(
  always: string,
  more: readonly (readonly [text: string, ...values: unknown[]])[],
) {
  const given = more.filter(([, ...values]) => values.every((value) => value !== undefined));
  let place = 0;
  const texts = given.map(([text]) => text.replaceAll("?", () => `$${++place}`));
  return {
    text: `where ${[always, ...texts].join(" and ")}`,
    values: given.flatMap(([, ...values]) => values),
  };
}
