import { type Sample, startStopwatch } from "../base/stopwatch.ts";
import { openQueue } from "../libraries/catalog.ts";
import { createTally, jobAt } from "../libraries/load.ts";
import type { Assignment, FanOut } from "./task.ts";
import { abortOnStall, drainedAt } from "./work.ts";

/** Times one list of Jobs on a started worker, until they and any parent have completed. */
export async function fanOut({ target, task, profileFile }: Assignment<FanOut>): Promise<Sample> {
  const tally = createTally(task.jobs);
  const queue = await openQueue(target, { ...task, storesResults: true }, async (input) => {
    await tally.handler(input);
    return input.index;
  });
  const jobs = Array.from({ length: task.jobs }, (_, index) => jobAt(index));
  await queue.start(task.concurrency);

  const stop = await startStopwatch(profileFile);
  abortOnStall(tally, task.jobs);
  if (task.hasParent) {
    const { size } = new Set(await queue.runParent?.(jobs));
    if (size !== task.jobs) throw new Error(`the parent read ${size} of ${task.jobs} results`);
  } else await queue.enqueueMany(jobs);
  await tally.finished;
  const sample = await stop(task.jobs, await drainedAt(queue, task.jobs + Number(task.hasParent)));
  tally.verify(false);
  return sample;
}
