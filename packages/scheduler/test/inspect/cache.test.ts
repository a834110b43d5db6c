import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { cached, clearCache } from "../../src/inspect/cache.ts";
import type { Runtime } from "../../src/runtime/context.ts";

let now = 0;
beforeEach(() => void vi.spyOn(performance, "now").mockImplementation(() => now));
afterEach(() => void vi.restoreAllMocks());

/** Sends these queries each second for ten minutes. Returns how often each one ran. */
async function poll(durationsMs: readonly number[], isTogether = false): Promise<number[]> {
  const runtime = {} as Runtime;
  const runs = durationsMs.map(() => 0);
  for (let second = 0; second < 600; second += 1) {
    now = Math.max(now, second * 1000);
    const sent = [];
    for (const [i, ms] of durationsMs.entries()) {
      const result = cached(runtime, `${i}`, async () => {
        runs[i] = (runs[i] ?? 0) + 1;
        await Promise.resolve();
        now += ms;
      });
      sent.push(isTogether ? result : await result);
    }
    await Promise.all(sent);
  }
  now = 0;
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
      now += 100;
      if (value === "error") throw new Error(value);
      return value;
    });
  await expect(read("error")).rejects.toThrow("error");
  expect([await read("first"), await read("second")]).toEqual(["first", "first"]);
  clearCache(runtime);
  expect(await read("third")).toBe("third");
});
