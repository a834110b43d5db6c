import { decideStarts, type FlowUsage } from "@mesh/concurrency";
import { compareQueued } from "@mesh/concurrency/internal";
import type { FlowLimits } from "../../src/index.ts";
import type { JobRecord } from "../../src/model/records.ts";

// What a claim may take, from all the Jobs of a queue and the functions of `@mesh/concurrency`.

export interface ModelQueue {
  readonly name: string;
  readonly limits: FlowLimits;
  readonly works: readonly string[];
  /** The unfinished Jobs by id, in enqueue order. */
  readonly jobs: Map<string, ModelJob>;
  readonly starts: { readonly group: string; readonly count: 1; readonly expiresAt: number }[];
  /** When each group's pause ends. The empty key is the whole queue. */
  readonly pauses: Map<string, number>;
}

export interface ModelJob {
  /** Empty without a group. */
  readonly group: string;
  readonly priority: number;
  readonly debounceKey: string | undefined;
  readonly seq: number;
  record: JobRecord;
  /** The worker that has leased or reserved it. */
  holder: string | undefined;
}

export interface ModelWorker {
  readonly id: string;
  readonly works: readonly string[];
}

/** How many Jobs may start, and the ids of each group's candidates in start order. */
export interface Allowed {
  readonly count: number;
  readonly groups: readonly (readonly string[])[];
}

export const isRunning = ({ record }: ModelJob): boolean => record.status === "running";

export const heldBy = (queue: ModelQueue, worker: ModelWorker): ModelJob[] =>
  [...queue.jobs.values()].filter(({ holder }) => holder === worker.id);

/** What the worker may take from the queue if no other worker is listed. */
export function allowedIn(queue: ModelQueue, worker: ModelWorker, now: number): Allowed {
  const { limits, starts, pauses } = queue;
  const jobs = [...queue.jobs.values()];
  const handler = { running: jobs.filter(isRunning).length, starts, pausedUntil: pauses.get("") };
  const startsByGroup = Map.groupBy(starts, ({ group }) => group);
  const keyOf = ({ record, debounceKey }: ModelJob): string => `${record.work} ${debounceKey}`;
  const byKey = Map.groupBy(jobs, keyOf);
  const isCandidate = (job: ModelJob): boolean =>
    job.holder === undefined &&
    worker.works.includes(job.record.work) &&
    positionOf(job).dueAt <= now &&
    (job.debounceKey === undefined || byKey.get(keyOf(job))?.[0] === job);
  const groups = Array.from(
    Map.groupBy(jobs, ({ group }) => group),
    ([name, members]) => {
      const usage: FlowUsage = {
        // A reservation holds its group's slot.
        running: members.filter(({ holder }) => holder !== undefined).length,
        starts: startsByGroup.get(name) ?? [],
        pausedUntil: pauses.get(name),
      };
      const ungrouped = limits.ordered ? { running: usage.running } : undefined;
      const { count } = decideStarts({ limits, handler, group: name ? usage : ungrouped, now });
      return (limits.ordered ? members.slice(0, 1) : members)
        .filter(isCandidate)
        .sort((a, b) => compareQueued(positionOf(a), positionOf(b)))
        .slice(0, count)
        .map(({ record }) => record.id);
    },
  );
  const runningInProcess = heldBy(queue, worker).filter(isRunning).length;
  const { count } = decideStarts({ limits, handler, runningInProcess, now });
  return { groups, count: Math.min(count, groups.flat().length) };
}

/** Whether the Job may start in any slot, at any time during a reservation. */
export function isReservable({ limits }: ModelQueue, job: ModelJob): boolean {
  const { rateLimit, concurrency: { global, perProcess } = {} } = limits;
  return (rateLimit ?? global ?? perProcess ?? job.debounceKey) === undefined;
}

/** Whether the queue has one handler, no limits, and no Job with a group, priority or key. */
export const isPlain = ({ works, limits, jobs }: ModelQueue): boolean =>
  works.length === 1 &&
  Object.keys(limits).length === 0 &&
  [...jobs.values()].every((job) => !job.group && !job.priority && !job.debounceKey);

const positionOf = ({ priority, record, seq }: ModelJob) => ({
  priority,
  dueAt: record.dueAt as number,
  seq,
});
