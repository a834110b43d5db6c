// A worker process that runs until it is killed and reports its counters on request.
import { on } from "node:events";
import { openSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Sample, type Stop, startStopwatch } from "../base/stopwatch.ts";
import { openQueue } from "../libraries/catalog.ts";
import { type Handler, PLANNED_FAILURE, type StartOptions } from "../libraries/library.ts";
import { jobAt } from "../libraries/load.ts";
import type { Assignment, Serve } from "./task.ts";

/**
 * Every command is answered with a reading. `flush` first publishes the statistics of the
 * connections, `count` updates `stored`, and `finish` saves the CPU profile, if there is one.
 */
export type Command = "start" | "read" | "flush" | "count" | "finish";

/** The counters of a process. Readings of several processes add up field by field. */
export interface Reading {
  readonly processes: number;
  readonly clockMs: number;
  /** The time in handlers, including those that are still running. */
  readonly busyMs: number;
  /** The handlers that have returned. */
  readonly succeeded: number;
  /** The succeeded Jobs in the database at the last `count`. */
  readonly stored: number;
}

export async function serve({ target, task, profileFile }: Assignment<Serve>): Promise<Sample> {
  const { handler, read } = createMeter(task);
  const queue = await openQueue(target, task, handler);
  const commands = on(process, "message") as AsyncIterable<[Command]>;
  let stored = 0;
  const reply = (): unknown => process.send?.({ ...read(), stored } satisfies Reading);
  reply();
  let stop: Stop | undefined;
  for await (const [command] of commands) {
    if (command === "start") {
      if (profileFile) stop = await startStopwatch(profileFile);
      const slots = ownSlots(task);
      await queue.start(slots.length, startOptions(task, slots));
    }
    if (command === "flush") await queue.flushStatistics?.();
    if (command === "count") stored = (await queue.countSucceeded?.()) ?? Number.NaN;
    if (command === "finish") await stop?.(0);
    reply();
  }
  return {};
}

function createMeter({ handlerMs, failEvery, journal }: Serve): {
  handler: Handler;
  read(): Omit<Reading, "stored">;
} {
  const file = journal === undefined ? undefined : openSync(journal, "a");
  let running = 0;
  let succeeded = 0;
  let busyMs = 0;
  let clockMs = performance.now();
  const advance = (change: number): void => {
    const now = performance.now();
    busyMs += running * (now - clockMs);
    clockMs = now;
    running += change;
  };
  return {
    async handler({ index }, attempt) {
      if (handlerMs) {
        advance(1);
        await sleep(handlerMs);
        advance(-1);
      }
      if (failEvery && index % failEvery === 0 && attempt === 1) throw new Error(PLANNED_FAILURE);
      succeeded += 1;
      if (file !== undefined) writeSync(file, ".");
    },
    read() {
      advance(0);
      return { processes: 1, clockMs, busyMs, succeeded };
    },
  };
}

/** Returns the numbers of this process's slots, which are dealt to the processes in turn. */
function ownSlots({ slots, processes, processIndex }: Serve): number[] {
  const all = Array.from({ length: slots }, (_, slot) => slot);
  return all.filter((slot) => slot % processes === processIndex);
}

/** Gives each handler an equal run of slot numbers, which spreads it over the processes. */
function startOptions(task: Serve, slots: readonly number[]): StartOptions {
  const slotsByHandler: Record<string, number> = {};
  for (const slot of slots) {
    const { work } = jobAt(Math.floor((slot * (task.handlers ?? 1)) / task.slots), task);
    slotsByHandler[work] = (slotsByHandler[work] ?? 0) + 1;
  }
  return { slotsByHandler, processes: task.processes, prefetch: task.prefetch };
}
