import { expect, it } from "vitest";
import { clockContract } from "../contracts/clock.ts";
import { memoryStore, sqliteStore } from "../support/internal-stores.ts";
import { schedulerOn } from "../support/sqlite.ts";

const START = Date.parse("2026-10-23T12:00Z");

clockContract("SQLite", async () => {
  let now = START;
  const store = sqliteStore(":memory:", { now: () => now });
  return {
    store,
    async step(seconds) {
      now += seconds * 1000;
    },
  };
});

it("the memory store counts a backoff again after the clock was set back", async () => {
  let now = START - 7_200_000;
  const store = memoryStore(() => now);
  const { scheduler } = schedulerOn(store, () => Promise.reject(new Error("not yet")));
  const backoff = { kind: "Constant", delaySeconds: 60 } as const;
  await scheduler.enqueue({ work: "a", id: "one", backoffLimit: 1, backoff });
  now = START;
  await scheduler.runDue();
  now -= 3_600_000;
  await store.wakeAhead();
  expect(await store.queuedWorks()).toEqual([{ work: "a", since: now + 60_000 }]);
});

it("a reading from before the store was open is no step of its clock", async () => {
  let now = START + 60_000;
  const store = sqliteStore(":memory:", { now: () => now });
  const { scheduler, warnings } = schedulerOn(store);
  store.now();
  now = START;
  await scheduler.runDue();
  expect(warnings).toEqual([]);
});
