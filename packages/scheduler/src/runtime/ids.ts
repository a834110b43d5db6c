import type { Instant } from "@mesh/input";

const LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789";

/** Drawn many at a time, which costs a tenth. */
let pool = "";
let used = 0;

/** Random letters and digits. */
export function randomId(length: number): string {
  if (used + length > pool.length) {
    const bytes = crypto.getRandomValues(new Uint8Array(4096));
    pool = new TextDecoder().decode(bytes.map((byte) => LETTERS.charCodeAt(byte % LETTERS.length)));
    used = 0;
  }
  used += length;
  return pool.slice(used - length, used);
}

let last = { at: Number.NaN, prefix: "", count: 0 };

/**
 * A random id that starts with the time and a counter. Ids of one process ascend, so new rows are
 * appended to the primary key instead of being scattered over it.
 */
export function timedId(now: Instant): string {
  if (now !== last.at) last = { at: now, prefix: now.toString(36), count: 0 };
  const counter = (last.count++ % 36 ** 2).toString(36).padStart(2, "0");
  return last.prefix + counter + randomId(8);
}
