import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { systemClock } from "../../src/runtime/clock.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import { memoryStore } from "../../src/testing.ts";

it.each([
  ["SQLite", () => sqliteStore(":memory:")],
  ["the memory store", () => memoryStore(Date.now)],
])("on %s, waitFor needs no poll for a Job that ends in its process", async (_, newStore) => {
  const scheduler = createScheduler({ store: newStore(), work: { job: () => 1 } });
  onTestFinished(() => scheduler.stop());
  const { id } = await scheduler.enqueue({ work: "job" });
  // No poll becomes due while this clock stands still.
  const clock = vi.spyOn(systemClock, "elapsed").mockReturnValue(systemClock.elapsed());
  onTestFinished(() => clock.mockRestore());
  const waiting = scheduler.waitFor(id);
  await sleep(20);
  await scheduler.runDue();
  expect(await waiting).toMatchObject({ result: 1 });
});
