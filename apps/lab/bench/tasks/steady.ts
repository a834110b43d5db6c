// The two processes of a run on a nearly empty queue: a producer that measures, and its workers.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { startProcess } from "../base/processes.ts";
import { now, type Sample, startStopwatch } from "../base/stopwatch.ts";
import { openQueue } from "../libraries/catalog.ts";
import { abort, type Handler, type Job } from "../libraries/library.ts";
import { createTally } from "../libraries/load.ts";
import { type Arrival, planArrivals, summarizeWaits } from "./arrivals.ts";
import { openCostMeter } from "./database-cost.ts";
import { type Assignment, type Steady, TASK_PROGRAM } from "./task.ts";

/** Outlasts the slowest fallback poll, which is that of pg-boss at 30 s. */
const START_TIMEOUT_MS = 35_000;

/** The figures of a run, and its waits, so that several runs can share one percentile. */
export interface SteadyRun {
  readonly sample: Sample;
  readonly waitsMs: readonly number[];
}

interface Start {
  readonly input: Job["input"];
  readonly startedAt: number;
}

/** Returns the waits and the cost per Job, or per second if idle. Every Job must start once. */
export async function produceSteadily(assignment: Assignment<Steady>): Promise<SteadyRun> {
  const { target, task } = assignment;
  const { warmUp, window } = planArrivals(task);
  const jobs = warmUp.length + window.length;
  const measureCost = await openCostMeter(target.location);
  const queue = await openQueue(target, { ...task, jobs, steadyRole: "producer" });
  const tally = createTally(jobs);
  const enqueuedAt: number[] = [];
  const waitsMs: number[] = [];
  const stopWorkers = await forkWorkers(assignment, ({ input, startedAt }) => {
    waitsMs[input.index] = startedAt - (enqueuedAt[input.index] ?? Number.NaN);
    void tally.handler(input);
  });
  const produce = async (arrivals: readonly Arrival[], seconds: number): Promise<void> => {
    const beganAt = now();
    for (const { job, offsetMs } of arrivals) {
      await sleepUntil(beganAt + offsetMs);
      enqueuedAt[job.input.index] = now();
      // Awaiting the enqueue would let a slow library lower its own load.
      queue.enqueue(job).catch(abort);
    }
    await sleepUntil(beganAt + seconds * 1000);
  };

  if (task.holdsSnapshot) await holdSnapshot(target.location);
  await produce(warmUp, task.warmUpSeconds);
  const cost = await measureCost(() => produce(window, task.windowSeconds));
  const backlog = jobs - tally.count();
  for (let started = -1; tally.count() < jobs && tally.count() > started;) {
    started = tally.count();
    await Promise.race([tally.finished, sleep(START_TIMEOUT_MS)]);
  }
  await stopWorkers();
  tally.verify(false);
  const units = window.length || task.windowSeconds;
  const measuredMs = waitsMs.slice(warmUp.length);
  const sample = {
    jobs: window.length,
    backlog,
    statements: Number((cost.statements / units).toFixed(1)),
    databaseCpuMs: Number((cost.databaseCpuMs / units).toFixed(2)),
    walKilobytes: Number((cost.walBytes / 1000 / units).toFixed(2)),
    ...summarizeWaits(measuredMs),
  };
  return { sample, waitsMs: measuredMs };
}

/** Runs all workers, each with its own pool, in one process, so that a small machine holds 32. */
export async function serveSteadily({
  target,
  task,
  profileFile,
}: Assignment<Steady>): Promise<undefined> {
  const { warmUp, window } = planArrivals(task);
  const arrivals = [...warmUp, ...window];
  const handler: Handler = async (input) => {
    process.send?.({ input, startedAt: now() } satisfies Start);
    await sleep(arrivals[input.index]?.durationMs);
  };
  const load = { ...task, jobs: arrivals.length, steadyRole: "worker" } as const;
  for (let worker = 0; worker < task.workers; worker += 1) {
    const queue = await openQueue(target, load, handler);
    await queue.start(task.slotsPerWorker);
  }
  const saveProfile = profileFile ? await startStopwatch(profileFile) : undefined;
  process.send?.("ready");
  await once(process, "message");
  await saveProfile?.(0);
}

/** Resolves, once every worker has started, with a function that ends their process. */
async function forkWorkers(
  assignment: Assignment<Steady>,
  onStart: (start: Start) => void,
): Promise<() => Promise<void>> {
  const forked: Assignment = { ...assignment, task: { ...assignment.task, kind: "steady-serve" } };
  const child = startProcess(TASK_PROGRAM, [JSON.stringify(forked)]);
  const ended = child.ended.then((error) => error && abort(error));
  await child.receive();
  child.process.on("message", (start) => onStart(start as Start));
  return async () => {
    child.process.send("stop");
    await ended;
  };
}

/** Prevents the removal of dead rows until this process exits, as a long report or dump does. */
async function holdSnapshot(connectionString: string): Promise<void> {
  const client = new pg.Client({ connectionString });
  await client.connect();
  await client.query("begin isolation level repeatable read");
  await client.query("select pg_current_xact_id()");
}

async function sleepUntil(dueAt: number): Promise<void> {
  const remainingMs = dueAt - now();
  if (remainingMs > 0) await sleep(remainingMs);
}
