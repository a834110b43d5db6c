import { compareQueued } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { earliest, groupBy } from "../../model/collections.ts";
import { NO_GROUP } from "../../model/flow-keys.ts";
import { isActive, isDue, isLeased, isQueued } from "../../model/phase.ts";
import { type JobRecord, keyText } from "../../model/records.ts";
import type { ReservedJob } from "../exchange.ts";
import type { QueueTransaction } from "../local-claim.ts";
import type { Candidate, Search } from "../local-picks.ts";
import type { Tables } from "./tables.ts";

export const groupOf = ({ flow }: JobRecord): string => flow?.groupKey ?? NO_GROUP;

/** A function that finds, for one of these Jobs, another with its key that runs or is earlier. */
export function sameKeyAheadIn(
  unfinished: readonly JobRecord[],
): (job: JobRecord) => JobRecord | undefined {
  const keyOf = ({ work, flow }: JobRecord): string => {
    const key = flow?.debounceKey ?? flow?.uniqueKey;
    return key ? `${work}\n${key}` : "";
  };
  const byKey = groupBy(unfinished.filter(keyOf), keyOf);
  return (job) =>
    byKey.get(keyOf(job))?.find((other, i) => other !== job && (i === 0 || isLeased(other)));
}

interface MemoryQueue {
  readonly members: readonly string[];
  /** Its groups in the order of their turns, which the exchange updates. */
  readonly turns: Set<string>;
}

/** Picks and holds for one exchange. No trigger wakes a group, so each exchange tries them all. */
export function pickOperations(
  jobs: Tables["jobs"],
  { members, turns }: MemoryQueue,
  now: Instant,
) {
  const all = [...jobs.values()];
  // A Map keeps the enqueue order. Finished Jobs count, so that an end changes no number.
  const seqs = new Map<JobRecord, number>();
  all.forEach((job, seq) => {
    if (isActive(job) && members.includes(job.work)) seqs.set(job, seq);
  });
  const unfinished = [...seqs.keys()];
  const sameKeyAhead = sameKeyAheadIn(unfinished);
  const queued = unfinished.filter(isQueued);
  const byGroup = groupBy(queued, groupOf);
  const held = new Set<JobRecord>();
  /** The groups that this exchange has found blocked, and until when. */
  const blocked = new Map<string, Instant>();
  const startable = (groupKey: string, { works, isOrdered }: Search): readonly JobRecord[] =>
    (byGroup.get(groupKey) ?? [])
      .slice(0, isOrdered && groupKey !== NO_GROUP ? 1 : undefined)
      .filter((job) => works.includes(job.work) && isDue(job, now))
      .filter((job) => !held.has(job) && sameKeyAhead(job) === undefined);
  const candidateOf = (job: JobRecord): Candidate => ({
    work: job.work,
    groupKey: groupOf(job),
    priority: job.flow?.priority ?? 0,
    dueAt: job.dueAt as Instant,
    seq: seqs.get(job) as number,
    bytes: 0,
  });
  return {
    members,
    canReserve: false,
    async promoteTurns() {
      const due = new Set(queued.filter((job) => isDue(job, now)).map(groupOf));
      for (const key of turns) if (!due.has(key)) turns.delete(key);
      for (const key of due) if (key !== NO_GROUP) turns.add(key);
      if (due.has(NO_GROUP)) turns.add(NO_GROUP);
    },
    addUngroupedTurn: async () => void turns.add(NO_GROUP),
    turns: async (search) => ({
      groups: [...turns].filter((key) => !blocked.has(key) && startable(key, search).length > 0),
      isPartial: false,
    }),
    firstJobs: async (groupKey, search) =>
      startable(groupKey, search).map(candidateOf).sort(compareQueued).slice(0, search.limit),
    async hold(picked, { worker, at, until }) {
      const leased = new Map<number, ReservedJob>();
      for (const { seq } of picked) {
        const job = all[seq] as JobRecord;
        held.add(job);
        // Writes do not wait for a claim.
        if (jobs.get(keyText(job)) !== job) continue;
        const flow = job.flow?.debounceKey ? { ...job.flow, uniqueKey: undefined } : job.flow;
        const lease = { status: "running", worker, claimedAt: at, dueAt: until };
        const record = { ...job, ...lease, flow, version: job.version + 1 };
        jobs.set(keyText(job), record);
        leased.set(seq, { record, wasAbandoned: false });
      }
      return leased;
    },
    async endTurns(ends) {
      for (const { groupKey, readyAt = Infinity } of ends) {
        turns.delete(groupKey);
        turns.add(groupKey);
        if (readyAt !== 0) blocked.set(groupKey, readyAt);
      }
    },
    async outlook() {
      const delays = queued.filter((job) => !isDue(job, now)).map(({ dueAt }) => dueAt);
      // Every end of an attempt notifies here, so waiting groups need no poll.
      return { nextAt: earliest([...delays, ...blocked.values()]) ?? Infinity, hasGroups: false };
    },
  } satisfies Partial<QueueTransaction>;
}
