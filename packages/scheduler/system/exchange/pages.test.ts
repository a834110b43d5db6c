import { describe, expect, it, onTestFinished } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import type { Cursor } from "../../src/stores/postgres/cursors.ts";
import {
  addBlockedGroups,
  BLOCKERS,
  declare,
  driverOf,
  HOUR_MS,
  type NewJob,
  START,
  WAIT,
} from "../../test/support/exchange.ts";
import { postgresFixture } from "../postgres-fixture.ts";

// Each test measures the pages per Job beside N of something, grows that to 10 N, and measures
// again. The clock stands still during a measurement, so no cursor is rewound by the time it takes.

const stepsOf = (n: number) => [
  { from: 0, to: n },
  { from: n, to: 10 * n },
];
/** The least of several samples counts, because other tests on the server can add pages to one. */
const SAMPLES = 3;
const MEASURED_JOBS = 20;
/** Few Jobs for each exchange, so that what an exchange wastes is not spread thin. */
const SLOTS = 2;

/** The queue `a`, in tables that were analyzed while empty and are never vacuumed. */
async function setUp(limits: FlowLimits, rewindCostMs = 0) {
  const { admin, newPool, schema } = postgresFixture();
  const pool = newPool({ max: 1, idleTimeoutMillis: 0 });
  const clock = { now: START };
  const store = postgresStore(pool, { schema, now: () => clock.now });
  // What a rewind costs depends on the machine, so the test decides it.
  const rewindCostsMs: Cursor["rewindCostsMs"] = [rewindCostMs, rewindCostMs];
  const driver = await driverOf(store, { a: limits }, (own) => ({
    ...(own as Cursor),
    rewindCostsMs,
    // This depends on the transactions of other tests on the server.
    needsRewind: false,
  }));
  const tables = await pool.query("select tablename from pg_tables where schemaname = $1", [
    schema,
  ]);
  for (const { tablename } of tables.rows) {
    await pool.query(`alter table ${schema}.${tablename} set (autovacuum_enabled = off)`);
    await pool.query(`vacuum analyze ${schema}.${tablename}`);
  }
  await admin.query(`create table ${schema}.marker ()`);
  const numberOf = async (text: string) => Number((await admin.query(text)).rows[0].value);

  /** A connection reports its counts when it ends, and that of the table it opened last is last. */
  async function pagesSoFar(): Promise<number> {
    const scans = () =>
      numberOf(`select pg_stat_get_numscans('${schema}.marker'::regclass) as value`);
    const before = await scans();
    const client = await pool.connect();
    await client.query(`select from ${schema}.marker`).finally(() => client.release(true));
    await expect.poll(scans, WAIT).toBeGreaterThan(before);
    return numberOf(`select sum(pg_stat_get_blocks_fetched(oid)) as value
      from pg_class where relnamespace = '${schema}'::regnamespace`);
  }

  /** An open write anywhere on the server holds back the cursor of turns. */
  async function awaitEarlierWrites(): Promise<void> {
    const next = await numberOf("select pg_snapshot_xmax(pg_current_snapshot())::text as value");
    const oldest = () => numberOf("select pg_snapshot_xmin(pg_current_snapshot())::text as value");
    await expect.poll(oldest, { ...WAIT, timeout: 200_000 }).toBeGreaterThanOrEqual(next);
  }

  return {
    ...driver,
    clock,
    analyze: () => pool.query(`analyze ${schema}.jobs, ${schema}.turns`),
    readyTurns: () => numberOf(`select count(*) as value from ${schema}.turns where ready_at = 0`),
    async holdSnapshot(): Promise<void> {
      const client = await admin.connect();
      onTestFinished(() => client.release(true));
      await client.query("begin isolation level repeatable read; select from pg_class limit 1");
    },
    async pagesOf(work: () => Promise<unknown>): Promise<number> {
      const before = await pagesSoFar();
      await work();
      return (await pagesSoFar()) - before;
    },
    /** Of all tables and indexes, once a rewind has placed the cursors. */
    async pagesPerJob(): Promise<number> {
      await driver.exchange(0);
      await awaitEarlierWrites();
      clock.now += 60_000;
      await driver.run(2 * SLOTS, SLOTS);
      let before = await pagesSoFar();
      let least = Infinity;
      for (let sample = 0; sample < SAMPLES; sample += 1) {
        await driver.run(MEASURED_JOBS, SLOTS);
        const after = await pagesSoFar();
        least = Math.min(least, after - before);
        before = after;
      }
      return least / MEASURED_JOBS;
    },
  };
}

/** An index can be a level deeper, and writes of other tests can keep a few dead turns in view. */
function expectFlat([small = 0, large = 0]: readonly number[]): void {
  expect(small).toBeGreaterThan(5);
  expect(large).toBeLessThan(1.5 * small + 20);
  expect(large).toBeLessThan(200);
}

