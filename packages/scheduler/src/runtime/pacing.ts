// Splits long computations, such as masking a page of large Jobs, so that the process's handlers
// and requests run in between.

import { realTimers, yieldToIo } from "../model/real-timers.ts";

/** A computation that yields wherever it may be interrupted. */
export type Paced<T> = Generator<unknown, T>;

const SLICE_MS = 8;

/** Shared, so that computations which follow each other do not add up their slices. */
let yieldedAt = -Infinity;

/** Lets the event loop run, unless a call has done so within the last slice. */
export function pace(): Promise<void> | undefined {
  if (realTimers.now() - yieldedAt < SLICE_MS) return undefined;
  return yieldToIo().then(() => {
    yieldedAt = realTimers.now();
  });
}

export async function runPaced<T>(computation: Paced<T>): Promise<T> {
  for (;;) {
    const pause = pace();
    if (pause) await pause;
    const { done, value } = computation.next();
    if (done) return value;
  }
}

/** For a computation whose data is small. */
export function runAtOnce<T>(computation: Paced<T>): T {
  for (;;) {
    const { done, value } = computation.next();
    if (done) return value;
  }
}

export async function mapPaced<Item, T>(
  items: Iterable<Item>,
  convert: (item: Item) => T | Promise<T>,
): Promise<T[]> {
  const converted: T[] = [];
  for (const item of items) {
    await pace();
    converted.push(await convert(item));
  }
  return converted;
}
