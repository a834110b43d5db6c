import type { Columns, Row } from "@mesh/scheduler/control-plane";
import { insertRows } from "../db/rows.ts";
import type { Fleet } from "../model/fleet.ts";
import type { Notice } from "../model/notice.ts";
import { findProblems } from "../problems/list.ts";
import type { Problem } from "../problems/problem.ts";
import { findRecoveries } from "../problems/recoveries.ts";

/** A problem is over once no server has seen it for so long: scans of two servers may cross. */
const CLOSE_AFTER_MS = 30_000;

const OPEN_PROBLEM: Columns = [
  ["key", "key", "text"],
  ["seenAt", "seen_at", "bigint"],
];
const HAPPENING: Columns = [
  ["key", "schedule_uid", "text"],
  ["kind", "kind", "text"],
  ["notice", "notice", "text"],
];

/**
 * Queues a notification for each problem that has had none. Only the server that inserts a
 * problem's key does so, in the same transaction. Returns whether any was queued.
 */
export async function noteProblems(fleet: Fleet): Promise<boolean> {
  const { database, scheduler } = fleet;
  const table = database.table("open_problems");
  const seenAt = scheduler.now();
  const problems = new Map<string, Problem>();
  for (const problem of await findProblems(fleet)) {
    if (problems.get(problem.key)?.notice === undefined) problems.set(problem.key, problem);
  }
  const rowsOf = (keys: readonly string[]) => ({
    columns: OPEN_PROBLEM,
    items: keys.map((key) => ({ key, seenAt })),
  });
  const keys = [...problems.keys()].sort();
  const refresh = `update ${table} as p set seen_at = i."seenAt"
    ${database.updateFrom(OPEN_PROBLEM)} where p.key = i."key"`;
  if (keys.length > 0) await database.exec(refresh, [rowsOf(keys)]);
  const recoveryKeys = [...problems.values()].flatMap(({ recoveryKey }) => recoveryKey ?? []);
  const keep = `${insertRows(database, table, OPEN_PROBLEM)}
    on conflict (key) do update set seen_at = excluded.seen_at`;
  if (recoveryKeys.length > 0) await database.exec(keep, [rowsOf(recoveryKeys.sort())]);
  const hasRecoveries = await closeProblems(fleet, seenAt - CLOSE_AFTER_MS);
  const due = keys.filter((key) => problems.get(key)?.notice !== undefined);
  if (due.length === 0) return hasRecoveries;
  return database.transact(async (exec) => {
    const open = `${insertRows(database, table, OPEN_PROBLEM)}
      on conflict do nothing returning key`;
    const items = (await exec(open, [rowsOf(due)])).map(({ key }) => ({
      key,
      kind: "problem",
      notice: JSON.stringify(noticeOf(problems.get(key as string) as Problem)),
    }));
    if (items.length === 0) return hasRecoveries;
    const queue = insertRows(database, database.table("happenings"), HAPPENING);
    await exec(queue, [{ columns: HAPPENING, items }]);
    return true;
  });
}

/** Deletes the problems that are over, and queues their recoveries. Returns whether any was. */
async function closeProblems(fleet: Fleet, before: number): Promise<boolean> {
  const { database } = fleet;
  const table = database.table("open_problems");
  const keysOf = (rows: readonly Row[]): string[] => rows.map(({ key }) => key as string);
  const seen = async (comparison: string): Promise<readonly string[]> =>
    keysOf(
      await database.exec(`select key from ${table} where seen_at ${comparison} $1`, [before]),
    );
  const closed = await seen("<");
  if (closed.length === 0) return false;
  const recoveries = await findRecoveries(fleet, { closed, open: await seen(">=") });
  return database.transact(async (exec) => {
    const text = `delete from ${table} where seen_at < $1 returning key`;
    const deleted = new Set(keysOf(await exec(text, [before])));
    const items = recoveries
      .filter(({ closedKey }) => deleted.has(closedKey))
      .map(({ key, notice }) => ({ key, kind: "problem", notice: JSON.stringify(notice) }));
    if (items.length === 0) return false;
    const queue = insertRows(database, database.table("happenings"), HAPPENING);
    await exec(queue, [{ columns: HAPPENING, items }]);
    return true;
  });
}

function noticeOf({ attention, notice }: Problem): Partial<Notice> {
  const { namespace, schedule = "", jobId: run, node, module, container, message } = attention;
  return { namespace, schedule, run, node, module, container, reason: message, ...notice };
}
