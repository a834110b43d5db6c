import type { Instant } from "@mesh/input";
import { LostRaceError } from "../errors.ts";
import { withNames } from "../name-conflicts.ts";
import type { News } from "../notifications.ts";
import { newsOf } from "../notifications.ts";
import { checkOpen } from "../postgres/transaction.ts";
import type {
  EditResult,
  JobKey,
  KeptRecords,
  LedgerRecord,
  ScheduleChange,
  ScheduleFacts,
  ScheduleKey,
} from "../records.ts";
import { KEPT_RUNS, keyText } from "../records.ts";
import type { Store } from "../store.ts";
import {
  type Columns,
  EVIDENCE,
  instantOf,
  JOB,
  JOB_KEY,
  LEDGER,
  type Row,
  recordOf,
  SCHEDULE,
  SCHEDULE_KEY,
} from "./builder.ts";
import type { Database, Run, Statement } from "./database.ts";
import { loadJobs, writeJobs } from "./jobs.ts";
import { listCalls, schedulesOf } from "./lists.ts";
import { AFTER, KEPT, type ScheduleStatements, scheduleStatements } from "./schedule-statements.ts";

export type { ScheduleStatements };

/** The calls of a store that are about schedules and their runs. */
export function scheduleCalls(database: Database) {
  const sql = scheduleStatements(database);
  const { run, transact, now } = database;
  return {
    async decideSchedules({ limit, keep }, decide) {
      const count = await transact(async (own) => {
        const due = await own(sql.due, [now(), limit]);
        if (due.length === 0) return 0;
        const facts = await gatherFacts(database, own, sql, due);
        const first = decide(facts);
        const anew = withNames(facts, await takenNames(own, sql, first));
        const changes = anew === undefined ? first : decide(anew);
        const old = forget(sql, changes, now(), keep);
        await commit(database, own, sql, { changes, save: sql.saveDecided, more: old, news: [] });
        return due.length;
      });
      return { count, nextAt: instantOf(await run(sql.nextWake, [])) };
    },
    async editSchedule(key, edit, transaction) {
      if (transaction === undefined) {
        return transact((own) => editLocked(database, own, sql, { key, edit, query: sql.lock }));
      }
      const own = database.within(transaction);
      // A lock lasts until the caller commits, so an edit that changes nothing takes none.
      const preview = edit(await loadFacts(database, own, sql, { key, query: sql.read }));
      if (preview.change === undefined) return preview.answer;
      if (database.isPostgres) await checkOpen(own);
      return editLocked(database, own, sql, { key, edit, query: sql.lockForCaller });
    },
    async wakeAhead() {
      const at = now();
      for (const text of [sql.wakeAhead, sql.freeAhead, sql.endPauseAhead])
        await run(text, [at, at + 1_000]);
      await database.notify("jobs");
    },
    ...listCalls(run, sql),
  } satisfies Partial<Store>;
}

/** A schedule, and the statement that selects it with the wanted lock. */
interface Lookup {
  readonly key: ScheduleKey;
  readonly query: string;
}

/** A third attempt is needed only if others create and remove the schedule in between. */
const EDIT_ATTEMPTS = 5;

/** Stores an edit. If another transaction creates the schedule first, edits that one instead. */
async function editLocked<T>(
  database: Database,
  run: Run,
  sql: ScheduleStatements,
  options: Lookup & { readonly edit: (facts: ScheduleFacts | undefined) => EditResult<T> },
): Promise<T> {
  for (let attempt = 0; attempt < EDIT_ATTEMPTS; attempt += 1) {
    const facts = await loadFacts(database, run, sql, options);
    const { answer, change } = options.edit(facts);
    if (change === undefined) return answer;
    if (facts === undefined) {
      const inserted = await run(sql.insert, [{ columns: SCHEDULE, items: [change.record] }]);
      if (inserted.length === 0) continue;
    }
    // It may be due earlier now than others think.
    const news = change.record.wakeAt === undefined ? [] : (["schedules"] as const);
    await commit(database, run, sql, { changes: [change], save: sql.save, more: [], news });
    return answer;
  }
  throw new LostRaceError();
}

async function loadFacts(
  database: Database,
  run: Run,
  sql: ScheduleStatements,
  { key, query }: Lookup,
): Promise<ScheduleFacts | undefined> {
  const [found] = await run(query, [database.now(), key.namespace, key.name]);
  if (found === undefined) return undefined;
  const [facts] = await gatherFacts(database, run, sql, [await withAllRuns(run, sql, found)]);
  return facts;
}

/** A full list of runs may have dropped its oldest: puts the unfinished ones back in front. */
async function withAllRuns(run: Run, sql: ScheduleStatements, row: Row): Promise<Row> {
  const listed = new Set(JSON.parse(row.runs as string) as readonly unknown[]);
  if (listed.size < KEPT_RUNS) return row;
  const unfinished = await run(sql.unfinished, [row.uid]);
  const dropped = unfinished.map(({ id }) => id).filter((id) => !listed.has(id));
  return { ...row, runs: JSON.stringify([...dropped, ...listed]) };
}

