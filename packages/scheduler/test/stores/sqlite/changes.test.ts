import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { realTimers } from "../../../src/model/real-timers.ts";
import { pollNearWrites } from "../../../src/stores/sqlite/changes.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile, schedulerOn } from "../../support/sqlite.ts";
import { waitUntil } from "../../support/time.ts";

/** A file whose commits become visible `syncMs` after they are written. */
function pollFile({ watcher = "works", syncMs = 3 } = {}) {
  const state = { polls: 0, version: 0, seen: 0, onWrite: undefined as undefined | (() => void) };
  const stop = pollNearWrites({
    async poll() {
      const result = state.seen === state.version ? "same" : "changed";
      state.polls += 1;
      state.seen = state.version;
      return result;
    },
    watch(onWrite) {
      if (watcher === "absent") return undefined;
      state.onWrite = onWrite;
      return () => {
        state.onWrite = undefined;
      };
    },
    after(ms, run) {
      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    },
  });
  const commit = () => {
    if (watcher === "works") state.onWrite?.();
    setTimeout(() => (state.version += 1), syncMs);
  };
  return { state, stop, commit };
}

const pass = vi.advanceTimersByTimeAsync;

describe("polling a SQLite file", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it("an idle file is read once a second", async () => {
    const { state } = pollFile();
    await pass(1_000);
    state.polls = 0;
    await pass(60_000);
    expect(state.polls).toBe(60);
  });

  it.each([3, 40, 300])(
    "a commit that syncs for %i ms is seen by the next poll",
    async (syncMs) => {
      const { state, commit } = pollFile({ syncMs });
      for (let quietMs = 0; quietMs < 2_000; quietMs += 7) {
        await pass(quietMs);
        commit();
        await pass(syncMs + 50);
        expect(state.seen, `after ${quietMs} ms`).toBe(state.version);
      }
    },
  );

  it("a commit is seen soon after its sync, however recent the last one is", async () => {
    const { state, commit } = pollFile({ syncMs: 1 });
    for (let quietMs = 11; quietMs < 700; quietMs += 7) {
      await pass(quietMs);
      commit();
      await pass(2);
      expect(state.seen, `after ${quietMs} ms`).toBe(state.version);
    }
  });

  it.each(["another", "this"])(
    "a file that %s process keeps busy is read every 10 ms",
    async (by) => {
      const { state, commit } = pollFile({ syncMs: 0 });
      for (let ms = 0; ms < 1_000; ms += 1) {
        if (by === "this") state.onWrite?.();
        else commit();
        await pass(1);
      }
      expect(state.polls).toBeGreaterThan(90);
      expect(state.polls).toBeLessThanOrEqual(110);
    },
  );

  it("without a watcher, polls stay frequent", async () => {
    const { state } = pollFile({ watcher: "absent" });
    await pass(1_000);
    state.polls = 0;
    await pass(5_000);
    expect(state.polls).toBe(100);
  });

  it("a watcher that misses a commit delays only that one", async () => {
    const { state, commit } = pollFile({ watcher: "silent" });
    for (const [index, waitMs] of [1_003, 53, 53].entries()) {
      await pass(5_000);
      commit();
      await pass(waitMs);
      expect(state.seen).toBe(index + 1);
    }
  });

  it("a report that comes just after the poll is no miss", async () => {
    const { state } = pollFile();
    await pass(5_000);
    state.version += 1;
    await vi.advanceTimersToNextTimerAsync();
    state.onWrite?.();
    await pass(1_000);
    state.polls = 0;
    await pass(10_000);
    expect(state.polls).toBe(10);
  });

  it.each([0, 120, 5_000])("a stop after %i ms leaves no timer or watcher", async (ms) => {
    const { state, stop } = pollFile();
    await pass(ms);
    stop();
    expect([vi.getTimerCount(), state.onWrite]).toEqual([0, undefined]);
  });
});

it.runIf(process.platform === "linux")("a commit wakes a store that polls rarely", async () => {
  const file = newFile();
  const store = sqliteStore(file);
  await schedulerOn(store).enqueue("first");
  const timers = vi.spyOn(realTimers, "setTimeout");
  onTestFinished(() => timers.mockRestore());
  const hasTimer = (ms: number) => timers.mock.calls.some(([, delay]) => delay === ms);
  const topics: string[] = [];
  onTestFinished(store.onNews((topic) => void topics.push(topic)));
  await waitUntil(() => hasTimer(1_000));
  timers.mockClear();
  topics.length = 0;
  connectionTo(file).exec("update mesh_jobs set version = version + 1");
  await waitUntil(() => topics.includes("jobs"));
  expect(hasTimer(1)).toBe(true);
});
