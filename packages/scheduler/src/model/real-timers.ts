// The timers for the library's own waits, which must end while a user's test fakes time.
// Fake timers replace the globals, and those of node:test and Sinon also patch `node:timers` and
// `node:timers/promises`. The CommonJS build reads a named import at each call, so only this file
// imports those two modules.

import { performance } from "node:perf_hooks";
import { nextTick } from "node:process";
import timers from "node:timers";
import { scheduler } from "node:timers/promises";
import { unseen } from "./neutral-context.ts";

/** Copied on load. Sinon also replaces `nextTick` and the `now` of `node:perf_hooks`. */
export const realTimers = { ...timers, nextTick, now: performance.now.bind(performance) };

/** Resolves once pending I/O has had its turn, also if the timers were faked before the load. */
export const yieldToIo = (): Promise<void> => scheduler.yield();

/** The same, hidden from a handler's promise graph. */
export const nextIteration = (): Promise<void> => unseen(yieldToIo);

export function afterMicrotasks(run: () => void): void {
  unseen(() => Promise.resolve().then(() => realTimers.nextTick(run)));
}

export const sleep = (ms: number): Promise<void> =>
  new Promise((resolve) => realTimers.setTimeout(resolve, ms));
