import { describe, expect, it } from "vitest";
import { planArrivals, summarizeWaits, TENANTS } from "../../bench/tasks/arrivals.ts";

const TRAFFIC = {
  jobsPerSecond: 20,
  handlers: 20,
  handlerMs: 100,
  warmUpSeconds: 5,
  windowSeconds: 30,
  seed: 1,
};

describe("the arrivals of an ordinary day", () => {
  it("are determined by the seed", () => {
    expect(planArrivals(TRAFFIC)).toEqual(planArrivals(TRAFFIC));
    expect(planArrivals({ ...TRAFFIC, seed: 2 })).not.toEqual(planArrivals(TRAFFIC));
  });

  it("have the stated rate, handlers and mean duration", () => {
    const { window } = planArrivals(TRAFFIC);
    expect(window).toHaveLength(600);
    expect(new Set(window.map(({ job }) => job.work)).size).toBe(20);
    const meanMs = window.reduce((sum, { durationMs }) => sum + durationMs, 0) / window.length;
    expect(Math.abs(meanMs - 100)).toBeLessThan(10);
  });

  it("are numbered in order of time, and span the window", () => {
    const { warmUp, window } = planArrivals(TRAFFIC);
    const all = [...warmUp, ...window];
    expect(all.map(({ job }) => job.input.index)).toEqual([...all.keys()]);
    expect(window).toEqual(window.toSorted((a, b) => a.offsetMs - b.offsetMs));
    expect(window.at(-1)?.offsetMs).toBeCloseTo(30_000, -3);
  });

  it("give each tenant one handler", () => {
    const { window } = planArrivals({ ...TRAFFIC, groups: { count: TENANTS, limit: 1 } });
    const pairs = new Set(window.map(({ job }) => `${job.group} ${job.work}`));
    expect(pairs.size).toBe(new Set(window.map(({ job }) => job.group)).size);
  });
});

describe("the summary of waits", () => {
  it("has the median and p99 by nearest rank", () => {
    const waitsMs = Array.from({ length: 1000 }, (_, i) => 1000 - i);
    expect(summarizeWaits(waitsMs)).toEqual({ medianWaitMs: 500, p99WaitMs: 990 });
  });

  it("has no p99 from fewer than 1000 waits", () => {
    const waitsMs = Array.from({ length: 999 }, (_, i) => 999 - i);
    expect(summarizeWaits(waitsMs)).toEqual({ medianWaitMs: 500 });
  });

  it("is empty for an idle run", () => {
    expect(summarizeWaits([])).toEqual({});
  });
});
