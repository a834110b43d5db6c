// A primary that has lost its synchronous standby must have nothing acknowledged.

import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers, type SchedulerEvent } from "../src/index.ts";
import { migrate } from "../src/postgres.ts";
import type { Exec } from "../src/stores/database.ts";
import { lockError } from "../src/stores/postgres/errors.ts";
import { listenerOf } from "../src/stores/postgres/listener.ts";
import { connect, release } from "../src/stores/postgres/pool.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { claimJobs } from "../test/support/claims.ts";
import type { Replacements } from "../test/support/intercept.ts";
import { intercept } from "../test/support/intercept.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { gate } from "../test/support/started.ts";
import { waitUntil } from "../test/support/time.ts";
import { type ReplicatedCluster, startReplicatedCluster } from "./replicated-cluster.ts";

let cluster: ReplicatedCluster;
let admin: pg.Pool;
let serial = 0;

beforeAll(async () => {
  cluster = await startReplicatedCluster();
  admin = new pg.Pool({ connectionString: cluster.primaryUrl });
});

afterAll(async () => {
  await admin?.end();
  await cluster?.stop();
});

const WAITING = "from pg_stat_activity where wait_event = 'SyncRep'";
const waitingCommits = async () => (await admin.query(`select ${WAITING}`)).rows.length;

/** Runs a `do` block until it waits for the standby. The block ends before the next test starts. */
async function runUntilCommitWaits(body: string): Promise<void> {
  const block = admin.query(`do $$ begin ${body}; end $$`);
  onTestFinished(async () => {
    await cluster.startStandby();
    await block;
  });
  await waitUntil(async () => (await waitingCommits()) === 1, "the commit");
}

interface Ending {
  readonly config: pg.PoolConfig;
  readonly cancels?: boolean;
}

const CANCELLED: Ending = { config: { options: "-c client_min_messages=error" }, cancels: true };

/** What may end a wait for the standby. A `statement_timeout` puts every call into a block. */
const ENDINGS: Readonly<Record<string, Ending>> = {
  "the store's timeout": { config: { query_timeout: 2_000 } },
  statement_timeout: { config: { query_timeout: 2_000, statement_timeout: 1_000 } },
  "pg_cancel_backend, with warnings turned off": CANCELLED,
};

/** A new schema. Its schedulers stop once the standby is back. */
async function setUp({ config, cancels }: Ending) {
  const schema = `replication_${++serial}`;
  await migrate(admin, { schema });
  const events: SchedulerEvent[] = [];
  let canceller: NodeJS.Timeout | undefined;
  const restoreStandby = async (): Promise<void> => {
    clearInterval(canceller);
    await cluster.startStandby();
    await waitUntil(async () => (await waitingCommits()) === 0, "the standby to catch up");
  };
  return {
    schema,
    restoreStandby,
    count: (wanted: string) => events.filter(({ type }) => type === wanted).length,
    async open(
      work: JobHandlers = { mail() {} },
      faultsOf = (_: InternalStore): Replacements => ({}),
    ) {
      const pool = new pg.Pool({ connectionString: cluster.primaryUrl, ...config });
      const store = postgresStore(pool, { schema });
      const onEvent = (event: SchedulerEvent): void => void events.push(event);
      const scheduler = createScheduler({
        store: intercept(store, faultsOf(store)),
        work,
        onEvent,
        leaseSeconds: 300,
      });
      onTestFinished(async () => {
        await restoreStandby();
        await scheduler.stop();
        await pool.end();
      });
      await scheduler.counts();
      return { scheduler, store, pool };
    },
    async loseStandby() {
      await cluster.stopStandby();
      const cancel = () => admin.query(`select pg_cancel_backend(pid) ${WAITING}`);
      if (cancels) canceller = setInterval(cancel, 50);
    },
  };
}

type Opened = Awaited<ReturnType<Awaited<ReturnType<typeof setUp>>["open"]>>;
type Writes = Readonly<Record<string, (scheduler: Opened["scheduler"]) => Promise<unknown>>>;

const mail = { work: "mail" };
const scheduleOf = (name: string) => ({ name, schedule: "0 0 1 1 *", jobTemplate: mail });

/** The calls that find their own earlier write when they are repeated. */
const REPEATABLE: Writes = {
  "own id": (scheduler) => scheduler.enqueue({ ...mail, id: "own" }),
  "unique key": (scheduler) => scheduler.enqueue({ ...mail, unique: "one" }),
  after: (scheduler) => scheduler.enqueue({ ...mail, id: "dependent", after: ["first"] }),
  enqueueMany: (scheduler) => scheduler.enqueueMany(["a", "b"].map((id) => ({ ...mail, id }))),
  send: (scheduler) => scheduler.send("receiver", "approval", true, { idempotencyKey: "one" }),
};

