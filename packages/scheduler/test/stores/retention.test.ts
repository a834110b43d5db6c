import { expect, it } from "vitest";
import { applyRetention } from "../../src/jobs/maintenance.ts";
import { sqliteStore } from "../../src/sqlite.ts";
import type { Store } from "../../src/stores/store.ts";
import { memoryStore } from "../../src/testing.ts";
import {
  DAY,
  deleteExpiredContract,
  retentionContract,
  retentionWorld,
} from "../contracts/retention.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const sqlite = (now: () => number) => sqliteStore(":memory:", { now });

retentionContract("memory", memoryStore);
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
  const next = await applyRetention({ ...runtime, store: { ...store, deleteExpired } });
  expect(next).toBe(clock.now + pauseMs);
});

it("of four replicas that start with a shorter retention, one goes on rewriting", async () => {
  const { store, clock, runtime, succeeded } = await retentionWorld(sqlite);
  const job = succeeded("job", 30 * 86_400);
  await store.insertJobs(Array.from({ length: 3_000 }, (_, i) => ({ ...job, id: `job-${i}` })));
  clock.now += 2 * DAY;
  let written = 0;
  const saveJobs: Store["saveJobs"] = (writes) => {
    written += writes.filter(({ next }) => next !== undefined).length;
    return store.saveJobs(writes);
  };
  const replica = async () => {
    const own = { ...runtime, store: { ...store, saveJobs }, retention: { jobSeconds: 86_400 } };
    while ((await applyRetention(own)) === clock.now);
  };
  await Promise.all([1, 2, 3, 4].map(replica));
  expect(await store.listJobs({ limit: 1 })).toEqual([]);
  expect(written).toBeLessThanOrEqual(3_000 + 3 * 500);
});
