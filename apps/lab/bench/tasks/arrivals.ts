// Jobs that arrive one by one at random, and how long they waited.
import { createHash } from "node:crypto";
import type { Sample } from "../base/stopwatch.ts";
import type { Job } from "../libraries/library.ts";
import { jobAt, type Load } from "../libraries/load.ts";

export const TENANTS = 500;
/** The approximate size of an input as JSON: a few ids. WAL grows with it. */
export const INPUT_BYTES = 50;
const TEXT = "x".repeat(INPUT_BYTES - JSON.stringify({ index: 100, text: "" }).length);

export interface Traffic extends Omit<Load, "jobs"> {
  readonly handlers: number;
  /** The mean of exponentially distributed durations. */
  readonly handlerMs: number;
  readonly jobsPerSecond: number;
  readonly warmUpSeconds: number;
  readonly windowSeconds: number;
  readonly seed: number;
}

export interface Arrival {
  readonly job: Job;
  /** The time from the start of its phase. */
  readonly offsetMs: number;
  readonly durationMs: number;
}

/**
 * Returns the arrivals of both phases in order, with consecutive Job indexes. Sorted uniform times
 * are a Poisson process with a fixed count, so even a short window has the stated rate.
 */
export function planArrivals(traffic: Traffic): { warmUp: Arrival[]; window: Arrival[] } {
  const warmUp = planPhase(traffic, { seconds: traffic.warmUpSeconds, first: 0 });
  const window = planPhase(traffic, { seconds: traffic.windowSeconds, first: warmUp.length });
  return { warmUp, window };
}

/** With fewer waits, the p99 would depend on under ten Jobs. */
export const MIN_WAITS_FOR_P99 = 1000;

/** Returns the median and p99 by nearest rank. The p99 is omitted if the waits are too few. */
export function summarizeWaits(waitsMs: readonly number[]): Sample {
  if (waitsMs.length === 0) return {};
  const sorted = waitsMs.toSorted((a, b) => a - b);
  const percentile = (percent: number): number =>
    Number(sorted[Math.ceil((sorted.length * percent) / 100) - 1]?.toFixed(1));
  const hasP99 = sorted.length >= MIN_WAITS_FOR_P99;
  return { medianWaitMs: percentile(50), ...(hasP99 && { p99WaitMs: percentile(99) }) };
}

function planPhase(
  { seed, jobsPerSecond, handlers, handlerMs, groups }: Traffic,
  { seconds, first }: { seconds: number; first: number },
): Arrival[] {
  const random = (purpose: string, index: number): number =>
    createHash("sha256").update(`${seed} ${purpose} ${index}`).digest().readUInt32BE() / 2 ** 32;
  const length = Math.ceil(jobsPerSecond * seconds);
  const offsetsMs = Array.from({ length }, (_, i) => random("time", first + i) * seconds * 1000);
  return offsetsMs
    .toSorted((a, b) => a - b)
    .map((offsetMs, i) => {
      const index = first + i;
      const tenant = Math.floor(random("tenant", index) * TENANTS);
      // A tenant uses one handler, so its limit means the same whether or not a library counts it
      // per handler. The square makes some handlers busier than others.
      const { work } = jobAt(Math.floor((tenant / TENANTS) ** 2 * handlers), { handlers });
      const job = {
        work,
        input: { index, text: TEXT },
        ...(groups && { group: `tenant-${tenant}` }),
      };
      return { job, offsetMs, durationMs: -handlerMs * Math.log1p(-random("duration", index)) };
    });
}
