import { describe, expect, it, onTestFinished } from "vitest";
import type { JobHandlers } from "../../src/index.ts";
import { grantsSql, migrate } from "../../src/postgres.ts";
import { driverOf, WAIT } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { startLink } from "../../test/support/link.ts";
import { started } from "../../test/support/started.ts";
import { startPgBouncer } from "../pgbouncer.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

type Fixture = ReturnType<typeof postgresFixture>;

/** The same database through a link that counts requests. */
async function linkTo(databaseUrl: string, roundTripMs = 0) {
  const url = new URL(databaseUrl);
  const link = await startLink(Number(url.port), { host: url.hostname, roundTripMs });
  onTestFinished(link.stop);
  url.host = `127.0.0.1:${link.port}`;
  return { connectionString: url.href, requests: link.requests };
}

const ROUTES: Readonly<Record<string, (fixture: Fixture) => Promise<string>>> = {
  "on a direct connection": async () => serverUrl,
  async "behind PgBouncer"() {
    const { url, stop } = await startPgBouncer(serverUrl);
    onTestFinished(stop);
    return url;
  },
  async "under a restricted role"({ admin, schema }) {
    const url = new URL(serverUrl);
    const role = `app_${schema}`;
    await admin.query(`create role ${role} login`);
    onTestFinished(
      async () => void (await admin.query(`drop owned by ${role}; drop role ${role}`)),
    );
    await admin.query(`revoke execute on all functions in schema ${schema} from public`);
    await admin.query(grantsSql({ schema, role }));
    url.username = role;
    return url.href;
  },
};

const LIMITS = [
  { concurrency: { global: 1 } },
  { concurrency: { perProcess: 1 } },
  { concurrency: { perGroup: 1 } },
  { concurrency: { global: 1 }, rateLimit: { starts: 100, perSeconds: 60 } },
  { ordered: true },
];

describe.each(Object.entries(ROUTES))("%s", (_, route) => {
  it.each([10, 100])("one request stores results and claims for %i limited queues", async (n) => {
    const fixture = postgresFixture();
    const { admin, newPool, schema } = fixture;
    await migrate(admin, { schema });
    const { connectionString, requests } = await linkTo(await route(fixture));
    const queues = Object.fromEntries(
      Array.from({ length: n }, (_, i) => [`q${i}`, LIMITS[i % LIMITS.length] ?? {}]),
    );
    // Another store enqueues, because its notifications are requests too.
    const { enqueue } = await driverOf(postgresStore(newPool(), { schema }), queues);
    await enqueue(4 * n, (i) => ({ work: `q${i % n}`, group: "g" }));
    const pool = newPool({ connectionString, idleTimeoutMillis: 0 });
    const { exchange } = await driverOf(postgresStore(pool, { schema }), queues);
    await exchange(2 * n);
    for (let round = 0; round < 3; round += 1) {
      const before = requests();
      const { stored, jobs } = await exchange(2 * n);
      expect(requests() - before).toBe(1);
      expect(stored).toEqual(Array(n).fill(true));
      expect(jobs.map(({ record }) => record.work).sort()).toEqual(Object.keys(queues).sort());
    }
  });
});

it.each([10, 100])("a Job costs one request beside %i blocked handlers", async (n) => {
  const { newPool, schema } = postgresFixture();
  const { connectionString, requests } = await linkTo(serverUrl);
  const { enqueue, producer } = await driverOf(postgresStore(newPool(), { schema }), {});
  let blockedStarts = 0;
  const requestsAtStart: number[] = [];
  const rateLimit = { starts: 1, perSeconds: 3_600 };
  const blocked = { rateLimit, handler: () => void blockedStarts++ };
  const work: JobHandlers = {
    ...Object.fromEntries(Array.from({ length: n }, (_, i) => [`blocked-${i}`, blocked])),
    plain: () => void requestsAtStart.push(requests()),
  };
  await enqueue(3 * n, (i) => ({ work: `blocked-${i % n}` }));
  await producer.pauseWork("plain");
  await enqueue(100, () => ({ work: "plain" }));
  const store = postgresStore(newPool({ connectionString }), { schema });
  const { scheduler } = await started(work, { store, concurrency: 1 });
  await scheduler.start({ concurrency: 1, prefetch: false });
  await expect.poll(() => blockedStarts, WAIT).toBe(n);
  await producer.resumeWork("plain");
  await expect.poll(() => requestsAtStart.length, WAIT).toBe(100);
  const costs = requestsAtStart.slice(1).map((count, i) => count - (requestsAtStart[i] as number));
  // Heartbeats and polls follow the time, so a slow machine adds them to some of the Jobs.
  expect(costs.sort((a, b) => a - b)[costs.length >> 1]).toBe(1);
  expect(blockedStarts).toBe(n);
});

it("100 limited handlers run all their Jobs once, 20 ms from the database", async () => {
  const { newPool, schema } = postgresFixture();
  const { connectionString, requests } = await linkTo(serverUrl, 20);
  const { enqueue } = await driverOf(postgresStore(newPool(), { schema }), {});
  await enqueue(1_000, (i) => ({ work: `q${i % 100}` }));
  let calls = 0;
  const limited = { concurrency: { global: 5 }, handler: () => void calls++ };
  const work = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`q${i}`, limited]));
  const store = postgresStore(newPool({ connectionString }), { schema });
  const { events } = await started(work, { store, concurrency: 100 });
  const count = (wanted: string) => events.filter(({ type }) => type === wanted).length;
  await expect.poll(() => count("job.succeeded"), WAIT).toBe(1_000);
  expect([calls, count("job.retried")]).toEqual([1_000, 0]);
  expect(requests()).toBeLessThan(1_000);
});

it("refills only the slots that it frees while another claim has the queue's lock", async () => {
  const { admin, newPool, schema } = postgresFixture();
  const store = postgresStore(newPool(), { schema });
  const { enqueue, exchange } = await driverOf(store, { a: { concurrency: { global: 5 } } });
  await enqueue(20, () => ({ work: "a" }));
  const first = (await exchange(2)).jobs.map(({ record }) => record);
  const other = await admin.connect();
  onTestFinished(() => other.release(true));
  await other.query("select pg_advisory_lock(hashtextextended($1, 0))", [`mesh:${schema}:a`]);
  expect((await exchange(5, first)).jobs).toHaveLength(2);
  // These results are already stored, so they free nothing.
  expect(await exchange(5, first)).toMatchObject({ jobs: [], queues: [{ state: "locked" }] });
});
