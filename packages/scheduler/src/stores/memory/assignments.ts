import type { Instant } from "@mesh/input";
import { interleave } from "../../model/collections.ts";
import { dueAtOf, isClaimed, isQueued, isRemote, phaseOf } from "../../model/phase.ts";
import { type JobRecord, keyText } from "../../model/records.ts";
import { assignmentOf, successorOf } from "../../model/writes.ts";
import { failureGroupOf } from "../listing.ts";
import type { Topic } from "../notifications.ts";
import type { Store } from "../store.ts";
import type { Tables } from "./tables.ts";

/**
 * Up to `limit` records whose time, as `of` returns it, is at or before `at`; the earliest first.
 */
export function dueBy<T>(
  records: Iterable<T>,
  at: Instant,
  limit: number,
  of: (one: T) => unknown,
): T[] {
  const due = [...records].filter((one) => Number(of(one) ?? Infinity) <= at);
  return due.sort((a, b) => Number(of(a)) - Number(of(b))).slice(0, limit);
}

/** Up to `limit` due Jobs, taken round-robin from these handlers. */
function dueInTurn(
  jobs: readonly JobRecord[],
  works: readonly string[],
  at: Instant,
  limit: number,
): readonly JobRecord[] {
  const queues = works.map((work) => {
    const own = jobs.filter((job) => job.work === work);
    return dueBy(own, at, limit, dueAtOf);
  });
  return interleave(queues).slice(0, limit);
}

export function assignmentMethods(
  { jobs }: Tables,
  now: () => Instant,
  notify: (topic: Topic) => void,
) {
  const placedBy = (workers: readonly string[]) =>
    [...jobs.values()].filter((job) => isRemote(job) && workers.includes(job.worker ?? ""));
  return {
    async placeJobs({ works, limit }, choose) {
      const waiting = dueInTurn([...jobs.values()].filter(isQueued), works, now(), limit);
      const placed = choose(waiting).map(
        ({ job, worker }) => assignmentOf(job, worker, now()).next,
      );
      for (const job of placed) jobs.set(keyText(job), job);
      return placed;
    },
    placedJobs: async (workers, { isToStop = false } = {}) =>
      placedBy(workers).filter((job) => !isToStop || phaseOf(job) === "stopping"),
    async placedWorks(workers) {
      const counts = new Map<string, { worker: string; work: string; count: number }>();
      for (const { worker = "", work } of placedBy(workers)) {
        const known = counts.get(`${worker} ${work}`) ?? { worker, work, count: 0 };
        known.count += 1;
        counts.set(`${worker} ${work}`, known);
      }
      return [...counts.values()];
    },
    async replaceJob(before, id, job) {
      if (jobs.get(keyText(before))?.version !== before.version) return false;
      jobs.set(keyText({ ...before, id }), { ...before, id, version: before.version + 1 });
      jobs.set(keyText(job), successorOf(before, job));
      notify("jobs");
      return true;
    },
    async listJobs({ namespace, only, since = 0, after, except, limit }) {
      const omitted = new Set(except);
      const own = [...jobs.values()].filter(
        (job) =>
          (namespace ?? job.namespace) === job.namespace &&
          job.createdAt >= since &&
          !omitted.has(failureGroupOf(job)) &&
          (after === undefined ||
            job.createdAt < after.createdAt ||
            (job.createdAt === after.createdAt && job.id < after.id)) &&
          (only !== "failed" || job.status === "failed") &&
          (only !== "active" || isClaimed(job)),
      );
      const newest = own.sort((a, b) => b.createdAt - a.createdAt || (a.id < b.id ? 1 : -1));
      return newest.slice(0, limit);
    },
  } satisfies Partial<Store>;
}
