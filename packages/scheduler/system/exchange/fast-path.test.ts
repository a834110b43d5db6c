import { expect, it } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import { driverOf, type NewJob, START, WAIT } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

/** The queues `a` and `idle`, on one connection that counts the calls of each function. */
async function setUp(limits: FlowLimits = {}) {
  const { admin, newPool, schema } = postgresFixture();
  const pool = newPool({ max: 1, idleTimeoutMillis: 0, options: "-c track_functions=pl" });
  const store = postgresStore(pool, { schema, now: () => START });
  const driver = await driverOf(store, { a: limits, idle: { concurrency: { perGroup: 1 } } });
  const read = async (): Promise<string[]> => {
    const text = "select funcname from pg_stat_user_functions where schemaname = $1";
    const { rows } = await admin.query(text, [schema]);
    return rows.map(({ funcname }) => funcname.replace(/_v\d+$/, ""));
  };
  return {
    ...driver,
    admin,
    schema,
    /** A connection reports its counts when it ends. */
    async calledFunctions(): Promise<string[]> {
      (await pool.connect()).release(true);
      await expect.poll(read, WAIT).toContain("claim");
      return read();
    },
  };
}

it("an idle poll only inspects its queues", async () => {
  const queue = await setUp();
  await queue.exchange(5);
  const called = await queue.calledFunctions();
  expect(called.filter((name) => /^(claim_|inspect_|pick_|hold_|ready_)/.test(name))).toEqual([]);
});

it.each([false, true])("plain Jobs take the fast path (reserved: %s)", async (mayReserve) => {
  const queue = await setUp();
  queue.request.mayReserve = mayReserve;
  await queue.enqueue(4, (i) => ({ work: "a", id: `j${i}` }));
  await queue.enqueue(1, () => ({ work: "a", group: "later", delaySeconds: 60 }));
  const { jobs } = await queue.exchange(3);
  expect(jobs.map(({ record }) => record.id)).toEqual(["j0", "j1", "j2"]);
  const called = await queue.calledFunctions();
  expect(called.filter((name) => /^(claim_|pick_)/.test(name))).toEqual(["claim_plain"]);
});

it.each<[string, FlowLimits, Partial<NewJob>]>([
  ["a limit", { concurrency: { global: 9 } }, {}],
  ["a group", {}, { group: "g" }],
  ["a priority", {}, { priority: -1 }],
  ["a debounce key", {}, { debounce: { key: "k", seconds: 0 } }],
])("%s makes a queue take all steps", async (_, limits, fields) => {
  const queue = await setUp(limits);
  await queue.enqueue(2, (i) => ({ work: "a", ...(i === 1 && fields) }));
  expect((await queue.exchange(5)).jobs).toHaveLength(2);
  expect(await queue.calledFunctions()).not.toContain("claim_plain");
});

it("the fast path skips a locked Job, and reports that it is due", async () => {
  const { admin, schema, enqueue, exchange } = await setUp();
  await enqueue(2, (i) => ({ work: "a", id: `j${i}` }));
  const other = await admin.connect();
  try {
    await other.query(`begin; select from ${schema}.jobs where id = 'j0' for update`);
    const { jobs, queues } = await exchange(5);
    expect(jobs.map(({ record }) => record.id)).toEqual(["j1"]);
    expect(queues[0]).toMatchObject({ state: "drained", nextAt: START });
  } finally {
    other.release(true);
  }
});

it("large inputs of plain Jobs end a response at the Job that crosses its bound", async () => {
  const { enqueue, exchange } = await setUp();
  await enqueue(5, () => ({ work: "a", input: "x".repeat(200_000) }));
  const { jobs, queues } = await exchange(5);
  expect(jobs).toHaveLength(3);
  expect(queues[0]?.state).toBe("backlog");
});
