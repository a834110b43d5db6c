import { describe, expect, it, onTestFinished } from "vitest";
import { firstSuccess } from "../../src/model/writes.ts";
import { postgresStore } from "../../src/postgres.ts";
import type { QueueStore } from "../../src/stores/exchange.ts";
import type { Cursor } from "../../src/stores/postgres/cursors.ts";
import { releaseOf } from "../../src/worker/reserved-jobs.ts";
import { driverOf, HOUR_MS, type NewJob, START } from "../../test/support/exchange.ts";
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
  const pool = newPool();
  const store = postgresStore(pool, { schema, now: () => clock.now });
  const { queues, flow } = store;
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
      await flow?.prune();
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
  async function takeElsewhere(mayReserve: boolean, leaseMs = HOUR_MS) {
    const { jobs } = await (queues as QueueStore).exchange({
      worker: "other",
      leaseMs,
      writes: [],
      queues: [{ name: "a", running: 0, mayReserve }],
      slots: Number(!mayReserve),
      ahead: Number(mayReserve),
    });
    return jobs;
  }
  /** The last heartbeat of the other worker. */
  const listElsewhere = (leaseMs: number) =>
    flow?.saveWorker({
      id: "other",
      host: "host",
      pid: 1,
      works: ["a"],
      concurrency: 1,
      startedAt: START,
      seenAt: clock.now,
      expiresAt: clock.now + leaseMs,
    });
  function loseNextReply(): void {
    pool.once("acquire", (client) => {
      const { stream } = Reflect.get(client, "connection");
      stream.removeAllListeners("data").once("data", () => stream.destroy());
    });
  }
  const commit = () => transaction.query("commit");
  return {
    ...driver,
    clock,
    pass,
    beginEnqueue,
    commit,
    takeElsewhere,
    listElsewhere,
    loseNextReply,
  };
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

  it.each([0, 2])("of the end of a crashed worker's reservation, priority %i", async (priority) => {
    const queue = await setUp({ mayRewind: true, traffic: 100 });
    await queue.enqueue(200, () => ({ work: "a", priority }));
    await queue.pass(34, false);
    await queue.listElsewhere(45_000);
    await queue.pass(14, false);
    const [reserved] = await queue.takeElsewhere(true, 45_000);
    expect(await queue.pass(44, false)).not.toContain(reserved?.record.id);
    expect(await queue.pass(11, false)).toContain(reserved?.record.id);
  });

  it("of the end of a reservation whose reply was lost", async () => {
    const queue = await setUp({ mayRewind: true, traffic: 100 });
    await queue.enqueue(200, (i) => ({ work: "a", id: `job-${i}` }));
    await queue.pass(34, false);
    queue.loseNextReply();
    await expect(queue.takeElsewhere(true, 45_000)).rejects.toThrow();
    expect(await queue.pass(44, false)).not.toContain("job-34");
    expect(await queue.pass(11, false)).toContain("job-34");
  });

  it("of the time after an outage in which expired reservations are kept", async () => {
    const queue = await setUp({ mayRewind: true, traffic: 100 });
    await queue.enqueue(200, () => ({ work: "a" }));
    await queue.pass(34, false);
    await queue.listElsewhere(5_000);
    const [reserved] = await queue.takeElsewhere(true, 5_000);
    queue.request.keepsReservations = true;
    expect(await queue.pass(45, false)).not.toContain(reserved?.record.id);
    queue.request.keepsReservations = false;
    expect(await queue.pass(10, false)).toContain(reserved?.record.id);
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
