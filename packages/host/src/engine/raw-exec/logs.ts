import { appendFileSync, closeSync, fstatSync, openSync, readSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type Clock, pause } from "../../runtime/clock.ts";
import type { Printed } from "../engine.ts";
import type { Place } from "./state-files.ts";

/** How often the file is looked at while a process runs. */
const LOOK_AGAIN_MS = 100;
const READ_BYTES = 256 * 1024;
/** A file that has become this long is emptied, but for its end. */
const LONGEST_BYTES = 16 * 1024 * 1024;
const KEPT_BYTES = 16 * 1024;

/**
 * Reads the file that a process prints to, and goes on while it runs. The process writes to the
 * file and not to this reader, so it never waits.
 */
export async function followOutput(
  place: Place & { readonly clock: Clock; readonly isRunning: () => boolean },
  take: (printed: Printed) => void,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  let at = Number(from ?? 0);
  for (;;) {
    signal.throwIfAborted();
    const isOver = !place.isRunning();
    const size = sizeOf(place);
    // It was emptied, and the agent ended before that was known.
    if (at > size) at = Math.min(KEPT_BYTES, size);
    if (!isOver && size > LONGEST_BYTES) {
      const missed = emptyOutput(place) - at;
      at = KEPT_BYTES;
      take({ bytes: Buffer.alloc(0), next: String(at), missed });
    }
    const bytes = readOutput(place, { at, length: READ_BYTES });
    at += bytes.length;
    if (bytes.length > 0) take({ bytes, next: String(at) });
    else if (isOver) return;
    if (bytes.length < READ_BYTES) await pause(place.clock, isOver ? 0 : LOOK_AGAIN_MS, signal);
    else await setImmediate();
  }
}

/** The last `bytes` of what was printed. */
export function lastOutput(place: Place, bytes: number): string {
  const size = sizeOf(place);
  const at = Math.max(0, size - bytes);
  return readOutput(place, { at, length: size - at }).toString("utf8");
}

/**
 * Leaves only the end, and returns how long the file was. A little of what the process prints at
 * the very same time may be lost, or come before that end.
 */
function emptyOutput(place: Place): number {
  const size = sizeOf(place);
  const end = readOutput(place, { at: size - KEPT_BYTES, length: KEPT_BYTES });
  truncateSync(fileOf(place), 0);
  appendFileSync(fileOf(place), end);
  return size;
}

function fileOf({ folder }: Place): string {
  return join(folder, "output");
}

function sizeOf(place: Place): number {
  return withFile(place, (file) => fstatSync(file).size) ?? 0;
}

function readOutput(
  place: Place,
  { at, length }: { readonly at: number; readonly length: number },
): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  const count = withFile(place, (file) => readSync(file, bytes, 0, length, at)) ?? 0;
  return bytes.subarray(0, count);
}

/** `undefined` if there is no such file: nothing was printed, or the container is gone. */
function withFile<T>(place: Place, read: (file: number) => T): T | undefined {
  let file: number;
  try {
    file = openSync(fileOf(place), "r");
  } catch {
    return undefined;
  }
  try {
    return read(file);
  } finally {
    closeSync(file);
  }
}
