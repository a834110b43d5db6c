// What is read or written for many Jobs at once is bounded by its bytes as well as by its count.

import { isChild } from "./job-state.ts";
import type { JobRecord, JobWrite } from "./records.ts";

/** The most that one statement writes for unrelated calls or Jobs, unless one alone has more. */
export const MAX_WRITE_BYTES = 2 * 2 ** 20;

const sizeOf = (text: string | undefined): number =>
  text === undefined ? 0 : Buffer.byteLength(text);

/** The size of the fields that can be large. */
export const bytesOf = ({ spec, facts, history, result }: JobRecord): number =>
  sizeOf(spec) + sizeOf(facts) + sizeOf(history) + sizeOf(result);

/** An update does not send the spec again. A deleted child can leave its result to its parent. */
function writtenBytesOf({ before, next, followUp }: JobWrite): number {
  if (next === undefined) return isChild(before) ? sizeOf(before.result) : 0;
  return sizeOf(next.history) + sizeOf(next.result) + (followUp ? bytesOf(followUp) : 0);
}

/** The writes in order, in parts of up to `MAX_WRITE_BYTES`. There is at least one part. */
export function splitWrites(writes: readonly JobWrite[]): readonly (readonly JobWrite[])[] {
  const parts: (readonly JobWrite[])[] = [];
  let start = 0;
  let bytes = 0;
  writes.forEach((write, index) => {
    const size = writtenBytesOf(write);
    bytes += size;
    if (bytes <= MAX_WRITE_BYTES || index === start) return;
    parts.push(writes.slice(start, index));
    start = index;
    bytes = size;
  });
  return [...parts, start === 0 ? writes : writes.slice(start)];
}
