import type { Instant } from "@mesh/input";

const LETTERS = "abcdefghijklmnopqrstuvwxyz0123456789";

/** Drawn many at a time, which costs a tenth. */
let bytes = new Uint8Array(0);

/** Random letters and digits. */
export function randomId(length: number): string {
  if (bytes.length < length) bytes = crypto.getRandomValues(new Uint8Array(4096));
  let id = "";
  for (const byte of bytes.subarray(0, length)) id += LETTERS[byte % LETTERS.length];
  bytes = bytes.subarray(length);
  return id;
}

/**
 * A random id that begins with the time: new rows then lie beside each other in every index, which
 * makes writing them several times as fast.
 */
export const timedId = (now: Instant): string => `${now.toString(36)}${randomId(10)}`;
