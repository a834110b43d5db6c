import { describe, expect, it, onTestFinished } from "vitest";
import { firstSuccess } from "../../src/jobs/writes.ts";
import { postgresStore } from "../../src/postgres.ts";
import type { QueueStore } from "../../src/stores/exchange.ts";
import type { Cursor } from "../../src/stores/postgres/cursors.ts";
import { releaseOf } from "../../src/worker/held-jobs.ts";
import { driverOf, type NewJob, START } from "../../test/support/exchange.ts";
import { postgresFixture } from "../postgres-fixture.ts";

/** As with millions of dead rows under an old snapshot: no rewind is due for minutes. */
const rewindCostsMs = [5_000, 5_000];

interface Options {
  /** The fields of the Jobs that keep the cursor moving. */
  readonly other?: Partial<NewJob>;
  /** Otherwise the transactions of other tests could cause a rewind, which finds every Job. */
  readonly mayRewind?: boolean;
  /** Other transactions on the server in each second. */
  readonly traffic?: number;
}

async function setUp({ other, mayRewind = false, traffic = 0 }: Options) {
  const { admin, newPool, schema } = postgresFixture();
  const clock = { now: START };
  const store = postgresStore(newPool(), { schema, now: () => clock.now });
  const driver = await driverOf(store, { a: {} }, (own) => {
    const cursor = own as Cursor;
    return { ...cursor, rewindCostsMs, needsRewind: mayRewind && cursor.needsRewind };
  });
  const transaction = await admin.connect();
  onTestFinished(() => transaction.release(true));
  /** Runs a Job every second, and returns the ids of those that started. */
  async function pass(seconds: number, enqueues = true): Promise<string[]> {
    const ids: string[] = [];
    for (let second = 0; second < seconds; second += 1) {
      clock.now += 1_000;
      await admin.query(`do $$ begin for i in 1..${traffic} loop
        set local synchronous_commit = off; perform pg_current_xact_id(); commit; end loop; end $$`);
      if (enqueues) await driver.enqueue(1, () => ({ work: "a", ...other }));
      ids.push(
        ...(await driver.exchange(1 + Number(enqueues))).jobs.map(({ record }) => record.id),
      );
    }
    return ids;
  }
  async function beginEnqueue(fields: Partial<NewJob>): Promise<void> {
    await transaction.query("begin");
    await driver.producer.enqueue({ work: "a", id: "late", ...fields }, { transaction });
  }
  /** Takes one Job for another worker. */
  async function takeElsewhere(mayReserve: boolean) {
    const { jobs } = await (store.queues as QueueStore).exchange({
      worker: "other",
      leaseMs: 3_600_000,
      writes: [],
      queues: [{ name: "a", running: 0, mayReserve }],
      slots: Number(!mayReserve),
      ahead: Number(mayReserve),
    });
    return jobs;
  }
  const commit = () => transaction.query("commit");
  return { ...driver, clock, pass, beginEnqueue, commit, takeElsewhere };
}

describe("while rewinds are slow, a Job behind the cursor starts within 10 seconds", () => {
  it.each([
    ["among plain Jobs", {}, {}],
    ["among Jobs of its priority", { priority: 2 }, { priority: 2 }],
    ["with a new priority among plain Jobs", { priority: 2 }, {}],
    ["with a new priority among others", { priority: 2 }, { priority: 1 }],
    ["with a delay", { startAt: START + 34_001 }, {}],
  ])("of its commit, %s", async (_, late, other) => {
    const { pass, beginEnqueue, commit } = await setUp({ other });
    await pass(34);
    await beginEnqueue(late);
    await pass(9);
    await commit();
    expect(await pass(10)).toContain("late");
  });

  it("of the next free slot", async () => {
    const { clock, pass, beginEnqueue, commit } = await setUp({});
    await pass(34);
    await beginEnqueue({});
    await pass(3);
    await commit();
    clock.now += 60_000;
    expect(await pass(1)).toContain("late");
  });

  it.each([0, 10, 100])("of a long transaction, beside %i others a second", async (traffic) => {
    const { pass, beginEnqueue, commit } = await setUp({ mayRewind: true, traffic });
    await pass(34);
    await beginEnqueue({});
    await pass(32);
    await commit();
    expect(await pass(10)).toContain("late");
  });

  it.each([0, 2])("of its release from an old backlog of priority %i", async (priority) => {
    const { store, enqueue, pass, takeElsewhere } = await setUp({});
    await enqueue(100, () => ({ work: "a", priority }));
    await pass(34, false);
    const reserved = await takeElsewhere(true);
    await pass(2, false);
    await store.saveJobs(reserved.map(releaseOf));
    expect(await pass(10, false)).toContain(reserved[0]?.record.id);
  });

  it("of the end of a long attempt with its debounce key", async () => {
    const { store, producer, pass, takeElsewhere } = await setUp({ mayRewind: true, traffic: 100 });
    const job = { work: "a", debounce: { key: "k", seconds: 0 } };
    await pass(34);
    await producer.enqueue(job);
    const running = await takeElsewhere(false);
    const { id } = await producer.enqueue(job);
    expect(await pass(32)).not.toContain(id);
    const success = { at: store.now(), keepSeconds: 60 };
    await store.saveJobs(running.map(({ record }) => firstSuccess(record, success)));
    expect(await pass(10)).toContain(id);
  });
});
