import assert from "node:assert/strict";
import {
  createScheduler,
  type EnqueuedJob,
  type JobHandlers,
  type Scheduler,
  type SchedulerOptions,
  type Store,
} from "@mesh/scheduler";
import { postgresStore } from "@mesh/scheduler/postgres";
import { sqliteStore } from "@mesh/scheduler/sqlite";
import pg from "pg";
import { SLOTS } from "../features/feature.ts";
import { type Counter, counter, list, type Trial } from "../features/trial.ts";

type Place = Pick<Trial, "system" | "location" | "cleanup">;
type Options = Omit<SchedulerOptions<JobHandlers>, "store" | "work"> & { now?: () => number };

export type Mesh = Scheduler<JobHandlers>;
export type Job = EnqueuedJob & { readonly work: string };

export interface Opened {
  readonly scheduler: Mesh;
  /** Counts the stored successes. */
  readonly succeeded: Counter;
}

export function poolOf({ location, cleanup }: Place): pg.Pool {
  const pool = new pg.Pool({ connectionString: location });
  // Dropping the database can overtake the end of a connection.
  pool.on("error", () => {});
  return cleanup.adopt(pool, () => pool.end());
}

export function storeOf(place: Place, now?: () => number): Store {
  if (place.system === "sqlite") return sqliteStore(place.location, { now });
  return postgresStore(poolOf(place), { now });
}

/** Returns a scheduler that has not touched its store yet. */
export function create(place: Place, work: JobHandlers, { now, ...rest }: Options = {}): Opened {
  const succeeded = counter();
  const scheduler = createScheduler({
    ...rest,
    store: storeOf(place, now),
    work,
    onEvent({ type }) {
      if (type === "job.succeeded") succeeded.add();
    },
  });
  place.cleanup.defer(async () => void (await scheduler.stop({ drainSeconds: 0 })));
  return { scheduler, succeeded };
}

/** Returns a scheduler with an open store and no worker. */
export async function client(
  place: Place,
  work: JobHandlers = {},
  options?: Options,
): Promise<Mesh> {
  const { scheduler } = create(place, work, options);
  await scheduler.schedules();
  return scheduler;
}

export async function start(place: Place, work: JobHandlers, options?: Options): Promise<Opened> {
  const opened = create(place, work, options);
  await opened.scheduler.start({ concurrency: SLOTS });
  return opened;
}

/** Times Jobs of the handler `w`, from `enqueueMany` until each has stored a success. */
export async function drain(
  trial: Trial,
  w: JobHandlers[string],
  fieldsAt: (index: number) => Partial<Job> = () => ({}),
): Promise<Mesh> {
  const jobs = list(trial.size, (index) => ({ work: "w", input: index, ...fieldsAt(index) }));
  return run(trial, { w }, jobs);
}

/** Times `jobs`, from `enqueueMany` until `successes` Jobs have succeeded. */
export async function run(
  trial: Trial,
  work: JobHandlers,
  jobs: readonly Job[],
  successes = jobs.length,
): Promise<Mesh> {
  const { scheduler, succeeded } = await start(trial, work);
  await trial.time(() => Promise.all([scheduler.enqueueMany(jobs), succeeded.reached(successes)]));
  return scheduler;
}

/** Stores as many Jobs of the handler `w` as the size says, with the ids `j0`, `j1` and so on. */
export async function seed(
  { size }: Trial,
  scheduler: Mesh,
  fieldsAt: (index: number) => Partial<Job> = () => ({}),
): Promise<void> {
  const jobs = list(size, (i) => ({ work: "w", id: `j${i}`, input: { i }, ...fieldsAt(i) }));
  for (let from = 0; from < size; from += 10_000) {
    await scheduler.enqueueMany(jobs.slice(from, from + 10_000));
  }
}

/** Returns a scheduler whose seeded Jobs have all run with the handler `w`. */
export async function withHistory(
  trial: Trial,
  w: JobHandlers[string] = () => {},
  fieldsAt?: (index: number) => Partial<Job>,
): Promise<Mesh> {
  const scheduler = await client(trial, { w }, { authorize: () => true });
  await seed(trial, scheduler, fieldsAt);
  await scheduler.runDue({ concurrency: 200 });
  // A real history has been analyzed by autovacuum.
  if (trial.system === "postgres") await poolOf(trial).query("analyze");
  return scheduler;
}

export async function expectCount(
  scheduler: Mesh,
  status: "pending" | "succeeded" | "cancelled",
  count: number,
): Promise<void> {
  assert.equal((await scheduler.counts()).w?.[status] ?? 0, count);
}

export function fail(): never {
  throw new Error("planned failure");
}

export async function inTransaction(
  pool: pg.Pool,
  run: (client: pg.PoolClient) => Promise<unknown>,
): Promise<void> {
  const connection = await pool.connect();
  try {
    await connection.query("begin");
    await run(connection);
    await connection.query("commit");
  } finally {
    connection.release();
  }
}
