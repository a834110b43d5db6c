import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type FlowLimits, type JobContext } from "../../src/index.ts";
import type { Exchange } from "../../src/stores/exchange.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs, reserveJobs } from "../../test/support/claims.ts";
import { intercept } from "../../test/support/intercept.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { postgresFixture } from "../postgres-fixture.ts";

const WAIT = { timeout: 120_000, interval: 20 };
const RETRIED = { backoffLimit: 1, backoff: { kind: "Constant", delaySeconds: 0 } } as const;

interface Input {
  readonly n: number;
  readonly group?: string;
  readonly failsOnce?: boolean;
}

/** Workers with one handler, `task`, whose attempts take 3 ms and are observed from inside. */
function setUp() {
  const { schema, admin, newPool } = postgresFixture();
  const seen = { reserved: 0, starts: [] as Input[], atOnce: [] as number[], mostInGroup: 0 };
  const running = new Set<Input>();
  async function handler({ input, attempt }: JobContext<Input>) {
    running.add(input);
    seen.starts.push(input);
    seen.atOnce.push(running.size);
    const inGroup = [...running].filter(({ group }) => group === input.group).length;
    seen.mostInGroup = Math.max(seen.mostInGroup, inGroup);
    await sleep(3);
    running.delete(input);
    if (input.failsOnce && attempt === 1) throw new Error("try again");
  }
  const newStore = (around = (exchange: Exchange): Exchange => exchange): InternalStore => {
    const store = postgresStore(newPool(), { schema });
    const exchange = around(async (request) => {
      const result = await store.exchange(request);
      seen.reserved += result.jobs.filter(({ record }) => record.worker === undefined).length;
      return result;
    });
    return intercept(store, { exchange });
  };
  const open = (options: Partial<Parameters<typeof createScheduler>[0]> = {}) => {
    const scheduler = createScheduler({
      onEvent() {},
      ...options,
      store: options.store ?? newStore(),
    });
    onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
    return scheduler;
  };
  const client = open({ store: postgresStore(newPool(), { schema }) });
  const count = async (condition: string): Promise<number> =>
    (await admin.query(`select count(*)::int from ${schema}.jobs where ${condition}`)).rows[0]
      .count;
  return {
    admin,
    schema,
    seen,
    client,
    count,
    newStore,
    open,
    handler,
    async start(limits: FlowLimits, concurrency: number, store = newStore()) {
      const worker = open({ store, work: { task: { ...limits, handler } } });
      await worker.start({ concurrency });
      return worker;
    },
    enqueue: (length: number, fields: (n: number) => Partial<Input> = () => ({})) =>
      client.enqueueMany(
        Array.from({ length }, (_, n) => ({ n, ...fields(n) })).map((input) => ({
          work: "task",
          input,
          group: input.group,
          ...RETRIED,
        })),
      ),
    finished: () => expect.poll(() => count("status <> 'succeeded'"), WAIT).toBe(0),
    started: (total: number) => expect.poll(() => seen.starts.length, WAIT).toBeGreaterThan(total),
  };
}

it.each([
  ["global", { concurrency: { global: 4 } }, 4],
  ["perProcess", { concurrency: { perProcess: 2 } }, 6],
])("successors never exceed a %s limit", async (_, limits, most) => {
  const { seen, start, enqueue, finished, newStore } = setUp();
  let sent = 0;
  // Uneven delays let exchanges overtake each other, and slots wait for their successors.
  const uneven = (): InternalStore =>
    newStore(
      (exchange) => (request) => sleep(++sent % 3 === 0 ? 8 : 0).then(() => exchange(request)),
    );
  await enqueue(1_500, (n) => ({ failsOnce: n % 50 === 0 }));
  await Promise.all([1, 2, 3].map(() => start(limits, 3, uneven())));
  await finished();
  expect(seen.reserved).toBeGreaterThan(0);
  expect(Math.max(...seen.atOnce)).toBeLessThanOrEqual(most);
  expect(seen.starts).toHaveLength(1_530);
});

it("successors keep the order of a queue with one slot", async () => {
  const { seen, start, enqueue, finished } = setUp();
  await enqueue(400);
  await start({ concurrency: { global: 1 } }, 5);
  await finished();
  expect(seen.reserved).toBeGreaterThan(0);
  expect(seen.starts.map(({ n }) => n)).toEqual(Array.from({ length: 400 }, (_, n) => n));
});

