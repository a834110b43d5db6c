import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { afterAll, expect, it } from "vitest";
import { createScheduler, isStoreError, type SchedulerEvent } from "../src/index.ts";
import type { Exchange } from "../src/stores/exchange.ts";
import { intercept } from "../test/support/intercept.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { gate } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { startProxy } from "./proxy.ts";

const address = new URL(process.env.MESH_TEST_POSTGRES_URL as string);
const schema = `unreachable_${process.pid}`;

afterAll(async () => {
  const client = new pg.Client({ connectionString: address.href });
  await client.connect();
  await client.query(`drop schema if exists ${schema} cascade`);
  await client.end();
});

it("a worker waits out a database outage, and repeats no finished attempt", async () => {
  const { url, cut, restore } = await startProxy();
  // Like most services, this has no listener for the pool's errors.
  const pool = new pg.Pool({ connectionString: url });
  const events: SchedulerEvent[] = [];
  const attempts: number[] = [];
  let finish = (): void => undefined;
  const store = postgresStore(pool, { schema });
  let failures = 0;
  const exchange: Exchange = (request) =>
    store.exchange(request).catch((error: unknown) => {
      failures += 1;
      throw error;
    });
  const scheduler = createScheduler({
    store: intercept(store, { exchange }),
    onEvent: (event) => void events.push(event),
    work: {
      slow: ({ attempt }: { attempt: number }) => {
        attempts.push(attempt);
        return new Promise<void>((done) => {
          finish = done;
        });
      },
      quick: () => undefined,
    },
  });
  const saw = (type: string) => events.filter((event) => event.type === type);
  await scheduler.start();
  await scheduler.enqueue({ work: "slow", id: "during" });
  await waitUntil(() => attempts.length === 1);

  cut();
  const refused = await scheduler.enqueue({ work: "quick" }).catch((error: unknown) => error);
  expect(isStoreError(refused)).toBe(true);
  expect(String(refused)).toMatch(
    /PostgreSQL cannot be reached: .*\nhelp: check that PostgreSQL runs/,
  );
  finish();
  await waitUntil(() => saw("store.unreachable").length > 0);
  // Retries must not repeat the event.
  await waitUntil(() => failures >= 3, "two retries");
  expect(saw("job.succeeded")).toEqual([]);

  await restore();
  await waitUntil(() => saw("job.succeeded").length === 1, "the result from the outage");
  await scheduler.enqueue({ work: "quick" });
  await waitUntil(() => saw("job.succeeded").length === 2, "new work");
  await waitUntil(() => saw("store.reachable").length > 0);
  expect(attempts).toEqual([1]);
  // One outage is one event, however many parts of the scheduler notice it.
  expect(saw("store.unreachable")).toHaveLength(1);
  expect(saw("store.reachable")).toHaveLength(1);
  await scheduler.stop({ drainSeconds: 0 });
  await pool.end();
});

it("a scheduler can be stopped during a database outage, and another takes over", async () => {
  const { url, cut } = await startProxy();
  const pool = new pg.Pool({ connectionString: url });
  const aborted: string[] = [];
  const entered = gate();
  const options = { leaseSeconds: 2, graceSeconds: 1 };
  const first = createScheduler({
    ...options,
    store: postgresStore(pool, { schema }),
    work: {
      leased: ({ signal }: { signal: AbortSignal }) =>
        new Promise<void>((done) => {
          entered.open();
          signal.addEventListener("abort", () => {
            aborted.push((signal.reason as Error).message);
            done();
          });
        }),
    },
  });
  await first.start();
  await first.enqueue({ work: "leased" });
  const direct = new pg.Pool({ connectionString: address.href });
  // The claim is visible in the table before its reply has passed the proxy.
  await entered.opened;
  cut();
  await waitUntil(() => aborted.length === 1, "the end of the lease");
  expect(aborted).toEqual(["its lease was lost"]);
  await first.stop({ drainSeconds: 0 });
  await pool.end();

  const attempts: number[] = [];
  const second = createScheduler({
    ...options,
    store: postgresStore(direct, { schema }),
    work: { leased: ({ attempt }: { attempt: number }) => attempts.push(attempt) },
  });
  await second.start();
  await waitUntil(() => attempts.length === 1);
  expect(attempts).toEqual([2]);
  await second.stop({ drainSeconds: 0 });
  await direct.end();
});

it("connections that stop responding are replaced", async () => {
  const { url, silence } = await startProxy();
  const pool = new pg.Pool({ connectionString: url });
  const direct = new pg.Pool({ connectionString: address.href });
  const attempts: number[] = [];
  const silenced = gate();
  const work = {
    async slow({ attempt }: { attempt: number }) {
      if (attempts.push(attempt) > 10) await silenced.opened;
      await sleep(100);
    },
  };
  const scheduler = createScheduler({ store: postgresStore(pool, { schema }), work });
  const other = createScheduler({ store: postgresStore(direct, { schema }) });
  await scheduler.start();
  const ids = Array.from({ length: 40 }, (_, i) => `silent-${i}`);
  await Promise.all(ids.map((id) => other.enqueue({ work: "slow", id })));
  await waitUntil(() => attempts.length > 10);
  silence();
  const statuses = () => Promise.all(ids.map(async (id) => (await other.job(id))?.status));
  expect(await statuses()).toContain("running");
  silenced.open();
  await expect
    .poll(statuses, { timeout: 60_000, interval: 250 })
    .toEqual(ids.map(() => "succeeded"));
  // No attempt was repeated, because the process kept its results.
  expect(attempts).toHaveLength(40);
  await scheduler.stop({ drainSeconds: 0 });
  await other.stop({ drainSeconds: 0 });
  await Promise.all([pool.end(), direct.end()]);
});