/** Which new runs have the id of a Job that is there. */
async function takenNames(
  run: Run,
  sql: ScheduleStatements,
  changes: readonly ScheduleChange[],
): Promise<readonly JobKey[]> {
  const items = changes.flatMap(({ jobs = [] }) =>
    jobs.map(({ namespace, id }) => ({ namespace, id })),
  );
  if (items.length === 0) return [];
  const rows = await run(sql.taken, [{ columns: JOB_KEY, items }]);
  return rows as unknown as readonly JobKey[];
}

/** Everything that decisions need beside the schedules' own rows: two statements for all. */
async function gatherFacts(
  database: Database,
  run: Run,
  sql: ScheduleStatements,
  rows: readonly Row[],
): Promise<readonly ScheduleFacts[]> {
  const schedules = schedulesOf(rows);
  const runs = schedules.map((one) => JSON.parse(one.runs) as readonly string[]);
  const keys = schedules.flatMap(({ namespace }, i) =>
    (runs[i] ?? []).map((id) => ({ namespace, id })),
  );
  const found = keys.length === 0 ? [] : await loadJobs(run, sql.ofJobs, keys);
  const jobs = new Map(found.map((job) => [keyText(job), job]));
  const now = database.now();
  const items = schedules
    .filter((_, i) => rows[i]?.isAhead)
    .map(({ uid, baseAt }) => ({ uid, after: Math.min(baseAt, now) }));
  const ahead = items.length === 0 ? [] : await run(sql.ahead, [{ columns: AFTER, items }]);
  const decided = ahead.map((row) => recordOf<LedgerRecord>(LEDGER, row));
  return schedules.map((record, i) => ({
    record,
    runs: (runs[i] ?? []).flatMap(
      (id) => jobs.get(keyText({ namespace: record.namespace, id })) ?? [],
    ),
    ahead: decided.filter(({ scheduleUid }) => scheduleUid === record.uid),
  }));
}

/** Stores everything of the changes, in one go. Only a write of a Job can come too late. */
async function commit(
  database: Database,
  run: Run,
  sql: ScheduleStatements,
  options: {
    readonly changes: readonly ScheduleChange[];
    /** What stores the schedules themselves. */
    readonly save: string;
    readonly more: readonly Statement[];
    readonly news: readonly News[];
  },
): Promise<void> {
  const { changes, save, more, news } = options;
  const all = <T>(of: (change: ScheduleChange) => readonly T[] | undefined): readonly T[] =>
    changes.flatMap((change) => of(change) ?? []);
  const jobs = all((change) => change.jobs);
  const writes = all((change) => change.writes);
  const ledger = all((change) => change.ledger);
  const evidence = changes.flatMap(({ record, evidence: made }) =>
    made === undefined ? [] : [{ scheduleUid: record.uid, ...made }],
  );
  const kept = changes.flatMap(({ record, isRemoved }) => (isRemoved ? [] : [record]));
  const removed = changes.flatMap(({ record: { uid }, isRemoved }) => (isRemoved ? [{ uid }] : []));
  if (writes.length > 0) {
    const written = await writeJobs(run, sql.ofJobs, writes);
    if (written.length < writes.length) throw new LostRaceError();
  }
  const rows = (text: string, columns: Columns, items: readonly object[]): readonly Statement[] =>
    items.length === 0 ? [] : [[text, [{ columns, items }]]];
  const statements = [
    ...rows(sql.ofJobs.insert, JOB, jobs),
    ...rows(sql.insertLedger, LEDGER, ledger),
    ...rows(sql.insertEvidence, EVIDENCE, evidence),
    ...rows(save, SCHEDULE, kept),
    ...sql.remove.flatMap((text) => rows(text, SCHEDULE_KEY, removed)),
    ...more,
  ];
  const hasClaimable = jobs.length > 0 || newsOf(writes).includes("jobs");
  const begun: readonly News[] = hasClaimable ? ["jobs"] : [];
  const changed: readonly News[] = writes.length > 0 ? ["changes"] : [];
  await database.sendAll(run, statements, [...news, ...begun, ...changed]);
  database.grew(jobs.length + ledger.length);
}

/** Rows that are too old go when their schedule is decided: no pass looks at all of them. */
function forget(
  sql: ScheduleStatements,
  changes: readonly ScheduleChange[],
  now: Instant,
  { ledgerMs, evidenceMs }: KeptRecords,
): readonly Statement[] {
  const [ledger, evidence] = [now - ledgerMs, now - evidenceMs];
  const items = changes.map(({ record: { uid } }) => ({ uid, ledger, evidence }));
  return sql.forget.map((text) => [text, [{ columns: KEPT, items }]]);
}