const WRITES: Writes = {
  ...REPEATABLE,
  "generated id": (scheduler) => scheduler.enqueue(mail),
  cancel: (scheduler) => scheduler.cancel("unwanted"),
  apply: (scheduler) => scheduler.apply(scheduleOf("new")),
  suspend: (scheduler) => scheduler.suspend("paused"),
  remove: (scheduler) => scheduler.remove("removed"),
};

const each = (writes: Writes, outcome: string) =>
  Object.fromEntries(Object.keys(writes).map((name) => [name, outcome]));

const outcomeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => "resolved",
    (error) => error.code,
  );

/** Gives each call a scheduler of its own, and returns a function that makes all calls at once. */
async function prepare({ open }: Awaited<ReturnType<typeof setUp>>, writes: Writes) {
  const { scheduler } = await open();
  await scheduler.enqueueMany(["first", "receiver", "unwanted"].map((id) => ({ ...mail, id })));
  for (const name of ["paused", "removed"]) await scheduler.apply(scheduleOf(name));
  const calls: (() => Promise<readonly [string, unknown]>)[] = [];
  for (const [name, write] of Object.entries(writes)) {
    const own = await open();
    calls.push(async () => [name, await outcomeOf(write(own.scheduler))]);
  }
  return async () => Object.fromEntries(await Promise.all(calls.map((call) => call())));
}

describe.each(Object.entries(ENDINGS))("without the standby, and with %s", (_, ending) => {
  it("every write rejects", async () => {
    const fixture = await setUp(ending);
    const writeAll = await prepare(fixture, WRITES);
    await fixture.loseStandby();
    expect(await writeAll()).toEqual(each(WRITES, "unreachable"));
    // The store itself ends no wait, so nobody sees these Jobs.
    const { rows } = await admin.query(`select from ${fixture.schema}.jobs`);
    expect(rows).toHaveLength(ending.cancels ? 9 : 3);
  });

  it("a claim starts no handler", async () => {
    const { open, loseStandby } = await setUp(ending);
    let starts = 0;
    const work = { mail: () => void starts++ };
    const { scheduler, store } = await open(work);
    await scheduler.enqueue(mail);
    await scheduler.runDue();
    await scheduler.enqueue(mail);
    const { exchange } = store;
    let claim: Promise<unknown> | undefined;
    // Whatever `runDue` writes before its claim still reaches the standby.
    const losingStandby: typeof exchange = async (request) => {
      if (claim === undefined) await loseStandby();
      const result = exchange(request);
      claim ??= outcomeOf(result);
      return result;
    };
    const worker = createScheduler({
      store: intercept(store, { exchange: losingStandby }),
      work,
      onEvent() {},
    });
    onTestFinished(() => worker.stop());
    await outcomeOf(worker.runDue());
    expect([await claim, starts]).toEqual(["unreachable", 1]);
  });

  it("a heartbeat on the reserved connection renews no lease", async () => {
    const { open, loseStandby } = await setUp(ending);
    const { scheduler, store, pool } = await open();
    await scheduler.enqueue(mail);
    const request = { works: ["mail"], limit: 1, worker: "one", leaseMs: 60_000 };
    const jobs = await claimJobs(store, request);
    onTestFinished(store.onNews(() => undefined));
    await waitUntil(() => listenerOf(pool).isListening?.(`replication_${serial}_news`));
    expect(await store.keepJobs(jobs, 60_000)).toHaveLength(1);
    await loseStandby();
    const renewed = await store.keepJobs(jobs, 90_000).catch((error) => error.code);
    expect(renewed).toBe("unreachable");
  });

  it("a result is not announced", async () => {
    const { open, loseStandby, restoreStandby, count } = await setUp(ending);
    const [entered, lost] = [gate(), gate()];
    const { scheduler } = await open({
      mail() {
        entered.open();
        return lost.opened;
      },
    });
    onTestFinished(lost.open);
    const { id } = await scheduler.enqueue(mail);
    await scheduler.start({ concurrency: 1 });
    await entered.opened;
    await loseStandby();
    lost.open();
    await waitUntil(() => count("store.unreachable") > 0, "the failure of the result");
    expect(count("job.succeeded")).toBe(0);
    await restoreStandby();
    expect(await scheduler.waitFor(id)).toMatchObject({ status: "succeeded" });
  });

  it("a step returns only when the standby is back", async () => {
    const { open, loseStandby, restoreStandby } = await setUp(ending);
    const seen: string[] = [];
    const outcomes: unknown[] = [];
    const work: JobHandlers = {
      async mail({ step }) {
        await step("send", () => loseStandby().then(() => void seen.push("ran")));
        seen.push("returned");
      },
    };
    const { scheduler } = await open(work, ({ jobData }) => ({
      jobData: {
        // A shared write skips the Job while a heartbeat has locked it, which is no outcome.
        async tryWriteSteps(writes) {
          const result = jobData.tryWriteSteps(writes);
          const isSkipped = await result.then(
            ([isStored]) => !isStored,
            () => false,
          );
          if (!isSkipped) outcomes.push(await outcomeOf(result));
          return result;
        },
      },
    }));
    const { id } = await scheduler.enqueue(mail);
    await scheduler.start();
    await waitUntil(() => outcomes.length >= 2, "two tries");
    expect([new Set(outcomes), seen]).toEqual([new Set(["unreachable"]), ["ran"]]);
    await restoreStandby();
    expect(await scheduler.waitFor(id)).toMatchObject({ status: "succeeded" });
    expect(seen).toEqual(["ran", "returned"]);
  });
});

