// Seeds Jobs that a Mesh worker must pass over or delete, through the public API.
import type { EnqueuedJob, JobHandlers, Scheduler } from "@mesh/scheduler";
import type { Target } from "../libraries/library.ts";
import { blockedWork, openScheduler, workOf } from "../libraries/mesh.ts";
import { CALLERS, forEachIndex, handlersFor, jobAt, type Load } from "./load.ts";
import type { Sample } from "./stopwatch.ts";

export const TTL_SECONDS = 3600;
const BATCH_SIZE = 5000;
const GROUPS_PER_STEP = 1000;
const DAY_MS = 86_400_000;
const HANDLERS_PER_SEEDER = 10;
const JOBS_PER_BLOCKED_HANDLER = 3;

export interface Obstacle {
  readonly name:
    | "paused-handlers"
    | "rate-limited-handlers"
    | "ordered-groups"
    | "paused-groups"
    | "rate-limited-groups"
    | "delayed-jobs";
  readonly count: number;
  /** Bounds the seeding of groups that take a call or an attempt each. */
  readonly seconds: number;
}

/** Returns the `count` of handlers, groups or Jobs that are now blocked. */
export async function seedObstacle(
  target: Target,
  load: Load,
  { name, count, seconds }: Obstacle,
): Promise<Sample> {
  const handlers = workOf({ handlers: handlersFor(load), load });
  const scheduler = await openSeeder(target, handlers);
  const { work, input } = jobAt(0);
  const startAt = Date.now() + DAY_MS;
  const inGroup = (index: number): EnqueuedJob => ({ work, input, group: `blocked-${index}` });
  const ofHandler = (index: number): EnqueuedJob => ({ work: blockedWork(index % count), input });
  const withinTime = async (block: (first: number, length: number) => unknown): Promise<Sample> => {
    const deadline = performance.now() + seconds * 1000;
    let blocked = 0;
    while (blocked < count && performance.now() < deadline) {
      const length = Math.min(GROUPS_PER_STEP, count - blocked);
      await block(blocked, length);
      blocked += length;
    }
    await enqueueAll(scheduler, blocked, inGroup);
    return { count: blocked };
  };
  switch (name) {
    case "paused-handlers":
      await forEachIndex(count, CALLERS, (index) => scheduler.pauseWork(blockedWork(index)));
      await enqueueAll(scheduler, count * JOBS_PER_BLOCKED_HANDLER, ofHandler);
      return { count };
    case "rate-limited-handlers":
      // A few handlers at a time, so that seeding also works in a build that is slow with many.
      for (let first = 0; first < count; first += HANDLERS_PER_SEEDER) {
        const length = Math.min(HANDLERS_PER_SEEDER, count - first);
        const names = Array.from({ length }, (_, index) => blockedWork(first + index));
        const some = Object.entries(handlers).filter(([key]) => names.includes(key));
        const seeder = await openSeeder(target, Object.fromEntries(some));
        await runAll(seeder, length, (index) => ofHandler(first + index));
      }
      await enqueueAll(scheduler, count * JOBS_PER_BLOCKED_HANDLER, ofHandler);
      return { count };
    case "ordered-groups":
      await enqueueAll(scheduler, count, (index) => ({ ...inGroup(index), startAt }));
      await enqueueAll(scheduler, count, inGroup);
      return { count };
    case "paused-groups":
      return withinTime((first, length) =>
        forEachIndex(length, CALLERS, (index) =>
          scheduler.pauseWork(work, { group: inGroup(first + index).group }),
        ),
      );
    case "rate-limited-groups":
      return withinTime((first, length) =>
        runAll(scheduler, length, (index) => inGroup(first + index)),
      );
    case "delayed-jobs":
      await enqueueAll(scheduler, count, (index) => ({ work, input, startAt: startAt + index }));
      return { count };
  }
}

/** Runs Jobs on a clock so far behind that their TTL has passed for every other process. */
export async function seedExpired(target: Target, jobs: number): Promise<Sample> {
  const past = (): number => Date.now() - 2 * TTL_SECONDS * 1000;
  const scheduler = await openSeeder(target, { [jobAt(0).work]: () => {} }, past);
  await runAll(scheduler, jobs, (i) => ({ ...jobAt(i), ttlSecondsAfterFinished: TTL_SECONDS }));
  return { count: jobs };
}

/** Seeding need not wait for the disk. */
async function openSeeder(
  target: Target,
  work: JobHandlers,
  now?: () => number,
): Promise<Scheduler> {
  const url = new URL(target.location);
  url.searchParams.set("options", "-c synchronous_commit=off");
  const options = { work, onEvent() {} };
  return (await openScheduler({ ...target, location: url.href }, options, now)) as Scheduler;
}

async function enqueueAll(
  scheduler: Scheduler,
  count: number,
  jobOf: (index: number) => EnqueuedJob,
): Promise<void> {
  for (let first = 0; first < count; first += BATCH_SIZE) {
    const length = Math.min(BATCH_SIZE, count - first);
    await scheduler.enqueueMany(Array.from({ length }, (_, i) => jobOf(first + i)));
  }
}

async function runAll(
  scheduler: Scheduler,
  count: number,
  jobOf: (index: number) => EnqueuedJob,
): Promise<void> {
  await enqueueAll(scheduler, count, jobOf);
  for (let left = count; left > 0; ) {
    const { count: ran } = await scheduler.runDue({ concurrency: 500 });
    if (ran === 0) throw new Error(`${left} of ${count} seeded Jobs did not run`);
    left -= ran;
  }
}
