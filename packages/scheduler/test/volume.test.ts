// The parts of the store contracts that need thousands of Jobs, or many random cases.

import { expect, it } from "vitest";
import { applyRetention } from "../src/jobs/maintenance.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { enqueueManyVolumeContract } from "./contracts/enqueue-many.ts";
import { exchangeLaws } from "./contracts/exchange-laws.ts";
import type { StoreAt } from "./contracts/flow.ts";
import { flowLaws } from "./contracts/flow-laws.ts";
import { handlerVolumeContract } from "./contracts/handlers.ts";
import { manyFailuresContract } from "./contracts/history.ts";
import { jobListVolumeContract } from "./contracts/job-list.ts";
import { expectUnchangedSyncToWriteNothing } from "./contracts/keys-and-sync.ts";
import { manageVolumeContract } from "./contracts/manage.ts";
import { overviewVolumeContract } from "./contracts/overview.ts";
import { DAY, retentionWorld } from "./contracts/retention.ts";
import { manyHandlersContract } from "./contracts/virtual-clock.ts";
import { intercept } from "./support/intercept.ts";
import { sqliteStore } from "./support/internal-stores.ts";
import { sqlite } from "./support/stores.ts";
import { useVirtualTime } from "./support/virtual-time.ts";

useVirtualTime();

const sqliteAt: StoreAt = (now) => sqliteStore(":memory:", { now });

enqueueManyVolumeContract("SQLite", sqlite);
handlerVolumeContract("SQLite", sqlite);
manageVolumeContract("SQLite", sqlite);
overviewVolumeContract("SQLite", sqliteAt);
jobListVolumeContract("SQLite", sqliteAt);
manyFailuresContract("SQLite", sqliteAt);
manyHandlersContract("SQLite", sqliteAt);
flowLaws("SQLite", sqliteAt, 60);
exchangeLaws("SQLite", sqliteAt, 100);

it("10 000 unchanged schedules write nothing", () => expectUnchangedSyncToWriteNothing(10_000));

it("of four replicas that start with a shorter retention, only one continues to rewrite", async () => {
  const { store, clock, runtime, succeeded } = await retentionWorld(sqliteAt);
  const job = succeeded("job", 30 * 86_400);
  await store.insertJobs(Array.from({ length: 3_000 }, (_, i) => ({ ...job, id: `job-${i}` })));
  clock.now += 2 * DAY;
  let written = 0;
  const saveJobs: InternalStore["saveJobs"] = (writes) => {
    written += writes.filter(({ next }) => next !== undefined).length;
    return store.saveJobs(writes);
  };
  const replica = async () => {
    const own = {
      ...runtime,
      store: intercept(store, { saveJobs }),
      retention: { jobSeconds: 86_400 },
      ownDays: { succeeded: 1, failed: 1, cancelled: 1 },
    };
    while ((await applyRetention(own)) === clock.now);
  };
  await Promise.all([1, 2, 3, 4].map(replica));
  expect(await store.listJobs({ limit: 1 })).toEqual([]);
  expect(written).toBeLessThanOrEqual(3_000 + 3 * 500);
});
