import type { Instant } from "@mesh/input";
import type { Runtime } from "./context.ts";
import { startLoop as startWakeLoop } from "./loop.ts";

// The loop under the names that `/engine` released.

/** A repeated pass, never run twice at a time. */
export interface Loop {
  /** Runs a pass soon; several calls before it starts are one. */
  look(): void;
  /** Starts no further pass, and resolves when the last one has ended. */
  stop(): Promise<void>;
}

/** Runs `pass` at once, on each `look`, and at the instant that the last pass returned. */
export function startLoop(
  runtime: Pick<Runtime, "store" | "emit" | "failing">,
  pass: () => Promise<Instant | undefined>,
): Loop {
  const { wake, stop } = startWakeLoop(runtime, pass);
  return { look: wake, stop };
}