type Kind = readonly [name: string, limits: FlowLimits, fields: (i: number) => Partial<NewJob>];

const inGroups = (i: number) => ({ group: `group-${i % 50}` });
const KINDS: readonly Kind[] = [
  ["plain Jobs", {}, () => ({})],
  ["priorities", {}, () => ({ priority: 1 })],
  ["a global limit that is reached", { concurrency: { global: SLOTS } }, () => ({})],
  ["a global limit that is not reached", { concurrency: { global: 1_000 } }, () => ({})],
  ["groups", {}, inGroups],
  ["a limit per group", { concurrency: { perGroup: 20 } }, inGroups],
  ["ordered groups", { ordered: true }, inGroups],
];

describe("the pages per Job do not grow with", () => {
  it.each(Object.entries(BLOCKERS))("%s", async (_, blocker) => {
    const queue = await setUp(blocker.limits);
    const pages: number[] = [];
    for (const step of stepsOf(150)) {
      await addBlockedGroups(queue, blocker, step);
      const count = SAMPLES * MEASURED_JOBS + 2 * SLOTS;
      await queue.enqueue(count, (i) => ({ work: "a", group: `open-${step.to}-${i}` }));
      pages.push(await queue.pagesPerJob());
    }
    expectFlat(pages);
  });

  it.each(KINDS)("the backlog, whatever the statistics say: %s", async (_, limits, fields) => {
    const queue = await setUp(limits);
    const pages: number[] = [];
    for (const { from, to } of stepsOf(1_000)) {
      await queue.enqueue(to - from, (i) => ({ work: "a", ...fields(i) }));
      pages.push(await queue.pagesPerJob());
    }
    expectFlat(pages);
    await queue.analyze();
    expectFlat([pages[0] as number, await queue.pagesPerJob()]);
  });

  it.each(KINDS.filter(([, { concurrency }]) => !concurrency))(
    "delayed Jobs: %s",
    async (_, limits, fields) => {
      const queue = await setUp(limits);
      await queue.enqueue(200, (i) => ({ work: "a", ...fields(i) }));
      const pages: number[] = [];
      for (const { from, to } of stepsOf(1_000)) {
        await queue.enqueue(to - from, (i) => ({
          work: "a",
          startAt: START + HOUR_MS,
          ...fields(i),
        }));
        pages.push(await queue.pagesPerJob());
      }
      expectFlat(pages);
    },
  );
});

describe("during the pass over new blocked groups", () => {
  const inTurn = (i: number) => ({ work: "a", group: `running-${i % 30}` });

  async function flooded(count: number) {
    const queue = await setUp({ ordered: true });
    const blocked = (i: number) => ({ work: "a", group: `blocked-${i}` });
    await queue.enqueue(count, (i) => ({ ...blocked(i), startAt: START + HOUR_MS }));
    await queue.enqueue(count, blocked);
    return queue;
  }

  it("fewer of them are read than Jobs start", async () => {
    const { enqueue, run, readyTurns: unread } = await flooded(5_000);
    await enqueue(600, inTurn);
    await run(100, 20);
    const before = await unread();
    await run(400, 20);
    expect(before - (await unread())).toBeGreaterThan(10);
    expect(before - (await unread())).toBeLessThan(200);
  });

  it.each(Object.entries(BLOCKERS))(
    "a group in their midst starts sooner than if all of them could: %s",
    async (_, { limits, block }) => {
      const queue = await setUp(limits);
      const groups = Array.from({ length: 2_400 }, (_, i) => `blocked-${i}`);
      await block(queue, groups);
      // Small claims make the queue forget the large ones of the setup.
      await queue.enqueue(20, (i) => ({ work: "a", group: `earlier-${i}` }));
      await queue.run(20, 1);
      const queueBehindStopping = [...groups.slice(0, 1_800), "midst", ...groups.slice(1_800)];
      await queue.enqueue(queueBehindStopping.length, (i) => ({
        work: "a",
        id: queueBehindStopping[i],
        group: queueBehindStopping[i],
      }));
      const ids: string[] = [];
      // New groups keep every slot busy.
      for (let claim = 0; claim < 45 && !ids.includes("midst"); claim += 1) {
        await queue.enqueue(20, (i) => ({ work: "a", group: `open-${claim}-${i}` }));
        ids.push(...(await queue.exchange(20)).jobs.map(({ record }) => record.id));
      }
      expect(ids).toContain("midst");
      expect(ids.filter((id) => id.startsWith("blocked"))).toEqual([]);
      // Only the pass from the front has visited blocked groups.
      expect(await queue.readyTurns()).toBeGreaterThan(1_600);
    },
  );

  it("the groups at its end fill all slots, also after a small claim", async () => {
    const queue = await flooded(3_000);
    await queue.enqueue(2_000, (i) => ({ work: "a", group: `open-${i}` }));
    await queue.run(20, 1);
    expect(await queue.run(1_000, 50)).toBeLessThan(25);
  });

  it("an idle queue soon finds the groups between two floods", async () => {
    const queue = await flooded(5_000);
    await queue.enqueue(30, inTurn);
    await queue.enqueue(400, (i) => ({ work: "a", group: `blocked-${i}` }));
    expect(await queue.run(1, 10)).toBeLessThanOrEqual(2);
  });

  it("the other groups take equal turns, and one in their midst is reached", async () => {
    const queue = await flooded(1_500);
    await queue.enqueue(1, () => ({ work: "a", group: "midst" }));
    await queue.enqueue(50, (i) => ({ work: "a", group: `blocked-${i}` }));
    await queue.enqueue(3_000, inTurn);
    const starts = new Map<string | undefined, number>();
    for (let left = 100; left > 0 && !starts.has("midst"); left -= 1) {
      for (const { record } of (await queue.exchange(10)).jobs) {
        const { group } = JSON.parse(record.spec);
        starts.set(group, (starts.get(group) ?? 0) + 1);
      }
    }
    expect(starts.delete("midst")).toBe(true);
    expect(starts.size).toBe(30);
    expect(Math.max(...starts.values()) - Math.min(...starts.values())).toBeLessThanOrEqual(3);
  });
});

