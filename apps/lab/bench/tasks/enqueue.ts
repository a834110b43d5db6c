import { once } from "node:events";
import { startProcess } from "../base/processes.ts";
import { type Sample, startStopwatch } from "../base/stopwatch.ts";
import { openQueue } from "../libraries/catalog.ts";
import { abort, type Queue } from "../libraries/library.ts";
import { BULK_SIZE, CALLERS, forEachIndex, jobAt, type Load } from "../libraries/load.ts";
import { type Assignment, TASK_PROGRAM } from "./task.ts";

export async function enqueueInBulk(assignment: Assignment<Load>): Promise<Sample> {
  const { target, task, profileFile } = assignment;
  const queue = await openQueue(target, task);
  const stop = await startStopwatch(profileFile);
  for (let first = 0; first < task.jobs; first += BULK_SIZE) {
    const length = Math.min(BULK_SIZE, task.jobs - first);
    await queue.enqueueMany(Array.from({ length }, (_, i) => jobAt(first + i, task)));
  }
  return stop(task.jobs);
}

export function enqueueOneByOne(queue: Queue, load: Load): Promise<void> {
  return forEachIndex(load.jobs, CALLERS, (index) => queue.enqueue(jobAt(index, load)));
}

/** Starts a producer process and returns, once it is connected, the function that signals it. */
export async function forkProducer({ target, task }: Assignment<Load>): Promise<() => void> {
  const assignment: Assignment = { target, task: { ...task, kind: "produce" } };
  const child = startProcess(TASK_PROGRAM, [JSON.stringify(assignment)]);
  child.ended.then((error) => abort(error ?? "the producer exited early"));
  await child.receive();
  return () => child.process.send("start");
}

/** The producer's side of `forkProducer`. It lives as long as its parent. */
export async function produceOnSignal({ target, task }: Assignment<Load>): Promise<Sample> {
  const disconnected = once(process, "disconnect");
  const queue = await openQueue(target, task);
  process.once("message", () => enqueueOneByOne(queue, task).catch(abort));
  process.send?.("ready");
  await disconnected;
  return {};
}
