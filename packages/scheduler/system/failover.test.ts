// An outage is never the Job's fault. All Jobs here have the default `backoffLimit` of 0.

import type pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, type JobHandlers } from "../src/index.ts";
import { migrate } from "../src/postgres.ts";
import type { Database } from "../src/stores/database.ts";
import { connect, release } from "../src/stores/postgres/pool.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { gate } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { postgresFixture } from "./postgres-fixture.ts";
import { startProxy } from "./proxy.ts";

type Link = Awaited<ReturnType<typeof startProxy>>;

/** A worker behind a proxy, and a producer with a direct connection. */
async function setUp(work: JobHandlers, config: pg.PoolConfig = {}, leaseSeconds = 300) {
  const { schema, admin, newPool, newScheduler } = postgresFixture();
  await migrate(admin, { schema });
  const proxy = await startProxy();
  const pool = newPool({ connectionString: proxy.url, query_timeout: 1_000, ...config });
  const store = postgresStore(pool, { schema });
  const worker = createScheduler({ store, work, leaseSeconds, onEvent() {} });
  onTestFinished(async () => {
    // A silent transaction would keep the schema from being dropped.
    proxy.disconnect();
    await worker.stop({ drainSeconds: 0 });
  });
  const jobs = async () =>
    (await admin.query(`select status, last_error from ${schema}.job_view`)).rows;
  return {
    proxy,
    pool,
    worker,
    producer: newScheduler(newPool()).scheduler as ReturnType<typeof createScheduler>,
    /** The status of each Job once all have finished, or the error of a failed one. */
    async outcomes(): Promise<readonly string[]> {
      const unfinished = async () => (await jobs()).filter((job) => /ing$/.test(job.status));
      await expect.poll(unfinished, { timeout: 120_000, interval: 100 }).toEqual([]);
      return (await jobs()).map((job) => (job.status === "failed" ? job.last_error : job.status));
    },
  };
}

const succeeded = (count: number): string[] => Array(count).fill("succeeded");

const OUTAGES: Readonly<Record<string, (proxy: Link) => unknown>> = {
  "connections close": (proxy) => proxy.disconnect(),
  "connections go silent": (proxy) => proxy.silence(),
  async "new connections are silent too"(proxy) {
    proxy.silence();
    proxy.silenceNew();
    await waitUntil(() => proxy.unanswered() >= 6, "connection attempts");
    await proxy.restore();
  },
};

const CALLS: Readonly<Record<string, (context: HandlerContext) => Promise<unknown>>> = {
  step: ({ step }) => step("one", () => 1),
  children: ({ children }) => children("parts", [{ work: "part" }]),
  receive: ({ receive }) => receive("approval", { timeoutSeconds: 3_600 }),
  enqueue: ({ enqueue }) => enqueue({ work: "part" }),
  enqueueMany: ({ enqueueMany }) => enqueueMany([{ work: "part" }]),
};

describe.each(Object.entries(OUTAGES))("when %s", (_, outage) => {
  it.each([2, 10])("Jobs in the calls of their context go on, with %i clients", async (max) => {
    const begun = gate();
    let entered = 0;
    const handler = async (context: HandlerContext) => {
      entered += 1;
      await begun.opened;
      await CALLS[context.input as string]?.(context);
    };
    const { proxy, worker, producer, outcomes } = await setUp({ handler, part() {} }, { max });
    onTestFinished(begun.open);
    const inputs = Object.keys(CALLS).flatMap((call) => Array<string>(4).fill(call));
    const jobs = await producer.enqueueMany(inputs.map((input) => ({ work: "handler", input })));
    for (const { id } of jobs) await producer.send(id, "approval", true);
    await worker.start({ concurrency: 20 });
    await waitUntil(() => entered === 20, "all handlers");
    const ended = outage(proxy);
    begun.open();
    await ended;
    expect(await outcomes()).toEqual(succeeded(20 + 12));
  });
});

it.each([
  ["enqueue", ({ enqueue }, input) => enqueue({ work: "part", input })],
  ["enqueueMany", ({ enqueueMany }, input) => enqueueMany([{ work: "part", input }])],
  [
    "a debounced enqueue",
    ({ enqueue }, input) => enqueue({ work: "part", input, debounce: { key: "part", seconds: 3 } }),
  ],
  // Its transaction stays open on the server, and locks the parent.
  ["children", ({ children }, input) => children("parts", [{ work: "part", input }])],
] satisfies [string, (context: HandlerContext, input: string) => unknown][])(
  "%s creates its Job once if the response is lost",
  async (_, call) => {
    const work = { handler: (context: HandlerContext) => call(context, "marker"), part() {} };
    const { proxy, worker, producer, outcomes } = await setUp(work);
    await producer.enqueue({ work: "handler" });
    proxy.silenceAfter("marker");
    await worker.start();
    expect(await outcomes()).toEqual(succeeded(2));
  },
);

