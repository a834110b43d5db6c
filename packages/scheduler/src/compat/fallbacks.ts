// A caller's own store may lack the parts that were added to `Store` after its first release. This
// file fills them in, so that no other code has to ask whether a part is there.

import { groupBy } from "../model/collections.ts";
import { typeError } from "../model/errors.ts";
import { isFinished } from "../model/phase.ts";
import type {
  JobKey,
  JobRecord,
  JobWrite,
  LedgerRecord,
  ScheduleRecord,
} from "../model/records.ts";
import type { FlowStore, FlowTransaction, RateStarts, Scope } from "../stores/flow.ts";
import type { ListedRun, Occurrence, OldRunFilter } from "../stores/listing.ts";
import type { Store } from "../stores/store.ts";
import { readsOf } from "../stores/usage.ts";

type Part = "flow" | "jobData" | "waits" | "manage" | "monitor";
type Feature = Part | "editSchedules" | "storesFollowUps" | "sharedQueues";
type Method = "editSchedules" | "loadSchedules" | "listOldRuns" | "listSuccesses" | "pruneHistory";

export type Parts = { readonly [K in Part | Method]-?: NonNullable<Store[K]> } & {
  /** `FlowTransaction.save` as part of an enqueue, in the caller's transaction if there is one. */
  saveWithin(writes: readonly JobWrite[], transaction: unknown): Promise<readonly JobKey[]>;
};

/**
 * The optional parts of a store, with a stand-in for each missing one. In a stand-in, the methods
 * that the scheduler calls for its own work read nothing and write nothing, and the others throw.
 * The store is not copied, because a wrapper can depend on `this`, or replace a part later.
 */
export function partsOf(store: Store): Parts {
  return {
    flow: store.flow ?? NO_FLOW,
    jobData: store.jobData ?? NO_JOB_DATA,
    waits: store.waits ?? NO_WAITS,
    manage: store.manage ?? NO_MANAGE,
    monitor: store.monitor ?? NO_MONITOR,
    editSchedules: (scope, edit) =>
      store.editSchedules?.(scope, edit) ?? refusal("editSchedules")(),
    loadSchedules: async (uids) =>
      uids.length === 0 ? [] : (store.loadSchedules?.(uids) ?? loadEach(store, uids)),
    listOldRuns: (filter) => store.listOldRuns?.(filter) ?? searchOldRuns(store, filter),
    listSuccesses: async (of) =>
      of.length === 0 ? [] : (store.listSuccesses?.(of) ?? searchSuccesses(store, of)),
    pruneHistory: async (keep, limit) => store.pruneHistory?.(keep, limit) ?? false,
    async saveWithin(writes, transaction) {
      const save = async (tx: FlowTransaction) => tx.save?.(writes);
      return (await store.flow?.transact(save, transaction, { isOneCall: true })) ?? [];
    },
  };
}

/** Throws unless the store has this part, for a call that must fail before it does anything. */
export function checkPart(store: Store, part: Feature): void {
  const found = part === "sharedQueues" ? store.flow?.saveOverride : store[part];
  if (found === undefined) refusal(part)();
}

const LIMITATIONS: Readonly<Record<Feature, string>> = {
  flow: "does not support flow control",
  jobData: "does not support steps, progress or dependencies",
  waits: "does not support children or messages",
  manage: "cannot list or count Jobs",
  monitor: "has no queue statistics",
  editSchedules: "does not support sync",
  storesFollowUps: "does not support onFailed",
  sharedQueues: "does not support shared queues or setLimits",
};

const refusal = (part: keyof typeof LIMITATIONS) => (): never => {
  const fix = "use postgresStore, sqliteStore or memoryStore";
  throw typeError("invalidArgument", `this store ${LIMITATIONS[part]}: ${fix}`);
};

/** A stand-in for a missing part of a store. Any method but the given ones throws. */
function missing<K extends Part>(part: K, methods: Partial<Parts[K]> = {}): Parts[K] {
  const get = (own: object, name: PropertyKey): unknown =>
    Reflect.get(own, name) ?? (name === "then" ? undefined : refusal(part));
  return new Proxy(methods, { get }) as Parts[K];
}

const none = async (): Promise<never[]> => [];
const nothing = async (): Promise<undefined> => undefined;

const NO_FLOW = missing("flow", {
  handlers: none,
  handlersSync: () => [],
  workers: none,
  saveHandlers: nothing,
  saveWorker: nothing,
  prune: nothing,
});
const writeStep = async (): Promise<boolean> => false;
const NO_JOB_DATA = missing("jobData", { read: none, values: none, settle: nothing, writeStep });
const NO_WAITS = missing("waits", { notices: none, held: none });
const NO_MANAGE = missing("manage");
const NO_MONITOR = missing("monitor", { addRollups: nothing });

async function loadEach(store: Store, uids: readonly string[]): Promise<ScheduleRecord[]> {
  const found: ScheduleRecord[] = [];
  for (const uid of uids) found.push(...(await store.listSchedules({ uid, limit: 1 })));
  return found;
}

/** How many rows of the ledger are searched, besides those of the runs that are kept. */
const SEARCHED_RUNS = 1_000;

async function searchOldRuns(store: Store, filter: OldRunFilter): Promise<readonly JobRecord[]> {
  const { scheduleUid, keep } = filter;
  const limit = keep + SEARCHED_RUNS;
  const runs = await store.listRuns({ scheduleUid, outcome: "create", limit });
  const jobs = runs.flatMap(({ job }) => job ?? []);
  return selectOldRuns(jobs, filter);
}

/** Applies the filter of `Store.listOldRuns` to Jobs in memory. */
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

async function searchSuccesses(
  store: Store,
  occurrences: readonly Occurrence[],
): Promise<readonly LedgerRecord[]> {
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

/** The unfinished Jobs that hold these keys. */
export const findKeyHolders = (
  flow: FlowStore,
  keys: Parameters<FlowTransaction["findByKey"]>[0],
): Promise<readonly JobRecord[]> =>
  flow.findByKey?.(keys) ?? flow.transact((tx) => tx.findByKey(keys));

/** The starts that count against the rate limits of these queues now. */
export async function findStarts(
  flow: FlowStore,
  queues: readonly string[],
): Promise<readonly (Scope & RateStarts)[]> {
  if (queues.length === 0) return [];
  if (flow.startsOfQueues) return flow.startsOfQueues(queues);
  const ofQueue = async (work: string) =>
    (await flow.starts(work)).map((one) => ({ ...one, work }));
  return (await Promise.all(queues.map(ofQueue))).flat();
}

/** The `groups` whose first waiting Job is not due yet. Each `work` is the name of a queue. */
export async function findStalledGroups(
  flow: FlowStore,
  groups: readonly Scope[],
  isShared: boolean,
): Promise<readonly Scope[]> {
  if (groups.length === 0) return [];
  if (flow.stalledGroups) return flow.stalledGroups(groups, isShared);
  return flow.transact(async (tx) => {
    const stalled: Scope[] = [];
    for (const [work, own] of groupBy(groups, ({ work }) => work)) {
      const keys = own.map(({ groupKey }) => groupKey);
      const found = await readsOf(tx, { isShared }).stalledGroups(work, keys);
      stalled.push(...found.map((groupKey) => ({ work, groupKey })));
    }
    return stalled;
  });
}
