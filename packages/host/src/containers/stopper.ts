import type { Engine } from "../engine/engine.ts";
import { messageOf } from "../engine/errors.ts";
import { retry } from "../engine/retry.ts";
import type { StopRecord } from "../journal/journal.ts";
import type { Clock } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";

// Many programs take a second SIGTERM as an order to give up their cleanup. So a container gets its
// stop signal once, however often it is asked to stop, and also if the agent restarts meanwhile.

/** Stops one container. */
export interface Stopper {
  /** Sends the stop signal, unless it was sent. A later request can only move the kill forward. */
  stop(id: string, request: Omit<StopRecord, "killAt">, graceSeconds: number): Promise<void>;
  /** Call it when the container has ended. */
  close(): void;
}

interface StopperContext {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface StopJournal {
  /** What an earlier agent has recorded. */
  readonly earlierStop?: StopRecord | undefined;
  readonly recordStop: (stop: StopRecord) => void;
}

export function createStopper(context: StopperContext, journal: StopJournal): Stopper {
  const { engine, clock, log, signal } = context;
  const { earlierStop } = journal;
  let stopping: Promise<void> | undefined = earlierStop && Promise.resolve();
  /** In elapsed time. */
  let killAt = Number.POSITIVE_INFINITY;
  let cancelKill: (() => void) | undefined;
  let isClosed = false;
  const signalToStop = (id: string, graceSeconds: number): Promise<void> =>
    retry(clock, signal, () => engine.stop(id, graceSeconds)).catch((error: unknown) => {
      // The engine has refused, so the next request tries again.
      stopping = undefined;
      killAt = Number.POSITIVE_INFINITY;
      throw error;
    });
  const kill = (containerId: string): void => {
    retry(clock, signal, () => engine.kill(containerId)).catch((error: unknown) => {
      if (!signal.aborted) log.warn({ containerId, reason: messageOf(error) }, "kill failed");
    });
  };
  return {
    stop: async (id, request, graceSeconds) => {
      const leftMs = Math.max(0, (earlierStop?.killAt ?? Infinity) - clock.now());
      const graceMs = Math.min(graceSeconds * 1000, leftMs);
      if (isClosed || clock.elapsed() + graceMs >= killAt) return stopping;
      killAt = clock.elapsed() + graceMs;
      cancelKill?.();
      if (stopping === undefined) stopping = signalToStop(id, graceSeconds);
      else cancelKill = clock.after(graceMs, () => kill(id));
      // Last, because a journal that cannot be written ends the agent.
      const record = async () => journal.recordStop({ ...request, killAt: clock.now() + graceMs });
      await Promise.all([stopping, record()]);
    },
    close: () => {
      isClosed = true;
      cancelKill?.();
    },
  };
}
