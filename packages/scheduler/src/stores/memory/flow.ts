import type { GroupLimitChanges, GroupLimits } from "@mesh/concurrency";
import {
  carryQueueStarts,
  carryStarts,
  changeGroupLimits,
  groupRateChange,
} from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { isTerminalJob, type JobStatus } from "@mesh/jobs";
import { compare } from "../../model/collections.ts";
import { groupPathOf, NO_GROUP } from "../../model/flow-keys.ts";
import { storedState } from "../../model/job-state.ts";
import { isLeased, isQueued } from "../../model/phase.ts";
import { type JobKey, type JobRecord, keyText } from "../../model/records.ts";
import type { ExchangeRequest, ExchangeResult, ServedQueue } from "../exchange.ts";
import type {
  FlowStore,
  FlowTransaction,
  HandlerRecord,
  LeasedJob,
  RateStarts,
  Scope,
  WorkerRecord,
  WorkPause,
} from "../flow.ts";
import { claimQueues, type QueueTransaction } from "../local-claim.ts";
import { type NewsListener, pauseNotice, type Topic } from "../notifications.ts";
import {
  keepingOverrides,
  limitsInForce,
  queueLimitsOf,
  type RecordChange,
  rateChanges,
  withOverride,
} from "../queue-directory.ts";
import type { InternalStore } from "../store.ts";
import { hasDueRow, headOf, indexesOf, type MemoryQueue, pickOperations } from "./claim.ts";
import { bySerial, groupOf, nextDelayedAt, sameKeyAhead, type WorkIndex } from "./job-table.ts";
import type { Tables } from "./tables.ts";
import { addEdge, isHeld } from "./waits.ts";

/** Flow control in memory, and the claims that it governs. */
export interface MemoryFlow extends Pick<InternalStore, "insertJobs"> {
  readonly flow: FlowStore;
  claim(request: ExchangeRequest): Promise<Omit<ExchangeResult, "stored">>;
}

interface FlowTables {
  readonly jobs: Tables["jobs"];
  readonly handlers: Map<string, HandlerRecord>;
  readonly pauses: Map<string, Scope & WorkPause>;
  /** The own limits of groups, by queue and then by group. */
  readonly groupLimits: Map<string, Map<string, GroupLimits>>;
  /** The starts that count against rate limits, by queue and then by group. */
  readonly starts: Map<string, Map<string, readonly (Scope & RateStarts)[]>>;
}

