import { expect, it } from "vitest";
import { clockContract } from "../contracts/clock.ts";
import { sqliteStore } from "../support/internal-stores.ts";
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

it("a reading from before the store was open is no step of its clock", async () => {
  let now = START + 60_000;
  const store = sqliteStore(":memory:", { now: () => now });
  const { scheduler, warnings } = schedulerOn(store);
  store.now();
  now = START;
  await scheduler.runDue();
  expect(warnings).toEqual([]);
});