it("a successor is counted although the exchange that passes on its slot stores nothing", async () => {
  const { seen, start, enqueue, finished, newStore } = setUp();
  let refused = 0;
  // This is what the store does when a result's row is locked.
  const refusing = newStore((exchange) => async (request) => {
    if (!request.handovers?.length) return exchange(request);
    refused += 1;
    const result = await exchange({ ...request, writes: [], handovers: [], started: [] });
    return { ...result, stored: request.writes.map(() => false) };
  });
  const limits = { concurrency: { global: 2 } };
  await enqueue(600);
  await start(limits, 10, refusing);
  await finished();
  expect(refused).toBeGreaterThan(0);
  expect([Math.max(...seen.atOnce), seen.starts.length]).toEqual([2, 600]);
});

it("a lowered limit and a pause end the successors", async () => {
  const { seen, client, count, start, enqueue, started } = setUp();
  await enqueue(10_000);
  await start({ concurrency: { global: 6 } }, 10);
  await expect.poll(() => seen.reserved, WAIT).toBeGreaterThan(0);
  await start({ concurrency: { global: 2 } }, 10);
  await started(seen.starts.length + 400);
  expect(Math.max(...seen.atOnce.slice(-100))).toBe(2);
  await client.pauseWork("task");
  await expect.poll(() => count("status = 'running' or reserved_until is not null"), WAIT).toBe(0);
  expect(await count("status = 'pending'")).toBeGreaterThan(5_000);
});

it("a queue whose successors fill every slot still lets another handler have a turn", async () => {
  const { seen, client, count, enqueue, open, handler } = setUp();
  await enqueue(10_000);
  const work = { task: { concurrency: { global: 3 }, handler }, other() {} };
  await open({ work }).start({ concurrency: 3 });
  await expect.poll(() => seen.reserved, WAIT).toBeGreaterThan(0);
  await client.waitFor((await client.enqueue({ work: "other" })).id);
  expect(await count("status = 'pending'")).toBeGreaterThan(5_000);
});

it.each([
  ["perGroup: 1", { concurrency: { perGroup: 1 } }],
  ["ordered", { ordered: true }],
])("with %s a prefetched Job holds its group's slot", async (name, limits) => {
  const { seen, start, enqueue, finished } = setUp();
  await enqueue(1_500, (n) => ({ group: `g${n % 30}`, failsOnce: n % 47 === 0 }));
  await Promise.all([start(limits, 3), start(limits, 3)]);
  await finished();
  expect(seen.reserved).toBeGreaterThan(0);
  expect([seen.mostInGroup, seen.starts.length]).toEqual([1, 1_532]);
  if (name !== "ordered") return;
  const inGroups = [...seen.starts].sort((a, b) => (a.n % 30) - (b.n % 30));
  expect(inGroups).toEqual([...inGroups].sort((a, b) => (a.n % 30) - (b.n % 30) || a.n - b.n));
});

it("a dead worker's reservation frees its group, and costs no attempt", async () => {
  const { admin, schema, seen, client, count, enqueue, finished, newStore, open, handler } =
    setUp();
  const store = newStore();
  const work = { task: { ordered: true, handler } };
  await open({ store, work }).runDue();
  const [first] = await enqueue(2, () => ({ group: "g" }));
  const request = { works: ["task"], worker: "dead", limit: 5, leaseMs: 600_000 };
  expect(await reserveJobs(store, request)).toHaveLength(1);
  expect(await claimJobs(store, request)).toEqual([]);
  await admin.query(`update ${schema}.jobs
    set reserved_until = reserved_until - 601000, lease_expires_at = lease_expires_at - 601000
    where reserved_until is not null`);
  await open({ work }).start();
  await finished();
  expect(seen.starts.map(({ n }) => n)).toEqual([0, 1]);
  expect(await client.job(first?.id as string)).toMatchObject({ attempts: 1 });
  expect(await count("was_abandoned")).toBe(1);
});

it("a prefetched retry starts although the exchange that carries its start stores nothing", async () => {
  const { seen, enqueue, finished, newStore, open, handler } = setUp();
  let refused = 0;
  const store = newStore((exchange) => async (request) => {
    if (!request.writes.some(({ next }) => next?.status === "running")) return exchange(request);
    refused += 1;
    const result = await exchange({ ...request, writes: [] });
    return { ...result, stored: request.writes.map(() => false) };
  });
  await enqueue(200, () => ({ failsOnce: true }));
  await open({ store, work: { task: handler }, leaseSeconds: 3_600 }).start({ concurrency: 4 });
  await finished();
  expect(refused).toBeGreaterThan(0);
  expect(seen.starts).toHaveLength(400);
});
