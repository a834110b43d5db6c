import { setImmediate } from "node:timers/promises";
import { type Clock, pause } from "../../runtime/clock.ts";
import type { Printed } from "../engine.ts";
import { lossNotice } from "../output.ts";
import { hasDroppedOutput } from "./copier.ts";
import { readOutput, removeReadOutput, trimOutput } from "./output-files.ts";
import type { ContainerFolder } from "./state-files.ts";

/** The polling interval for the file while the process runs. */
const POLL_MS = 100;
const TRIM_MS = 1000;
const READ_BYTES = 256 * 1024;
/** The position after the notice of a full disk, which ends the output. */
const AFTER_NOTICE = "end";

/**
 * Reads the files that a process prints to, and goes on while it runs. The process writes to the
 * files and not to this reader, so it never waits for the agent.
 */
export async function followOutput(
  location: ContainerFolder & { readonly clock: Clock; readonly isRunning: () => boolean },
  take: (printed: Printed) => void,
  { from, signal }: { readonly from?: string | undefined; readonly signal: AbortSignal },
): Promise<void> {
  if (from === AFTER_NOTICE) return;
  let position = Number(from ?? 0);
  for (;;) {
    signal.throwIfAborted();
    const isOver = !location.isRunning();
    const chunk = readOutput(location, { position, length: READ_BYTES });
    const { bytes } = chunk;
    const missed = Math.max(0, chunk.position - position);
    position = chunk.position + bytes.length;
    if (bytes.length + missed > 0) {
      take({ bytes, next: String(position), missed });
      removeReadOutput(location, position);
    } else if (isOver) break;
    if (isOver || chunk.hasMore) await setImmediate();
    else await pause(location.clock, POLL_MS, signal);
  }
  if (hasDroppedOutput(location)) {
    take({ bytes: Buffer.from(lossNotice("the node's disk was full")), next: AFTER_NOTICE });
  }
}

/** Calls `trimOutput` every second until `until` settles. */
export function trimOutputUntil<T>(
  location: ContainerFolder & { readonly clock: Clock },
  until: Promise<T>,
): Promise<T> {
  const check = (): void => {
    trimOutput(location);
    cancel = location.clock.after(TRIM_MS, check);
  };
  let cancel = location.clock.after(TRIM_MS, check);
  return until.finally(() => cancel());
}