describe("under an old snapshot, the pages per Job do not grow with dead rows", () => {
  const SLOW_REWIND_MS = 100;

  it.each(KINDS)("%s", async (_, limits, fields) => {
    const queue = await setUp(limits, SLOW_REWIND_MS);
    await queue.enqueue(10_200, (i) => ({ work: "a", ...fields(i) }));
    await queue.holdSnapshot();
    const pages: number[] = [];
    for (const { from, to } of stepsOf(1_000)) {
      // Without a global limit, a few exchanges leave the same dead rows.
      if (limits.concurrency?.global) await declare(queue.store, { a: {} });
      await queue.run(to - from, 1_000);
      await declare(queue.store, { a: limits });
      pages.push(await queue.pagesPerJob());
    }
    expectFlat(pages);
  });

  it.each([
    ["a limit per group", { concurrency: { perGroup: 1 } }],
    ["ordered groups", { ordered: true }],
  ])("%s, with prefetch", async (_, limits) => {
    const queue = await setUp(limits, SLOW_REWIND_MS);
    queue.request.mayReserve = true;
    await queue.enqueue(2_200, (i) => ({ work: "a", group: `group-${i % 10}` }));
    await queue.holdSnapshot();
    const pages: number[] = [];
    for (const { from, to } of stepsOf(200)) {
      await queue.run(to - from, 10);
      pages.push(await queue.pagesPerJob());
    }
    expectFlat(pages);
  });

  it.each(KINDS.slice(0, 3))("%s, when a rewind takes seconds", async (_, limits, fields) => {
    const queue = await setUp(limits, 5_000);
    await queue.enqueue(10_200, (i) => ({ work: "a", ...fields(i) }));
    await queue.holdSnapshot();
    const pages: number[] = [];
    for (const { from, to } of stepsOf(1_000)) {
      await declare(queue.store, { a: {} });
      await queue.run(to - from, 1_000);
      await declare(queue.store, { a: limits });
      // A rewind and two rescans move the cursor and its marks past the dead rows.
      for (const ms of [HOUR_MS, 11_000, 11_000]) {
        queue.clock.now += ms;
        await queue.run(SLOTS, SLOTS);
      }
      queue.clock.now += 11_000;
      pages.push((await queue.pagesOf(() => queue.run(3 * SLOTS, SLOTS))) / (3 * SLOTS));
    }
    expectFlat(pages);
  });

  it("of a served handler, in the search for unknown ones", async () => {
    const queue = await setUp({}, SLOW_REWIND_MS);
    await queue.enqueue(10_200, () => ({ work: "a" }));
    await queue.enqueue(2, (i) => ({ work: i === 0 ? "0" : "b" }));
    await queue.holdSnapshot();
    const search = () => queue.store.waitingWorks(["a", "c"]);
    const pages: number[] = [];
    for (const { from, to } of stepsOf(1_000)) {
      await queue.run(to - from, 1_000);
      pages.push(await queue.pagesOf(search));
    }
    expectFlat(pages);
    expect((await search()).map(({ work }) => work).sort()).toEqual(["0", "b"]);
  });

  it.each([0, 1])("of an exhausted priority above %i", async (priority) => {
    const queue = await setUp({}, SLOW_REWIND_MS);
    await queue.enqueue(200, () => ({ work: "a", priority }));
    await queue.holdSnapshot();
    const pages: number[] = [];
    for (const { from, to } of stepsOf(1_000)) {
      await queue.enqueue(to - from, () => ({ work: "a", priority: 5 }));
      await queue.run(to - from, 1_000);
      pages.push(await queue.pagesPerJob());
    }
    expectFlat(pages);
  });
});
