import { performance } from "node:perf_hooks";
import type { Instant } from "@mesh/input";
import type { Run } from "../sql/database.ts";
import type { Calls } from "./calls.ts";

const READ_MS = 10_000;
/** An answer that took longer says too little of the moment in which it was true. */
const LATE_MS = 100;
const TRIES = 5;

/**
 * The database's clock, read now and then and carried on by the time that passes here, so that a
 * wrong or changed clock of this process decides nothing.
 */
export function databaseClock(calls: Calls) {
  let offset = Date.now() - performance.now();
  let isKnown = false;
  let reading: ReturnType<typeof setInterval> | undefined;
  const read = async (run: Run): Promise<void> => {
    const before = performance.now();
    const rows = await run("select extract(epoch from clock_timestamp())::float8 as at", []);
    const took = performance.now() - before;
    if (isKnown && took > LATE_MS) return;
    isKnown = took <= LATE_MS;
    offset = Number((rows[0] as { at: unknown }).at) * 1000 - before - took / 2;
  };
  // The client is there before the time is taken: a busy pool may let us wait for one.
  const readAgain = () => calls.withSession(({ run }) => read(run));
  return {
    now: (): Instant => Math.floor(performance.now() + offset),
    read,
    async start() {
      for (let tries = 0; !isKnown && tries < TRIES; tries += 1) await readAgain();
      isKnown = true;
      reading = setInterval(() => void readAgain().catch(() => {}), READ_MS);
      reading.unref();
    },
    stop: () => clearInterval(reading),
  };
}