export function memoryFlow(
  all: Tables,
  now: () => Instant,
  notify: NewsListener,
  save: InternalStore["saveJobs"],
): MemoryFlow {
  const { jobs } = all;
  const tables: FlowTables = {
    jobs,
    handlers: new Map(),
    pauses: new Map(),
    groupLimits: new Map(),
    starts: new Map(),
  };
  const { handlers, pauses, groupLimits, starts } = tables;
  const workers = new Map<string, WorkerRecord>();
  const tx: FlowTransaction = {
    async addEdges(added) {
      for (const { hasSucceeded: _, ...edge } of added) addEdge(all, edge);
    },
    save: (writes) => save(writes.filter(({ before, next }) => next || !isHeld(all, before))),
    ...claimOperations(tables, now),
    ...enqueueOperations(tables, now, notify),
    ofSharedQueue: () => claimOperations(tables, now),
    lockKeys: async () => {},
    holdOutcomes: async () => {},
    releaseKeys: async () => [],
  };
  /** Each queue's groups in round-robin order. */
  const rounds = new Map<string, Omit<MemoryQueue, "members">>();
  let last: Promise<unknown> = Promise.resolve();
  const transact: FlowStore["transact"] = (body) => {
    const result = last.then(() => body(tx));
    last = result.catch(() => undefined);
    return result;
  };
  const liveWorkers: FlowStore["workers"] = async () =>
    [...workers.values()].filter(({ expiresAt }) => expiresAt > now());
  const leases: FlowStore["leases"] = async () =>
    [...jobs.indexes.values()]
      .flatMap(({ leased }) => [...leased])
      .sort(bySerial)
      .map(({ job }) => ({ ...job, groupKey: groupOf(job) }) as LeasedJob);
  /** The prototype of each claim's transaction: copying these methods would slow every claim. */
  const shared = { ...tx, workers: liveWorkers, leases };
  const transactionOf = ({ name, works }: ServedQueue, at: Instant): QueueTransaction => {
    const members = works ? membersOf(tables, name) : [name];
    const round = rounds.get(name) ?? { turns: new Set<string>(), parked: new Set<string>() };
    rounds.set(name, round);
    const queue = { members, ...round };
    return Object.assign(Object.create(shared) as typeof shared, pickOperations(jobs, queue, at));
  };
  const saveRecords = async (change: RecordChange): Promise<void> => {
    await transact(async () => saveHandlers(tables, change(handlers), now()));
    notify("jobs");
    notify("changes");
  };
  return {
    insertJobs: tx.insert,
    claim: (request) =>
      transact(() => {
        const at = now();
        return claimQueues(async (queue) => transactionOf(queue, at), request, at);
      }),
    flow: {
      transact,
      findByKey: tx.findByKey,
      handlers: async () => [...handlers.values()],
      handlersSync: () => [...handlers.values()],
      saveHandlers: (records) => saveRecords(keepingOverrides(records)),
      saveOverride: (queue, patch) => saveRecords(withOverride(queue, patch)),
      async saveGroupLimits(group, changes) {
        await transact(async () => saveGroupLimits(tables, group, changes, now()));
        notify("jobs");
        notify("changes");
      },
      groupLimits: async (groups) =>
        groups.flatMap(({ queue, groupKey }) => {
          const limits = groupLimits.get(queue)?.get(groupKey);
          return limits ? { queue, groupKey, limits: structuredClone(limits) } : [];
        }),
      listGroupLimits: async (queue, after, limit) =>
        [...(groupLimits.get(queue) ?? [])]
          .filter(([key]) => groupPathOf(key) > after)
          .sort(([a], [b]) => compare(groupPathOf(a), groupPathOf(b)))
          .slice(0, limit)
          .map(([groupKey, limits]) => ({ queue, groupKey, limits: structuredClone(limits) })),
      async setPause(scope, pause) {
        const key = pauseKey(scope);
        if (pause === undefined) {
          const queue = queueOf(tables, scope.queue);
          for (const [other, { queue: work, groupKey }] of pauses) {
            const isSame = groupKey === scope.groupKey && queueOf(tables, work) === queue;
            if (isSame) pauses.delete(other);
          }
        } else if (pause.until >= (pauses.get(key)?.until ?? -Infinity)) {
          pauses.set(key, { ...scope, ...pause });
        }
        notify("jobs");
      },
      async extendPause(scope, pause) {
        const endsAt = pauses.get(pauseKey(scope))?.until ?? -Infinity;
        if (pause.until > endsAt) pauses.set(pauseKey(scope), { ...scope, ...pause });
        notify("jobs", [scope.queue, pauseNotice(scope)]);
        return endsAt <= now();
      },
      pauses: async () => [...pauses.values()].filter(({ until }) => until > now()),
      starts: async (queues) =>
        queues
          .flatMap((queue) => startsOf(tables, queue))
          .filter(({ expiresAt }) => expiresAt > now()),
      stalledGroups: async (groups) =>
        groups.filter(
          ({ queue: work, groupKey }) =>
            (headOf(indexesIn(tables, work), groupKey)?.dueAt ?? 0) > now(),
        ),
      leases,
      workers: liveWorkers,
      async saveWorker(worker) {
        workers.set(worker.id, worker);
        if (worker.expiresAt <= worker.seenAt) notify("changes");
      },
      async prune() {
        for (const [id, { expiresAt }] of workers) if (expiresAt <= now()) workers.delete(id);
        for (const [key, { until }] of pauses) if (until <= now()) pauses.delete(key);
        for (const groups of starts.values()) {
          for (const [key, entries] of groups) {
            const kept = entries.filter(({ expiresAt }) => expiresAt > now());
            if (kept.length > 0) groups.set(key, kept);
            else groups.delete(key);
          }
        }
      },
    },
  };
}

const membersOf = ({ handlers }: FlowTables, name: string): readonly string[] =>
  [...handlers.values()].flatMap(({ work, queue }) => (queue === name ? work : []));

