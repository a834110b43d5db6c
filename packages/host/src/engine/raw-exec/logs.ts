import { appendFileSync, closeSync, fstatSync, openSync, readSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { type Clock, pause } from "../../runtime/clock.ts";
import type { Printed } from "../engine.ts";
import { lossNotice } from "../output.ts";
import { hasDroppedOutput } from "./copier.ts";
import type { ContainerFolder } from "./state-files.ts";

/** The polling interval for the file while the process runs. */
const POLL_MS = 100;
const TRIM_MS = 1000;
const READ_BYTES = 256 * 1024;
/** A file that has become this long is emptied, but for its end. */
const LONGEST_BYTES = 16 * 1024 * 1024;
/** Emptying it during a burst loses output, so the reader waits for a pause up to this length. */
const LONGEST_BURST_BYTES = 100_000_000;
const KEPT_BYTES = 16 * 1024;

/**
 * Reads the file that a process prints to, and goes on while it runs. The process writes to the
 * file and not to this reader, so it never waits.
 */
export async function followOutput(
  location: ContainerFolder & { readonly clock: Clock; readonly isRunning: () => boolean },
  take: (printed: Printed) => void,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  let at = Number(from ?? 0);
  for (;;) {
    signal.throwIfAborted();
    const isOver = !location.isRunning();
    const size = sizeOf(location);
    // It was emptied, and the agent ended before that was known.
    if (at > size) at = Math.min(KEPT_BYTES, size);
    const bytes = readOutput(location, { at, length: READ_BYTES });
    at += bytes.length;
    if (bytes.length > 0) take({ bytes, next: String(at) });
    else if (isOver) break;
    if (!isOver && size > (bytes.length === 0 ? LONGEST_BYTES : LONGEST_BURST_BYTES)) {
      const unread = emptyOutput(location) - at;
      at = Math.max(0, KEPT_BYTES - unread);
      take({ bytes: Buffer.alloc(0), next: String(at), missed: Math.max(0, unread - KEPT_BYTES) });
    }
    if (bytes.length < READ_BYTES) await pause(location.clock, isOver ? 0 : POLL_MS, signal);
    else await setImmediate();
  }
  if (hasDroppedOutput(location)) {
    take({ bytes: Buffer.from(lossNotice("the node's disk was full")), next: String(at) });
  }
}

/** Shortens a file that has become too long. It is for output that nobody follows. */
export function trimOutput(location: ContainerFolder): void {
  try {
    if (sizeOf(location) > LONGEST_BYTES) emptyOutput(location);
  } catch {
    // The container has just been removed, or the disk is full. The next check tries again.
  }
}

/** Calls `trimOutput` until `until` settles, except while the output is followed. */
export function trimOutputUntil<T>(
  location: ContainerFolder & { readonly clock: Clock; readonly isFollowed: () => boolean },
  until: Promise<T>,
): Promise<T> {
  const check = (): void => {
    if (!location.isFollowed()) trimOutput(location);
    cancel = location.clock.after(TRIM_MS, check);
  };
  let cancel = location.clock.after(TRIM_MS, check);
  return until.finally(() => cancel());
}

/** The last `bytes` of what was printed. */
export function lastOutput(location: ContainerFolder, bytes: number): string {
  const size = sizeOf(location);
  const at = Math.max(0, size - bytes);
  return readOutput(location, { at, length: size - at }).toString("utf8");
}

/**
 * Leaves only the end, and returns how long the file was. A little of what the process prints at
 * the very same time may be lost, or come before that end.
 */
function emptyOutput(location: ContainerFolder): number {
  const size = sizeOf(location);
  const end = readOutput(location, { at: size - KEPT_BYTES, length: KEPT_BYTES });
  truncateSync(fileOf(location), 0);
  appendFileSync(fileOf(location), end);
  return size;
}

function fileOf({ folder }: ContainerFolder): string {
  return join(folder, "output");
}

function sizeOf(location: ContainerFolder): number {
  return withFile(location, (file) => fstatSync(file).size) ?? 0;
}

function readOutput(
  location: ContainerFolder,
  { at, length }: { readonly at: number; readonly length: number },
): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  const count = withFile(location, (file) => readSync(file, bytes, 0, length, at)) ?? 0;
  return bytes.subarray(0, count);
}

/** `undefined` if there is no such file: nothing was printed, or the container is gone. */
function withFile<T>(location: ContainerFolder, read: (file: number) => T): T | undefined {
  let file: number;
  try {
    file = openSync(fileOf(location), "r");
  } catch {
    return undefined;
  }
  try {
    return read(file);
  } finally {
    closeSync(file);
  }
}
