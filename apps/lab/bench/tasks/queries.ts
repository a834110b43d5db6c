import type { Scheduler } from "@mesh/scheduler";
import type { Sample } from "../base/stopwatch.ts";
import type { Target } from "../libraries/library.ts";
import { openScheduler } from "../libraries/mesh.ts";

export const QUERIES: Readonly<Record<string, (scheduler: Scheduler) => Promise<unknown>>> = {
  "`counts()`": (scheduler) => scheduler.counts(),
  "`jobs()`": (scheduler) => scheduler.jobs(),
  "pending Jobs": (scheduler) => scheduler.jobs({ status: "pending" }),
  "failed Jobs": (scheduler) => scheduler.jobs({ status: "failed" }),
  "a handler without Jobs": (scheduler) => scheduler.jobs({ work: "other" }),
  "a search without matches": (scheduler) => scheduler.jobs({ search: "other" }),
};

/** Returns the milliseconds of each query's first call. */
export async function timeQueries(target: Target): Promise<Sample> {
  const scheduler = await openScheduler(target, {});
  const sample: Record<string, number> = {};
  for (const [name, call] of Object.entries(QUERIES)) {
    const startedAt = performance.now();
    await call(scheduler);
    sample[name] = Math.ceil(performance.now() - startedAt);
  }
  return sample;
}
