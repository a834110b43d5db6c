import { groupBy } from "../model/collections.ts";
import { typeError } from "../model/errors.ts";
import { isFinished } from "../model/phase.ts";
import type { JobRecord, LedgerRecord, ScheduleRecord } from "../model/records.ts";
import type { ListedRun, Occurrence, OldRunFilter } from "./filters.ts";
import type { FlowStore } from "./flow.ts";
import type { JobDataStore } from "./job-data.ts";
import type { ManageStore } from "./manage.ts";
import type { MonitorStore } from "./monitor.ts";
import type { Store } from "./store.ts";

// Optional reads of a store. For a caller's own store that lacks one, its lists give the result.

export async function loadSchedules(
  store: Store,
  uids: readonly string[],
): Promise<readonly ScheduleRecord[]> {
  if (uids.length === 0) return [];
  if (store.loadSchedules !== undefined) return store.loadSchedules(uids);
  const found: ScheduleRecord[] = [];
  for (const uid of uids) found.push(...(await store.listSchedules({ uid, limit: 1 })));
  return found;
}

/** How many rows of the ledger are searched, besides those of the runs that are kept. */
const SEARCHED_RUNS = 1_000;

export async function listOldRuns(
  store: Store,
  filter: OldRunFilter,
): Promise<readonly JobRecord[]> {
  if (store.listOldRuns !== undefined) return store.listOldRuns(filter);
  const { scheduleUid, keep } = filter;
  const limit = keep + SEARCHED_RUNS;
  const runs = await store.listRuns({ scheduleUid, outcome: "create", limit });
  const jobs = runs.flatMap(({ job }) => job ?? []);
  return selectOldRuns(jobs, filter);
}

/** The result of `listOldRuns` among these Jobs. */
export function selectOldRuns(
  jobs: readonly JobRecord[],
  { scheduleUid, outcome, keep, limit }: OldRunFilter,
): readonly JobRecord[] {
  const statuses = outcome === "succeeded" ? ["succeeded"] : ["failed", "cancelled"];
  return jobs
    .filter((job) => job.scheduleUid === scheduleUid && isFinished(job))
    .filter(({ status }) => statuses.includes(status))
    .sort((a, b) => b.createdAt - a.createdAt || (a.id < b.id ? 1 : -1))
    .slice(keep, keep + limit);
}

/** How many of a schedule's newest runs are searched for a success. */
const NEWEST_RUNS = 20;

export async function listSuccesses(
  store: Store,
  occurrences: readonly Occurrence[],
): Promise<readonly LedgerRecord[]> {
  if (occurrences.length === 0) return [];
  if (store.listSuccesses !== undefined) return store.listSuccesses(occurrences);
  const runs: ListedRun[] = [];
  for (const [scheduleUid, own] of groupBy(occurrences, (one) => one.scheduleUid)) {
    const times = own.map(({ lastAt }) => lastAt);
    const span = { since: Math.min(...times), until: Math.max(...times) };
    const filter = { scheduleUid, outcome: "create" } as const;
    runs.push(...(await store.listRuns({ ...filter, limit: NEWEST_RUNS })));
    runs.push(...(await store.listRuns({ ...filter, ...span, limit: own.length + SEARCHED_RUNS })));
  }
  return runs.flatMap(({ row, job }) =>
    (job?.status ?? row.finalStatus) === "succeeded" ? row : [],
  );
}

/** Throws for a store of the caller's own that has no flow control. */
export function requireFlow({ flow }: Pick<Store, "flow">): FlowStore {
  if (flow !== undefined) return flow;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store does not support flow control: ${fix}`);
}

/** Throws for a store of the caller's own that keeps no data of handlers. */
export function requireJobData({ jobData }: Store): JobDataStore {
  if (jobData !== undefined) return jobData;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError(
    "invalidArgument",
    `this store does not support steps, progress or dependencies: ${fix}`,
  );
}

export function requireManage({ manage }: Store): ManageStore {
  if (manage !== undefined) return manage;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store cannot list or count Jobs: ${fix}`);
}

export function requireMonitor({ monitor }: Store): MonitorStore {
  if (monitor !== undefined) return monitor;
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store has no queue statistics: ${fix}`);
}
