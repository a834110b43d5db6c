import type { Instant } from "@mesh/input";
import { earliest } from "../../model/collections.ts";
import { NO_GROUP } from "../../model/flow-keys.ts";
import { leasedUntil } from "../../model/phase.ts";
import { type JobRecord, keyText } from "../../model/records.ts";
import type { ReservedJob } from "../exchange.ts";
import type { QueueTransaction } from "../local-claim.ts";
import type { Candidate, Search } from "../local-picks.ts";
import {
  bySerial,
  byStart,
  dueRows,
  groupOf,
  type JobTable,
  nextDelayedAt,
  type Row,
  sameKeyAhead,
  type WorkIndex,
} from "./job-table.ts";

export interface MemoryQueue {
  readonly members: readonly string[];
  /** The queue's groups in round-robin order. The exchange updates this set. */
  readonly turns: Set<string>;
  /** The groups that the last exchange has found blocked. */
  readonly parked: Set<string>;
}

export const indexesOf = (jobs: JobTable, works: readonly string[]): readonly WorkIndex[] =>
  works.flatMap((work) => jobs.indexes.get(work) ?? []);

/** The queued Job of a group that was enqueued first. */
export const headOf = (indexes: readonly WorkIndex[], groupKey: string): Row | undefined =>
  indexes.flatMap(({ groups }) => groups.get(groupKey)?.bySerial[0] ?? []).sort(bySerial)[0];

export const hasDueRow = (indexes: readonly WorkIndex[], groupKey: string, now: Instant): boolean =>
  indexes.some((index) => !dueRows(index, groupKey, now).next().done);

const hasUngroupedLease = (indexes: readonly WorkIndex[]): boolean =>
  indexes.some(({ leased }) => [...leased].some(({ job }) => groupOf(job) === NO_GROUP));

/**
 * The operations with which one exchange picks and leases a queue's Jobs. This store has no
 * triggers for pauses and limits, so each exchange tries the blocked groups again.
 */
export function pickOperations(
  jobs: JobTable,
  { members, turns, parked }: MemoryQueue,
  now: Instant,
) {
  const indexes = indexesOf(jobs, members);
  /** The Jobs that `firstJobs` has returned, by `seq`, so that `hold` can find them. */
  const offered = new Map<number, JobRecord>();
  const held = new Set<JobRecord>();
  /** The groups that this exchange has found blocked, and until when. */
  const blocked = new Map<string, Instant>();
  const isFree = ({ job }: Row): boolean => !held.has(job) && !sameKeyAhead(jobs, job);
  const startable = (groupKey: string, { works, isOrdered }: Search, limit: number): Row[] => {
    if (isOrdered) {
      if (groupKey === NO_GROUP && hasUngroupedLease(indexes)) return [];
      const head = headOf(indexes, groupKey);
      return head && works.includes(head.job.work) && head.dueAt <= now && isFree(head)
        ? [head]
        : [];
    }
    const found: Row[] = [];
    for (const work of works) {
      const index = jobs.indexes.get(work);
      let count = 0;
      for (const row of index ? dueRows(index, groupKey, now) : []) {
        if (!isFree(row)) continue;
        found.push(row);
        if (++count >= limit) break;
      }
    }
    return found.sort(byStart).slice(0, limit);
  };
  return {
    members,
    canReserve: false,
    promoteTurns: async () => promoteTurns(indexes, { turns, parked }, now),
    addUngroupedTurn: async () => void turns.add(NO_GROUP),
    async turns(search) {
      // An exchange has few rounds, so after meeting a blocked group it reads all groups at once.
      const limit = blocked.size === 0 ? search.limit : Infinity;
      const groups: string[] = [];
      for (const key of turns) {
        if (groups.length >= limit) break;
        // A group without a due Job is returned too, so that the claim ends its turn.
        if (!hasDueRow(indexes, key, now) || startable(key, search, 1).length > 0) groups.push(key);
      }
      return { groups, isPartial: false };
    },
    firstJobs: async (groupKey, search) =>
      startable(groupKey, search, search.limit).map(({ job, priority, dueAt, seq }): Candidate => {
        offered.set(seq, job);
        return { work: job.work, groupKey, priority, dueAt, seq, bytes: 0 };
      }),
    async hold(picked, { worker, at, until }) {
      const leased = new Map<number, ReservedJob>();
      for (const { seq } of picked) {
        const job = offered.get(seq) as JobRecord;
        held.add(job);
        // Writes do not wait for a claim, so skip a Job that has changed since it was picked.
        if (jobs.get(keyText(job)) !== job) continue;
        const flow = job.flow?.debounceKey ? { ...job.flow, uniqueKey: undefined } : job.flow;
        const lease = { status: "running", worker, claimedAt: at, ...leasedUntil(until) };
        const record = { ...job, ...lease, flow, version: job.version + 1 };
        jobs.set(keyText(job), record);
        leased.set(seq, { record, wasAbandoned: false });
      }
      return leased;
    },
    async endTurns(ends) {
      for (const { groupKey, readyAt = Infinity } of ends) {
        turns.delete(groupKey);
        if (readyAt === 0) turns.add(groupKey);
        else if (groupKey !== NO_GROUP) parked.add(groupKey);
        if (readyAt !== 0) blocked.set(groupKey, readyAt);
      }
    },
    async outlook() {
      const nextAt = earliest([nextDelayedAt(indexes, now), ...blocked.values()]) ?? Infinity;
      const hasDueJob = (key: string): boolean =>
        indexes.some((index) => !dueRows(index, key, now).next().done);
      return { nextAt, hasGroups: [...blocked.keys()].some(hasDueJob) };
    },
  } satisfies Partial<QueueTransaction>;
}

/**
 * Appends groups to the round-robin in the order of the SQL stores: first those that a write has
 * woken, and then any other with a due Job, in the enqueue order of those Jobs. If the clock has
 * not moved since the last call, only a parked group can be such another one.
 */
function promoteTurns(
  indexes: readonly WorkIndex[],
  { turns, parked }: Omit<MemoryQueue, "members">,
  now: Instant,
): void {
  const append = (ranked: (readonly [string, number])[]): void => {
    for (const [key] of ranked.sort(([, a], [, b]) => a - b)) turns.add(key);
  };
  append(indexes.flatMap(({ wokenGroups }) => [...wokenGroups]));
  const isCurrent = indexes.every(
    ({ promoted }) => promoted?.turns === turns && promoted.at === now,
  );
  const keys = isCurrent ? [...parked] : indexes.flatMap(({ groups }) => [...groups.keys()]);
  const firstDue = ({ groups }: WorkIndex, key: string): number =>
    groups.get(key)?.bySerial.find(({ dueAt }) => dueAt <= now)?.serial ?? Infinity;
  append(
    keys
      .filter((key) => key !== NO_GROUP && !turns.has(key) && hasDueRow(indexes, key, now))
      .map((key) => [key, Math.min(...indexes.map((index) => firstDue(index, key)))]),
  );
  parked.clear();
  for (const index of indexes) {
    index.wokenGroups.clear();
    index.promoted = { turns, at: now };
  }
}
