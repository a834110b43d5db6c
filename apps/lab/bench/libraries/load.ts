// The Jobs that every library gets, and the check that each ran once.
import type { FlowLoad, Handler, Job } from "./library.ts";

export const CALLERS = 32;
export const BULK_SIZE = 1000;
/** Pads the JSON of an input to about 200 bytes. */
const TEXT = "x".repeat(175);
/** A prime, so that priorities do not follow the order of the rows. */
const PRIORITY_STEP = 7919;

export interface Load extends FlowLoad {
  readonly jobs: number;
  readonly handlers?: number | undefined;
  /** How many priorities the Jobs cycle through. */
  readonly priorities?: number | undefined;
}

export interface Tally {
  readonly handler: Handler;
  /** Resolves when the handler has been called once per Job. */
  readonly finished: Promise<void>;
  count(): number;
  /** Throws if a Job ran twice or, unless the run was cut off, not at all. */
  verify(isCutOff: boolean): void;
}

export function jobAt(
  index: number,
  { handlers = 1, groups, priorities }: Omit<Load, "jobs"> = {},
): Job {
  const work = `work${index % handlers}`;
  const input = { index, text: TEXT };
  const group = groups && `tenant-${index % groups.count}`;
  const job = group === undefined ? { work, input } : { work, input, group };
  return priorities ? { ...job, priority: 1 + ((index * PRIORITY_STEP) % priorities) } : job;
}

export function handlersFor(
  load: Pick<Load, "handlers">,
  handler: Handler = async () => {},
): Record<string, Handler> {
  const names = Array.from({ length: load.handlers ?? 1 }, (_, i) => jobAt(i, load).work);
  return Object.fromEntries(names.map((name) => [name, handler]));
}

export function createTally(jobs: number): Tally {
  const runs = new Uint16Array(jobs);
  let count = 0;
  let finish = (): void => {};
  return {
    finished: new Promise((resolve) => {
      finish = resolve;
    }),
    async handler({ index }) {
      runs[index] = (runs[index] ?? 0) + 1;
      count += 1;
      if (count === jobs) finish();
    },
    count: () => count,
    verify(isCutOff) {
      const index = runs.findIndex((times) => times > 1 || (times === 0 && !isCutOff));
      if (index >= 0) throw new Error(`Job ${index} of ${jobs} ran ${runs[index]} times`);
    },
  };
}

/** Calls `visit` for 0 to `count - 1`, with at most `concurrency` calls pending. */
export async function forEachIndex(
  count: number,
  concurrency: number,
  visit: (index: number) => unknown,
): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) await visit(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, loop));
}
