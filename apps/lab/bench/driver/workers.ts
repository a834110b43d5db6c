// The benchmark's side of the long-running worker processes in tasks/serve.ts.

import { setTimeout as sleep } from "node:timers/promises";
import { startProcess } from "../base/processes.ts";
import { query } from "../base/storage.ts";
import { isPostgres } from "../libraries/library.ts";
import type { Load } from "../libraries/load.ts";
import type { Command, Reading } from "../tasks/serve.ts";
import type { Serve } from "../tasks/task.ts";
import { TASK_PROGRAM } from "../tasks/task.ts";
import { assign, type Bench, compileCacheOf, deadline, runTask, type Subject } from "./measure.ts";

export const HANDLER_MS = 25;
export const ROUND_TRIP_MS = 2;
/** Covers the Jobs that run while other processes are still starting. */
const SPARE_SECONDS = 1;
const FIRST_JOB_TIMEOUT_MS = 30_000;

export interface Workers {
  /** Sends a command to every process and returns the sum of their readings. */
  send(command: Command): Promise<Reading>;
  /** Sends SIGKILL to every process and waits for it to exit. */
  kill(): Promise<void>;
}

/** Returns the most Jobs that `slots` can run during the warm-up and `seconds` more. */
export function jobsFor({ warmUpSeconds }: Bench, slots: number, seconds: number): number {
  return Math.ceil(((warmUpSeconds + seconds + SPARE_SECONDS) * slots * 1000) / HANDLER_MS);
}

/** Enqueues a backlog from another process and leaves nothing for autovacuum to do. */
export async function seed(bench: Bench, subject: Subject, load: Load): Promise<void> {
  await runTask({ ...bench, profileFolder: undefined }, subject, { ...load, kind: "bulk" });
  if (isPostgres(subject.location)) await query(subject.location, "vacuum analyze");
}

/** Calls `use` once every process is connected, and kills them afterwards. None has started. */
export async function withWorkers<T>(
  bench: Bench,
  subject: Subject,
  task: Omit<Serve, "processIndex">,
  use: (workers: Workers) => Promise<T>,
): Promise<T> {
  const processes = Array.from({ length: task.processes }, (_, processIndex) =>
    forkWorker(bench, subject, { ...task, processIndex }),
  );
  const kill = async (): Promise<void> => void (await Promise.all(processes.map((p) => p.kill())));
  try {
    await Promise.all(processes.map(({ ready }) => ready));
    return await use({
      send: async (command) => sum(await Promise.all(processes.map((p) => p.send(command)))),
      kill,
    });
  } finally {
    await kill();
  }
}

/** Starts the workers, waits out the warm-up, and returns how long the first Job waited, in ms. */
export async function warmUp(
  { warmUpSeconds, signal }: Bench,
  send: Workers["send"],
): Promise<number> {
  const startedAt = performance.now();
  let { busyMs } = await send("start");
  while (busyMs === 0) {
    if (performance.now() - startedAt > FIRST_JOB_TIMEOUT_MS) {
      throw new Error(`no Job started within ${FIRST_JOB_TIMEOUT_MS / 1000} s`);
    }
    await sleep(20, undefined, { signal });
    ({ busyMs } = await send("read"));
  }
  const firstJobMs = Math.round(performance.now() - startedAt);
  await sleep(warmUpSeconds * 1000, undefined, { signal });
  return firstJobMs;
}

/** Calls `use` with a function that counts the succeeded Jobs, from a process that runs none. */
export function withCounter<T>(
  bench: Bench,
  subject: Subject,
  use: (count: () => Promise<number>) => Promise<T>,
): Promise<T> {
  return withWorkers(bench, subject, { jobs: 0, slots: 0, processes: 1 }, ({ send }) =>
    use(async () => (await send("count")).stored),
  );
}

/** Returns the rate and the mean number of busy slots between two readings. */
export function ratesBetween(
  before: Reading,
  after: Reading,
): { readonly perSecond: number; readonly busySlots: number } {
  const elapsedMs = (after.clockMs - before.clockMs) / after.processes;
  return {
    perSecond: Math.round(((after.succeeded - before.succeeded) * 1000) / elapsedMs),
    busySlots: Number(((after.busyMs - before.busyMs) / elapsedMs).toFixed(3)),
  };
}

function forkWorker(
  bench: Bench,
  subject: Subject,
  task: Serve,
): Workers & { readonly ready: Promise<unknown> } {
  const profiled = task.processIndex === 0 ? bench : { ...bench, profileFolder: undefined };
  const assignment = assign(profiled, subject, { ...task, kind: "serve" });
  const options = { compileCache: compileCacheOf(bench) };
  const { receive, ask, kill } = startProcess(TASK_PROGRAM, [JSON.stringify(assignment)], options);
  return {
    ready: receive(deadline(bench)),
    send: (command) => ask(command, deadline(bench)),
    kill,
  };
}

function sum(readings: readonly Reading[]): Reading {
  return readings.reduce((a, b) => ({
    processes: a.processes + b.processes,
    clockMs: a.clockMs + b.clockMs,
    busyMs: a.busyMs + b.busyMs,
    succeeded: a.succeeded + b.succeeded,
    stored: a.stored + b.stored,
  }));
}