const queueOf = ({ handlers }: FlowTables, work: string): string =>
  handlers.get(work)?.queue ?? work;

const startsOf = ({ starts }: FlowTables, queue: string): readonly (Scope & RateStarts)[] =>
  [...(starts.get(queue)?.values() ?? [])].flat();

/** Counts starts against a rate limit. Those of a group that expire together share one entry. */
function addStarts(
  { starts }: FlowTables,
  queue: string,
  added: readonly (RateStarts & Pick<Scope, "groupKey">)[],
): void {
  const groups = starts.get(queue) ?? new Map<string, readonly (Scope & RateStarts)[]>();
  starts.set(queue, groups);
  for (const entry of added) {
    const entries = groups.get(entry.groupKey) ?? [];
    const same = entries.find(({ expiresAt }) => expiresAt === entry.expiresAt);
    const merged = { ...entry, queue, count: entry.count + (same?.count ?? 0) };
    groups.set(entry.groupKey, [...entries.filter((other) => other !== same), merged]);
  }
}

function saveHandlers(tables: FlowTables, records: readonly HandlerRecord[], at: Instant): void {
  const { handlers, starts } = tables;
  const changes = rateChanges({ before: [...handlers.values()], after: records });
  for (const { work, ...change } of changes) {
    const own = startsOf(tables, work);
    starts.delete(work);
    const ofGroups = tables.groupLimits.get(work) ?? new Map();
    addStarts(tables, work, carryQueueStarts(own, change, ofGroups, at));
  }
  for (const record of records) handlers.set(record.work, record);
}

function saveGroupLimits(
  tables: FlowTables,
  { queue: work, groupKey }: Scope,
  changes: GroupLimitChanges | null,
  at: Instant,
): void {
  const { handlers, groupLimits, starts } = tables;
  const groups = groupLimits.get(work) ?? new Map<string, GroupLimits>();
  groupLimits.set(work, groups);
  const before = groups.get(groupKey);
  const after = changeGroupLimits(before, changes);
  if (after) groups.set(groupKey, after);
  else groups.delete(groupKey);
  const change = groupRateChange(queueLimitsOf([...handlers.values()], work), { before, after });
  if (change === undefined) return;
  const counted = starts.get(work)?.get(groupKey) ?? [];
  starts.get(work)?.delete(groupKey);
  addStarts(tables, work, carryStarts(counted, change, at));
}

const pauseKey = ({ queue, groupKey }: Scope): string => `${queue}\n${groupKey}`;

/** A queue's active pauses by end time, so that in a map by group the longest one wins. */
function pausesOf(tables: FlowTables, queue: string, at: Instant): readonly (Scope & WorkPause)[] {
  return [...tables.pauses.values()]
    .filter(({ queue: work, until }) => queueOf(tables, work) === queue && until > at)
    .sort((a, b) => a.until - b.until);
}

function indexesIn(tables: FlowTables, queue: string): readonly WorkIndex[] {
  const own = tables.handlers.get(queue)?.queue === undefined ? [queue] : [];
  return indexesOf(tables.jobs, [...own, ...membersOf(tables, queue)]);
}

