import {
  type Columns,
  changes,
  type Dialect,
  EVIDENCE,
  insert,
  JOB_KEY,
  LEDGER,
  members,
  names,
  nameWithin,
  RUN_KEY,
  SCHEDULE,
  SCHEDULE_DECIDED,
  SCHEDULE_EDITED,
  SCHEDULE_KEY,
  sameKey,
} from "./builder.ts";
import { jobStatements } from "./jobs.ts";
import { countText } from "./lists.ts";

/** Since when the rows of a schedule are kept. */
export const KEPT: Columns = [
  ["uid", "uid", "text"],
  ["ledger", "ledger", "bigint"],
  ["evidence", "evidence", "bigint"],
];

/** The ledger's rows of a schedule that a decision has to know. */
export const AFTER: Columns = [...SCHEDULE_KEY, ["after", "after_at", "bigint"]];

export function scheduleStatements(dialect: Dialect) {
  const { table, rows, skipLocked } = dialect;
  const [schedules, ledger, decisions] = [table("schedules"), table("ledger"), table("decisions")];
  const uids = `(select i."uid" from ${rows(SCHEDULE_KEY)} i)`;
  const results = LEDGER.slice(RUN_KEY.length).map(([, name]) => `${name} = excluded.${name}`);
  const own = nameWithin(decisions);
  /** Whether the ledger goes beyond the base, or beyond $1, which is now. */
  const isAhead = `(select max(l.last_at) from ${ledger} l where l.schedule_uid = s.uid) >
    case when s.base_at < $1 then s.base_at else $1 end as "isAhead"`;
  const save = (changed: Columns) => `update ${schedules} as s set ${changes(changed, "i")}
    from ${rows([...SCHEDULE_KEY, ...changed])} i where s.uid = i."uid"`;
  return {
    schedules,
    ledger,
    jobs: table("jobs"),
    ofJobs: jobStatements(dialect),
    due: `select ${members(SCHEDULE, "s")}, ${isAhead}
      from ${schedules} s where wake_at <= $1
        and not exists (select 1 from ${table("pauses")} where until_at > $1)
      order by wake_at limit $2${skipLocked}`,
    ...editStatements(dialect, isAhead),
    save: save(SCHEDULE_EDITED),
    saveDecided: save(SCHEDULE_DECIDED),
    remove: [
      `delete from ${ledger} where schedule_uid in ${uids}`,
      `delete from ${decisions} where schedule_uid in ${uids}`,
      `delete from ${schedules} where uid in ${uids}`,
    ],
    /** While all are held back, there is nothing to look for before the end of that. */
    nextWake: `select case when w.at < p.at then p.at else w.at end as at
      from (select min(wake_at) as at from ${schedules} where wake_at is not null) w,
        (select coalesce(max(until_at), 0) as at from ${table("pauses")}) p`,
    ahead: `select ${members(LEDGER, "l")} from ${rows(AFTER)} i
      join ${ledger} l on l.schedule_uid = i."uid" and l.last_at > i."after"
      where l.origin = 'schedule'`,
    /** $2 is a second after $1, which is now: clocks of several machines are never quite equal. */
    wakeAhead: `update ${schedules} set wake_at = $1 where wake_at > $2 and base_at > $2`,
    freeAhead: `update ${table("jobs")} set due_at = $1
      where worker is null and due_at > $2 and created_at > $2
      and (run is null or run not like '%"startAt"%')`,
    /** A pause that somebody has ended begins and ends at that instant. */
    endPauseAhead: `update ${table("pauses")} set since = $1, until_at = $1
      where since = until_at and until_at > $2`,
    insertLedger: `${insert(dialect, ledger, LEDGER)}
      on conflict (${names(RUN_KEY)}) do update set ${results.join(", ")}`,
    unfinished: `select id from ${table("jobs")}
      where schedule_uid = $1 and due_at is not null order by created_at, id`,
    taken: `select j.namespace as "namespace", j.id as "id" from ${rows(JOB_KEY)} i
      join ${table("jobs")} j on ${sameKey("j", "i", JOB_KEY)}`,
    /** Two decisions of one millisecond share a row, each on a line of its own. */
    insertEvidence: `${insert(dialect, decisions, EVIDENCE)} on conflict (schedule_uid, at)
      do update set evidence = ${own}.evidence || '\n' || excluded.evidence`,
    forget: [
      `delete from ${ledger} where (schedule_uid, last_at, origin) in (
        select l.schedule_uid, l.last_at, l.origin from ${rows(KEPT)} i
        join ${ledger} l on l.schedule_uid = i."uid"
          and l.last_at < i."ledger" and l.decided_at < i."ledger")`,
      `delete from ${decisions} where (schedule_uid, at) in (
        select d.schedule_uid, d.at from ${rows(KEPT)} i
        join ${decisions} d on d.schedule_uid = i."uid" and d.at < i."evidence")`,
    ],
    countRuns: countText({ ledger, schedules, jobs: table("jobs") }, rows(SCHEDULE_KEY)),
    listEvidence: `select evidence as text from ${decisions}
      where schedule_uid = $1 and at >= $2 and at <= $3 order by at desc limit $4`,
  };
}

export type ScheduleStatements = ReturnType<typeof scheduleStatements>;

function editStatements(dialect: Dialect, isAhead: string) {
  const schedules = dialect.table("schedules");
  const read = `select ${members(SCHEDULE, "s")}, ${isAhead}
    from ${schedules} s where namespace = $2 and name = $3 and deleted_at is null`;
  return {
    read,
    lock: `${read}${dialect.locked}`,
    /** Excludes decisions and other edits, but not `for key share`: a caller may hold it long. */
    lockForCaller: dialect.isPostgres ? `${read} for no key update` : read,
    /** A unique violation would abort the transaction, which may be the caller's. */
    insert: `${insert(dialect, schedules, SCHEDULE)} on conflict do nothing returning uid`,
  };
}
