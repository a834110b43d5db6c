// A parent's handler builds its list of children again each time it is replayed, possibly in
// another order. Fingerprints match each item to the child that was created for it the first time.

import { createHash } from "node:crypto";
import type { EnqueuedJob } from "../model/enqueued-job.ts";
import { plainInputOf } from "../model/input.ts";

const PRINT_LENGTH = 8;

/**
 * The concatenated short hashes of the Jobs. Options such as `startAt` are left out, because they
 * can differ between replays.
 */
export function fingerprintsOf(
  jobs: readonly EnqueuedJob[],
  nameOf: (work: unknown) => unknown,
): string {
  const printOf = (job: EnqueuedJob): string => {
    const json = JSON.stringify(
      [nameOf(job.work), plainInputOf(job), job.id, job.unique, job.group],
      sorted,
    );
    return createHash("sha1").update(json).digest("base64url").slice(0, PRINT_LENGTH);
  };
  try {
    return jobs.map(printOf).join("");
  } catch {
    // An invalid list gets a fingerprint that matches none. Only a replay can pass one here.
    return "?";
  }
}

const sorted = (_: string, value: unknown): unknown =>
  typeof value === "object" && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** For each Job of a list, its index in the list of the first execution, if it was there. */
export type ListMatch = readonly (number | undefined)[];

/** Matches equal fingerprints. Undefined if the two lists have different lengths. */
export function firstIndexesOf(current: string, first: string): ListMatch | undefined {
  if (current.length !== first.length) return undefined;
  const indexes = Array.from({ length: first.length / PRINT_LENGTH }, (_, index) => index);
  if (current === first) return indexes;
  const printAt = (all: string, index: number): string =>
    all.slice(index * PRINT_LENGTH, (index + 1) * PRINT_LENGTH);
  const unmatched = Map.groupBy(indexes.toReversed(), (index) => printAt(first, index));
  return indexes.map((index) => unmatched.get(printAt(current, index))?.pop());
}
