import type { JobEvent } from "@mesh/jobs";
import { describe, expect, it, onTestFinished } from "vitest";
import { finishUpgradeSql } from "../../src/postgres.ts";
import { postgresFixture } from "../postgres-fixture.ts";
import { buildReleases } from "./releases.ts";

const releases = await buildReleases();
type Name = "previous" | "current";

/** Opens stores of either release on a schema that e67ec33 created, with one virtual clock. */
async function sharedSchema() {
  const { newPool, schema, admin } = postgresFixture();
  const clock = { now: Date.parse("2026-03-02T09:00Z") };
  async function open(name: Name) {
    const { postgresStore, createScheduler, sendEvents, runtimeOf, readJob } = releases[name];
    const store = postgresStore(newPool(), { schema, now: () => clock.now });
    const scheduler = createScheduler({ store });
    onTestFinished(() => scheduler.stop());
    await scheduler.schedules();
    return {
      store,
      scheduler,
      enqueue: (id: string) => scheduler.enqueue({ id, work: "task", backoffLimit: 1 }),
      claim: () => store.claimJobs({ works: ["task"], worker: name, limit: 9, leaseMs: 1_000 }),
      place: () =>
        store.placeJobs({ works: ["task"], limit: 9 }, (jobs) =>
          jobs.map((job) => ({ job, worker: "node" })),
        ),
      async report(id: string, status: "running" | "stopped" | "failed", exitCode?: number) {
        const event = {
          type: "taskReported",
          taskId: `${id}-1`,
          at: clock.now,
          status,
          exitCode,
        } as JobEvent;
        const records = await store.loadJobs([{ namespace: "default", id }]);
        await sendEvents(
          runtimeOf({ store, onEvent: () => undefined }),
          records.map((record) => ({ record, state: readJob(record), event })),
        );
      },
    };
  }
  await open("previous");
  return { open, clock, schema, admin };
}

const idsOf = (jobs: readonly { id: string }[]) => jobs.map(({ id }) => id).sort();

describe.each<[Name, Name]>([
  ["previous", "current"],
  ["current", "previous"],
])("written by the %s release, continued by the %s one", (first, second) => {
  it("remote assignments and stop requests read the same in both", async () => {
    const { open, clock } = await sharedSchema();
    const writer = await open(first);
    await Promise.all(["a", "b"].map(writer.enqueue));
    await writer.place();
    await writer.scheduler.cancel("a");
    const reader = await open(second);
    async function expectAssigned(ids: string[], toStop: string[]) {
      for (const { store } of [writer, reader]) {
        expect(idsOf(await store.placedJobs(["node"]))).toEqual(ids);
        expect(idsOf(await store.placedJobs(["node"], { isToStop: true }))).toEqual(toStop);
        expect(await store.placedWorks(["node"])).toEqual([
          { worker: "node", work: "task", count: ids.length },
        ]);
        expect(await store.lapsedJobs(["task"], 9)).toEqual([]);
      }
      expect(await reader.store.listJobs({ limit: 9 })).toEqual(
        await writer.store.listJobs({ limit: 9 }),
      );
    }
    await expectAssigned(["a", "b"], ["a"]);

    await Promise.all(["c", "d", "e"].map(reader.enqueue));
    await writer.place();
    clock.now += 86_400_000;
    expect([...(await reader.place()), ...(await reader.claim())]).toEqual([]);
    await reader.report("c", "running");
    await writer.scheduler.cancel("c");
    await reader.scheduler.cancel("b");
    await expectAssigned(["a", "b", "c", "d", "e"], ["a", "b", "c"]);

    await reader.report("a", "stopped", 143);
    await writer.report("b", "stopped", 143);
    await reader.report("d", "stopped", 0);
    await reader.report("e", "failed", 1);
    await expectAssigned(["c"], ["c"]);
    expect(idsOf(await writer.place())).toEqual(["e"]);
    await expectAssigned(["c", "e"], ["c"]);
  });

  it("a lease holds while it is renewed, also after a cancellation, and then expires", async () => {
    const { open, clock } = await sharedSchema();
    const holder = await open(first);
    await Promise.all(["a", "b"].map(holder.enqueue));
    await holder.claim();
    const other = await open(second);
    await other.scheduler.cancel("b");
    const leased = await holder.store.listJobs({ only: "active", limit: 9 });
    expect(idsOf(await holder.store.keepJobs(leased, 5_000))).toEqual(["a", "b"]);
    clock.now += 4_999;
    expect(await other.claim()).toEqual([]);
    expect(await other.store.lapsedJobs(["task"], 9)).toEqual([]);
    clock.now += 1;
    expect(idsOf(await other.store.lapsedJobs(["task"], 9))).toEqual(["a", "b"]);
  });
});

it("e67ec33 claims no prefetched Job until its reservation expires", async () => {
  const { open, clock, admin, schema } = await sharedSchema();
  const [old, current] = [await open("previous"), await open("current")];
  await current.enqueue("a");
  await admin.query(`update ${schema}.jobs set reserved_until = $1`, [clock.now + 1]);
  expect([...(await old.claim()), ...(await old.place())]).toEqual([]);
  clock.now += 1;
  expect(idsOf(await old.claim())).toEqual(["a"]);
  expect(await current.claim()).toEqual([]);
});

it("finishing the upgrade keeps leases and assignments, and locks out e67ec33", async () => {
  const { open, admin, schema } = await sharedSchema();
  const [old, current] = [await open("previous"), await open("current")];
  for (const [i, take] of [old.claim, old.place, current.claim, current.place].entries()) {
    await old.enqueue(`active-${i}`);
    expect(await take()).toHaveLength(1);
  }
  await old.enqueue("waiting");
  const before = await old.store.listJobs({ limit: 9 });
  await admin.query(finishUpgradeSql({ schema }).repeat(2));
  expect(await current.store.listJobs({ limit: 9 })).toEqual(before);
  await expect(old.claim()).rejects.toThrow(/only_waiting_jobs_are_due/);
  await expect(open("previous")).rejects.toMatchObject({ code: "newer" });
  expect(idsOf(await current.claim())).toEqual(["waiting"]);
});