it("a repeated call that finds its unreplicated write resolves only with the standby", async () => {
  const fixture = await setUp(CANCELLED);
  const writeAll = await prepare(fixture, REPEATABLE);
  await fixture.loseStandby();
  expect(await writeAll()).toEqual(each(REPEATABLE, "unreachable"));
  expect(await writeAll()).toEqual(each(REPEATABLE, "unreachable"));
  await fixture.restoreStandby();
  expect(await writeAll()).toEqual(each(REPEATABLE, "resolved"));
  expect((await admin.query(`select from ${fixture.schema}.key_locks`)).rows).toEqual([]);
});

it("a lost standby does not use up the connections of the primary", async () => {
  const { open, loseStandby, restoreStandby } = await setUp({ config: { query_timeout: 1_000 } });
  const { scheduler } = await open();
  await loseStandby();
  const errors = [];
  for (let i = 0; i < 8; i += 1) errors.push(await scheduler.enqueue(mail).catch((error) => error));
  expect(errors.map(({ code }) => code)).toEqual(Array(8).fill("unreachable"));
  expect(errors.at(-1).reason).toMatch(/waits for a synchronous standby/);
  expect(await waitingCommits()).toBe(1);
  await restoreStandby();
  expect(await outcomeOf(scheduler.enqueue(mail))).toBe("resolved");
});

it("a call that commits after its cancellation was sent has an unknown outcome", async () => {
  const { open, schema } = await setUp({ config: { query_timeout: 5_000 } });
  const { scheduler } = await open();
  await admin.query(`create function ${schema}.slow() returns trigger language plpgsql as $$
      begin perform pg_sleep(60); exception when query_canceled then return null; end $$;
    create trigger slow after insert on ${schema}.jobs execute function ${schema}.slow()`);
  await expect(scheduler.enqueue(mail)).rejects.toMatchObject({
    code: "unreachable",
    reason: "the outcome of a call to PostgreSQL is unknown: it was cancelled while it committed",
  });
});

it.each([
  [
    "commits in a loop",
    "for i in 1..2 loop perform pg_sleep(1.5); insert into backfill values (i); commit; end loop",
  ],
  ["commits once", "perform pg_sleep(1.5); insert into backfill values (1)"],
])("an application's long statement that %s is no sign of a lost standby", async (_, body) => {
  const { open, loseStandby, schema } = await setUp({ config: { query_timeout: 2_000 } });
  const { scheduler, pool } = await open();
  await admin.query(`create table ${schema}.backfill (n int)`);
  // The pause keeps the commit in its wait, which a healthy standby ends within milliseconds.
  await loseStandby();
  await runUntilCommitWaits(body.replace("backfill", `${schema}.backfill`));
  release(pool, await connect(pool), true);
  expect(await outcomeOf(scheduler.job("absent"))).toBe("resolved");
});

it("a lock of a statement that commits in a loop is not part of an outage", async () => {
  const { loseStandby, schema } = await setUp({ config: {} });
  await loseStandby();
  await runUntilCommitWaits(
    `perform pg_sleep(4); commit; insert into ${schema}.key_locks values (1); commit`,
  );
  const exec: Exec = async (text, values) => (await admin.query(text, [...values])).rows;
  expect(await lockError(exec, { schema, retryMs: 8_000 }, undefined)).toMatchObject({
    code: "locked",
    reason: expect.stringContaining("on key_locks"),
  });
});
