import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { cached, clearCache } from "../../src/inspect/cache.ts";
import type { Runtime } from "../../src/runtime/context.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

/** Sends these queries each second for ten minutes. Returns how often each one ran. */
async function poll(durationsMs: readonly number[], isTogether = false): Promise<number[]> {
  const runtime = {} as Runtime;
  const runs = durationsMs.map(() => 0);
  const startedAt = performance.now();
  for (let second = 0; second < 600; second += 1) {
    vi.advanceTimersByTime(Math.max(0, startedAt + second * 1000 - performance.now()));
    const sent = [];
    for (const [i, ms] of durationsMs.entries()) {
      const result = cached(runtime, `${i}`, async () => {
        runs[i] = (runs[i] ?? 0) + 1;
        await Promise.resolve();
        vi.advanceTimersByTime(ms);
      });
      sent.push(isTogether ? result : await result);
    }
    await Promise.all(sent);
  }
  return runs;
}

it.each([
  [[40], false],
  [[40, 40, 40, 40], false],
  [[40, 40, 40, 40], true],
  [[5, 100, 20, 20, 20, 20], false],
])("queries of %j ms take at most 2% of the time (sent together: %s)", async (all, isTogether) => {
  const runs = await poll(all, isTogether);
  const share = all.reduce((sum, ms, i) => sum + ms * (runs[i] ?? 0), 0) / 600_000;
  expect(share).toBeLessThan(0.0205);
  expect(share).toBeGreaterThan(0.012);
});

it("a long query is charged in full when a short one overlaps its end", async () => {
  const runtime = {} as Runtime;
  let runs = 0;
  const long = () =>
    cached(runtime, "long", async () => {
      runs += 1;
      await Promise.resolve();
      vi.advanceTimersByTime(149);
      await cached(runtime, "short", async () => vi.advanceTimersByTime(1));
    });
  await long();
  vi.advanceTimersByTime(7_499);
  await long();
  expect(runs).toBe(1);
  vi.advanceTimersByTime(1);
  await long();
  expect(runs).toBe(2);
});

it("fast queries run each time", async () => {
  expect(await poll([4, 4, 4, 4])).toEqual([600, 600, 600, 600]);
});

it("a result is at most 10 seconds old, unless its query took over a second", async () => {
  expect(await poll([500])).toEqual([55]);
  expect(await poll([3000])).toEqual([19]);
  expect(Math.min(...(await poll([300, 300, 5])))).toBeGreaterThanOrEqual(55);
});

it("keeps no error, and nothing after a change", async () => {
  const runtime = {} as Runtime;
  const read = (value: string) =>
    cached(runtime, "key", async () => {
      vi.advanceTimersByTime(100);
      if (value === "error") throw new Error(value);
      return value;
    });
  await expect(read("error")).rejects.toThrow("error");
  expect([await read("first"), await read("second")]).toEqual(["first", "first"]);
  clearCache(runtime);
  expect(await read("third")).toBe("third");
});
