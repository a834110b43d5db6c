import { setTimeout as sleep } from "node:timers/promises";
import { type Sample, startStopwatch } from "../base/stopwatch.ts";
import { openQueue } from "../libraries/catalog.ts";
import { abort, type Queue } from "../libraries/library.ts";
import { createTally, type Tally } from "../libraries/load.ts";
import { enqueueOneByOne, forkProducer } from "./enqueue.ts";
import type { Assignment, Work } from "./task.ts";

const STALL_SECONDS = 20;
/** How long the worker keeps running after the clock stops, to expose a repeated Job. */
const LINGER_MS = 50;

/** Runs a worker until every completion is stored or the cutoff passes. */
export async function work(assignment: Assignment<Work>): Promise<Sample> {
  const { target, task, profileFile } = assignment;
  const tally = createTally(task.jobs);
  const queue = await openQueue(target, task, tally.handler);
  const begin = await prepare(queue, assignment);

  const stop = await startStopwatch(profileFile);
  abortOnStall(tally, task.jobs);
  begin();
  const cutoff = task.cutoffSeconds === undefined ? [] : [sleep(task.cutoffSeconds * 1000)];
  await Promise.race([tally.finished, ...cutoff]);
  // A partial run overweights warm-up, so one that is fast enough to finish soon does finish.
  if (tally.count() >= task.jobs / 4) await tally.finished;
  const count = tally.count();
  const isCutOff = count < task.jobs;
  const sample = await stop(count, isCutOff ? performance.now() : await drainedAt(queue, count));

  await sleep(LINGER_MS);
  tally.verify(isCutOff);
  return isCutOff ? { ...sample, cutOffAt: count } : sample;
}

/** Does the untimed setup and returns the function that begins the timed part. */
async function prepare(queue: Queue, assignment: Assignment<Work>): Promise<() => void> {
  const { task } = assignment;
  if (task.producer === undefined) return () => queue.start(task.concurrency).catch(abort);
  await queue.start(task.concurrency);
  if (task.producer === "other process") return forkProducer(assignment);
  return () => enqueueOneByOne(queue, task).catch(abort);
}

/** Returns when the first successful check began, so that its own duration does not count. */
export async function drainedAt(queue: Queue, count: number): Promise<number> {
  for (;;) {
    const checkedAt = performance.now();
    if (await queue.isDrained(count)) return checkedAt;
    await sleep(2);
  }
}

export function abortOnStall(tally: Tally, jobs: number): void {
  let previous = 0;
  setInterval(() => {
    if (tally.count() === previous) {
      abort(`no progress for ${STALL_SECONDS} s after ${previous} of ${jobs} Jobs ran`);
    }
    previous = tally.count();
  }, STALL_SECONDS * 1000);
}