it("a step goes on although its first write stays open on the server", async () => {
  let runs = 0;
  const handler = ({ step }: HandlerContext) => step("one", () => `marker ${++runs}`);
  const { proxy, worker, producer, outcomes } = await setUp({ handler });
  await producer.enqueue({ work: "handler" });
  proxy.silenceAfter("marker");
  await worker.start();
  expect([await outcomes(), runs]).toEqual([succeeded(1), 1]);
});

it.each(["cut", "silenceNew"] as const)(
  "a Job whose lease ends during an outage runs again, and keeps its steps: %s",
  async (fault) => {
    const seen: string[] = [];
    const handler = async ({ step }: HandlerContext) => {
      await step("first", () => void seen.push("first"));
      await step("second", () => {
        if (seen.push("second") > 2) return;
        proxy.silence();
        proxy[fault]();
      });
    };
    // A lost lease drops the handler, which only its middleware sees.
    const noteEnd = ({ signal }: { signal: AbortSignal }, next: () => Promise<unknown>) =>
      next().catch(() => void seen.push(signal.reason.code));
    const work = { handler: { handler, middleware: [noteEnd] } };
    const { proxy, worker, producer, outcomes } = await setUp(work, {}, 4);
    await producer.enqueue({ work: "handler" });
    await worker.start();
    await waitUntil(() => seen.length === 3, "the end of the lease");
    await proxy.restore();
    expect(await outcomes()).toEqual(succeeded(1));
    expect(seen).toEqual(["first", "second", "leaseLost", "second"]);
  },
);

it("a step fails if its handler holds the last client", async () => {
  const handler = async ({ step }: HandlerContext) => {
    const client = await pool.connect();
    await step("one", () => 1).finally(() => client.release());
  };
  const { pool, worker, producer, outcomes } = await setUp({ handler }, { max: 2 });
  await producer.enqueue({ work: "handler" });
  await worker.start();
  expect(await outcomes()).toEqual([expect.stringMatching(/exhausted.*outside your own/s)]);
});

it("an enqueue fails if its handler holds the last client of a pool with a timeout", async () => {
  const handler = async ({ enqueue }: HandlerContext) => {
    const client = await pool.connect();
    await enqueue({ work: "part" }).finally(() => client.release());
  };
  const config = { max: 2, connectionTimeoutMillis: 500 };
  const { pool, worker, producer, outcomes } = await setUp({ handler }, config);
  await producer.enqueue({ work: "handler" });
  await worker.start();
  expect(await outcomes()).toEqual([expect.stringMatching(/exhausted/)]);
});

it.each(["before", "after"])(
  "silent attempts of the application stay open and are named: made %s the store",
  async (when) => {
    const proxy = await startProxy();
    const config = { connectionString: proxy.url, query_timeout: 200, max: 2 };
    const pool = postgresFixture().newPool(config);
    onTestFinished(proxy.cut);
    proxy.silenceNew();
    let failures = 0;
    const attempt = () => [1, 2].map(() => pool.connect().catch(() => failures++));
    if (when === "before") attempt();
    const { exec } = postgresStore(pool).database as Database;
    if (when === "after") attempt();
    // Only the first call of each round waits in the pool, and the others wait for it.
    for (let round = 0; round < 3; round++) {
      const errors = await Promise.all([1, 2, 3].map(() => exec("select", []).catch((e) => e)));
      for (const { code, help } of errors) {
        expect(help).toContain("connectionTimeoutMillis");
        if (when === "after") expect(code).toBe("unreachable");
      }
    }
    expect([failures, pool.totalCount]).toEqual([0, 2]);
  },
);

it("calls that compete for one idle client leave no silent attempt in the pool", async () => {
  const { pool, proxy } = await setUp({});
  const { exec } = postgresStore(pool).database as Database;
  await exec("select", []);
  proxy.silenceNew();
  await Promise.allSettled([1, 2, 3].map(() => exec("select pg_sleep(0.1)", [])));
  await waitUntil(() => pool.totalCount === pool.idleCount, "the end of the attempts");
});

it("a call that waits for the slot of a broken client leaves no silent attempt", async () => {
  const { pool, proxy } = await setUp({}, { max: 2 });
  const [first, second] = await Promise.all([connect(pool), connect(pool)]);
  onTestFinished(() => release(pool, second));
  const third = connect(pool);
  proxy.silenceNew();
  release(pool, first, true);
  await expect(third).rejects.toMatchObject({ code: "unreachable" });
  await waitUntil(() => pool.totalCount === 1, "the end of the attempt");
});
