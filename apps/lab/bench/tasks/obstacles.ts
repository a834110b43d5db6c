// Seeds Jobs that a Mesh worker must pass over or delete.
import type { EnqueuedJob, JobHandlers, Scheduler } from "@mesh/scheduler";
import pg from "pg";
import type { Sample } from "../base/stopwatch.ts";
import type { Target } from "../libraries/library.ts";
import { CALLERS, forEachIndex, handlersFor, jobAt, type Load } from "../libraries/load.ts";
import { blockedWork, openScheduler, workOf } from "../libraries/mesh.ts";

export const TTL_SECONDS = 3600;
const BATCH_SIZE = 5000;
const DAY_MS = 86_400_000;
const JOBS_PER_BLOCKED_HANDLER = 3;

/** Multiplies the only Job, which is several times faster than enqueuing and running each. */
const COPY_JOB = `
  insert into mesh.jobs (
    namespace, id, version, work, status, spec, run, lane, worker,
    created_at, due_at, wake_at, claimed_at, ended_at
  )
  select namespace, id || lpad(n::text, 8, '0'), version, work, status, spec, run, lane, worker,
         created_at, due_at + n, wake_at + n, claimed_at, ended_at
  from mesh.jobs, generate_series(2, $1::integer) as n`;

const FREEZE_STATISTICS = `
  alter table mesh.jobs set (autovacuum_enabled = off);
  alter table mesh.turns set (autovacuum_enabled = off)`;

export interface Obstacle {
  readonly name:
    | "paused-handlers"
    | "rate-limited-handlers"
    | "ordered-groups"
    | "paused-groups"
    | "rate-limited-groups"
    | "delayed-jobs"
    | "finished-jobs"
    | "stale-statistics";
  readonly count: number;
}

/** Returns the `count` of handlers, groups or Jobs that a worker must now pass over. */
export async function seedObstacle(
  target: Target,
  load: Load,
  { name, count }: Obstacle,
): Promise<Sample> {
  const handlers = workOf({ handlers: handlersFor(load), load });
  const scheduler = await openSeeder(target, handlers);
  const sql = new pg.Pool({ connectionString: target.location });
  const { work, input } = jobAt(0);
  const startAt = Date.now() + DAY_MS;
  const inGroup = (index: number): EnqueuedJob => ({ work, input, group: `blocked-${index}` });
  const ofHandler = (index: number): EnqueuedJob => ({ work: blockedWork(index % count), input });
  switch (name) {
    case "paused-handlers":
      await forEachIndex(count, CALLERS, (index) => scheduler.pauseWork(blockedWork(index)));
      await enqueueAll(scheduler, count * JOBS_PER_BLOCKED_HANDLER, ofHandler);
      return { count };
    case "rate-limited-handlers":
      await runAll(scheduler, count, ofHandler);
      await enqueueAll(scheduler, count * JOBS_PER_BLOCKED_HANDLER, ofHandler);
      return { count };
    case "ordered-groups":
      await enqueueAll(scheduler, count, (index) => ({ ...inGroup(index), startAt }));
      await enqueueAll(scheduler, count, inGroup);
      return { count };
    case "paused-groups":
      await forEachIndex(count, CALLERS, (index) =>
        scheduler.pauseWork(work, { group: inGroup(index).group }),
      );
      await enqueueAll(scheduler, count, inGroup);
      return { count };
    case "rate-limited-groups":
      await runAll(scheduler, count, inGroup);
      await enqueueAll(scheduler, count, inGroup);
      return { count };
    case "delayed-jobs":
      await scheduler.enqueue({ work, input, startAt });
      await sql.query(COPY_JOB, [count]);
      return { count };
    case "finished-jobs":
      await runAll(scheduler, 1, jobAt);
      await sql.query(COPY_JOB, [count]);
      return { count };
    case "stale-statistics":
      await sql.query(FREEZE_STATISTICS);
      await sql.query("vacuum analyze");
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
function openSeeder(target: Target, work: JobHandlers, now?: () => number): Promise<Scheduler> {
  const url = new URL(target.location);
  url.searchParams.set("options", "-c synchronous_commit=off");
  const options = { work, onEvent() {} };
  return openScheduler({ ...target, location: url.href }, options, now);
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
  for (let left = count; left > 0;) {
    const { count: ran } = await scheduler.runDue({ concurrency: 500 });
    if (ran === 0) throw new Error(`${left} of ${count} seeded Jobs did not run`);
    left -= ran;
  }
}