/** The reads and writes of a claim. `work` is the name of a handler or of a shared queue. */
function claimOperations(tables: FlowTables, now: () => Instant) {
  const { jobs, handlers, groupLimits, starts } = tables;
  return {
    promote: async () => undefined,
    async handler(work) {
      const indexes = indexesIn(tables, work);
      return {
        limits: limitsInForce(handlers.get(work) ?? { work }),
        isShared: handlers.get(work)?.queue !== undefined,
        hasPauses: pausesOf(tables, work, now()).length > 0,
        hasGroupLimits: Boolean(groupLimits.get(work)?.size),
        hasUngroupedJobs: hasDueRow(indexes, NO_GROUP, now()),
        hasDebouncedJobs: indexes.some(({ debounced }) => debounced.size > 0),
        nextDelayedAt: nextDelayedAt(indexes, now()),
      };
    },
    async countLeases(work) {
      const rows = indexesIn(tables, work).flatMap(({ leased }) => [...leased]);
      const byGroup = Map.groupBy(rows, ({ job }) => groupOf(job));
      return new Map(Array.from(byGroup, ([key, { length }]) => [key, length]));
    },
    async pauses(work, keys) {
      const found = pausesOf(tables, work, now()).filter(({ groupKey }) => keys.includes(groupKey));
      return new Map(found.map((pause) => [pause.groupKey, pause]));
    },
    async groupLimits(work, keys) {
      const found = new Map<string, GroupLimits>();
      for (const key of keys) {
        const limits = groupLimits.get(work)?.get(key);
        if (limits) found.set(key, limits);
      }
      return found;
    },
    starts: async (work, keys, { through }) =>
      [...new Set(keys)]
        .flatMap((key) => starts.get(work)?.get(key) ?? [])
        .filter(({ expiresAt }) => expiresAt <= through),
    addStarts: async (work, added) => addStarts(tables, work, added),
    async predecessors(key) {
      const job = jobs.get(keyText(key));
      if (job === undefined) return {};
      const sameKey = sameKeyAhead(jobs, job)?.id;
      const first = headOf(indexesIn(tables, queueOf(tables, job.work)), groupOf(job))?.job;
      return { inGroup: first === job ? undefined : first?.id, sameKey };
    },
  } satisfies Partial<FlowTransaction>;
}

function enqueueOperations(tables: FlowTables, now: () => Instant, notify: (topic: Topic) => void) {
  const { jobs, handlers } = tables;
  const holderOf = (work: string, uniqueKey: string): JobRecord | undefined =>
    [...jobs.unfinished()].find(
      (job) =>
        job.work === work &&
        job.flow?.uniqueKey === uniqueKey &&
        /^(pending|running)$/.test(job.status),
    );
  const isControlled = (job: JobRecord): boolean => {
    const { work } = job;
    if (tables.groupLimits.get(work)?.has(groupOf(job))) return true;
    const { limits, override, queue } = handlers.get(work) ?? {};
    return (limits ?? override ?? queue) !== undefined || pausesOf(tables, work, now()).length > 0;
  };
  const writeEach = async (
    records: readonly JobRecord[],
    accepts: (job: JobRecord) => boolean,
  ): Promise<readonly JobKey[]> => {
    const written: JobRecord[] = [];
    for (const job of records) {
      if (!accepts(job)) continue;
      jobs.set(keyText(job), job);
      written.push(job);
    }
    if (written.some(isQueued)) notify("jobs");
    return written.map(({ namespace, id }) => ({ namespace, id }));
  };
  return {
    insert: (records) =>
      writeEach(
        records,
        (job) =>
          !jobs.has(keyText(job)) &&
          !(job.flow?.uniqueKey && holderOf(job.work, job.flow.uniqueKey)) &&
          !(isLeased(job) && isControlled(job)),
      ),
    replace: (records) =>
      writeEach(records, (job) => jobs.get(keyText(job))?.version === job.version - 1),
    load: async (keys) => keys.flatMap((key) => jobs.get(keyText(key)) ?? []),
    async superseded(records) {
      const all = [...jobs.values()];
      return records.flatMap(({ namespace, id, work }) => {
        const index = all.indexOf(jobs.get(keyText({ namespace, id })) as JobRecord);
        const later = all.findLast(
          ({ flow, status, ...other }, i) =>
            i > index &&
            other.work === work &&
            flow?.debounceKey === all[index]?.flow?.debounceKey &&
            (status !== "cancelled" ||
              storedState(other).tasks?.some(({ startedAt }) => startedAt !== undefined)),
        );
        return later ? { namespace, id, laterId: later.id } : [];
      });
    },
    findByKey: async (keys) =>
      keys.flatMap(({ work, uniqueKey }) => holderOf(work, uniqueKey) ?? []),
  } satisfies Partial<FlowTransaction>;
}

/**
 * Whether an unfinished Job holds `job`'s unique key. It stands in for a database's unique index.
 */
export function isKeyTaken(jobs: Tables["jobs"], { work, flow }: JobRecord): boolean {
  if (flow?.uniqueKey === undefined) return false;
  return [...jobs.unfinished()].some(
    (job) =>
      job.work === work &&
      job.flow?.uniqueKey === flow.uniqueKey &&
      !isTerminalJob(job.status as JobStatus),
  );
}
