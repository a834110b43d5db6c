import { expect, it } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import { releaseOf } from "../../src/worker/reserved-jobs.ts";
import { declare, driverOf, type NewJob, START } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

const GROUPS = 60;

/** The queue `a`, whose Jobs are reserved. */
async function setUp(limits: FlowLimits) {
  const { admin, newPool, schema } = postgresFixture();
  const store = postgresStore(newPool(), { schema, now: () => START });
  const driver = await driverOf(store, { a: limits });
  driver.request.mayReserve = true;
  return {
    store,
    /** Adds one Job to every group for each input. */
    async add(inputs: readonly string[], fields: Partial<NewJob> = {}) {
      for (const input of inputs)
        await driver.enqueue(GROUPS, (i) => ({ work: "a", group: `g${i}`, input, ...fields }));
    },
    /** The inputs of the next claim, which ends the Jobs of the last unless they keep running. */
    async claim({ keepRunning = false, room = 10 * GROUPS } = {}) {
      const { jobs } = await driver.exchange(room, keepRunning ? [] : undefined);
      return jobs.map(({ record }) => JSON.parse(record.spec).input).sort();
    },
    async turns() {
      const { rows } = await admin.query(`select seq from ${schema}.turns`);
      return rows.map(({ seq }) => seq);
    },
  };
}

const ofAllGroups = (...inputs: string[]) => inputs.flatMap((input) => Array(GROUPS).fill(input));

it.each([
  ["perGroup: 1", { concurrency: { perGroup: 1 } }],
  ["ordered", { ordered: true }],
])("with %s a full group has no turn", async (_, limits) => {
  const { add, claim, turns } = await setUp(limits);
  await add(["first", "second"]);
  for (const inputs of [["first"], ["second"]]) {
    expect(await claim()).toEqual(ofAllGroups(...inputs));
    expect(await turns()).toEqual([]);
  }
});

it("new Jobs with a higher priority are the next of their group", async () => {
  const { add, claim } = await setUp({ concurrency: { perGroup: 1 } });
  await add(["first", "last"]);
  await claim();
  await add(["urgent", "also urgent"], { priority: 5 });
  for (const input of ["urgent", "also urgent", "last"])
    expect(await claim()).toEqual(ofAllGroups(input));
});

it("a reservation counts although its Job is older than the previous one", async () => {
  const { add, claim } = await setUp({ concurrency: { perGroup: 1 } });
  await add(["old"]);
  await add(["urgent"], { priority: 5 });
  expect(await claim()).toEqual(ofAllGroups("urgent"));
  expect(await claim()).toEqual(ofAllGroups("old"));
  await add(["new"]);
  expect(await claim({ keepRunning: true })).toEqual([]);
});

it("a group that was full gets further turns until it is full again", async () => {
  const { add, claim } = await setUp({ concurrency: { perGroup: 2 } });
  await add(["1", "2", "3", "4", "5"]);
  expect(await claim()).toEqual(ofAllGroups("1", "2"));
  expect(await claim({ room: GROUPS })).toEqual(ofAllGroups("3"));
  expect(await claim({ keepRunning: true })).toEqual(ofAllGroups("4"));
});

it("a raised limit wakes the groups, and counts their reservations", async () => {
  const { store, add, claim } = await setUp({ concurrency: { perGroup: 1 } });
  await add(["1", "2", "3", "4"]);
  await claim();
  await claim();
  await declare(store, { a: { concurrency: { perGroup: 2 } } });
  expect(await claim({ keepRunning: true })).toEqual(ofAllGroups("3"));
});

it("a released Job is the next of its group again", async () => {
  const { store, add, claim } = await setUp({ ordered: true });
  await add(["1", "2", "3"]);
  await claim();
  await claim();
  const reserved = (await store.listJobs({ limit: 3 * GROUPS })).filter((job) => job.reservedUntil);
  await store.saveJobs(reserved.map((record) => releaseOf({ record })));
  expect(await claim({ keepRunning: true })).toEqual(ofAllGroups("2"));
});
