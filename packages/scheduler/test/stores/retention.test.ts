import { expect, it } from "vitest";
import { applyRetention } from "../../src/jobs/maintenance.ts";
import {
  deleteExpiredContract,
  retentionContract,
  retentionWorld,
} from "../contracts/retention.ts";
import { intercept } from "../support/intercept.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const sqlite = (now: () => number) => sqliteStore(":memory:", { now });

retentionContract("sqlite", sqlite);
deleteExpiredContract("sqlite", sqlite);

it("a stream of short TTLs is deleted once a second, not Job by Job", async () => {
  const { store, clock, runtime, succeeded, ids } = await retentionWorld(sqlite);
  for (const id of ["first", "second"]) {
    clock.now += 1;
    await store.insertJobs([succeeded(id, 1, { ttlSecondsAfterFinished: 1 })]);
  }
  clock.now += 999;
  expect(await applyRetention(runtime)).toBe(clock.now + 1_000);
  expect(await ids()).toEqual(["second"]);
});

it.each([
  [500, 5_000],
  [9_000, 30_000],
])("a retention pass of %i ms is followed by a pause of %i ms", async (tookMs, pauseMs) => {
  const { store, clock, runtime, succeeded } = await retentionWorld(sqlite);
  await store.insertJobs([succeeded("job", 1, { ttlSecondsAfterFinished: 1 })]);
  const deleteExpired = async () => {
    clock.now += tookMs;
    return { isBusy: false, hasMore: false, undecided: [] };
  };
  const next = await applyRetention({ ...runtime, store: intercept(store, { deleteExpired }) });
  expect(next).toBe(clock.now + pauseMs);
});
