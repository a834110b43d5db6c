import { DatabaseSync } from "node:sqlite";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, defineWork, type Scheduler } from "../../../src/index.ts";
import type { SqliteDatabase } from "../../../src/sqlite.ts";
import { cancelInTransactionContract } from "../../contracts/cancel-in-transaction.ts";
import { sqliteStore } from "../../support/internal-stores.ts";
import { connectionTo, newFile } from "../../support/sqlite.ts";

vi.setConfig({ testTimeout: 30_000 });

type Call = (scheduler: Scheduler, options: { transaction: unknown }) => Promise<unknown>;

const schemaOf = (validate: (value: unknown) => object | Promise<object>) => ({
  "~standard": { validate },
});
const work = {
  mail() {},
  checked: defineWork({ input: schemaOf((value) => ({ value })), handler() {} }),
  slowlyChecked: defineWork({ input: schemaOf(async (value) => ({ value })), handler() {} }),
};
const nightly = { name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "mail" } };

/** Each stores one row. */
const PLAIN: Record<string, Call> = {
  enqueue: (s, options) => s.enqueue({ work: "mail" }, options),
  "enqueue with an id": (s, options) => s.enqueue({ work: "mail", id: "a" }, options),
  "enqueue with a schema": (s, options) => s.enqueue({ work: "checked" }, options),
  "enqueue for another process": (s, options) => s.enqueue({ work: "other" }, options),
  enqueueMany: (s, options) => s.enqueueMany([{ work: "checked" }], options),
  "enqueueMany with ids": (s, options) =>
    s.enqueueMany(Array(2).fill({ work: "mail", id: "a" }), options),
  unique: (s, options) => s.enqueueMany(Array(2).fill({ work: "mail", unique: "k" }), options),
};
const OTHERS: Record<string, Call> = {
  debounce: (s, options) =>
    s.enqueueMany([{ work: "mail", debounce: { key: "k", seconds: 5 } }], options),
  "an asynchronous schema": (s, options) => s.enqueue({ work: "slowlyChecked" }, options),
  apply: (s, options) => s.apply(nightly, options),
};
const CALLS = Object.entries({ ...PLAIN, ...OTHERS });

const taken = { work: "mail", id: "taken" };
/** Each is refused for what the store holds: `taken` of another handler, and `ended`. */
const REFUSED: Record<string, Call> = {
  enqueue: (s, options) => s.enqueue(taken, options),
  enqueueMany: (s, options) => s.enqueueMany([{ work: "mail" }, taken], options),
  "enqueueMany with keys": (s, options) =>
    s.enqueueMany(
      [
        { work: "mail", unique: "k" },
        { ...taken, unique: "k" },
      ],
      options,
    ),
  "an unknown dependency": (s, options) =>
    s.enqueueMany([{ work: "mail" }, { work: "mail", after: ["unknown"] }], options),
  send: (s, options) => s.send("ended", "name", 1, options),
  cancel: (s, options) => s.cancel("unknown", options),
  delete: (s, options) => s.delete("unknown", options),
  apply: (s, options) => s.apply({ ...nightly, timezone: "Nowhere" }, options),
  remove: (s, options) => s.remove("unknown", options),
};

const ENDED = { code: "invalidTransaction", message: expect.stringMatching(/begin immediate/) };

/** Drivers report an open transaction under different names, or not at all. */
const SHAPES: Record<string, (own: DatabaseSync) => SqliteDatabase> = {
  isTransaction: (own) => own,
  inTransaction: (own) =>
    Object.defineProperty(bare(own), "inTransaction", { get: () => own.isTransaction }),
  nothing: bare,
};

function bare(own: SqliteDatabase): SqliteDatabase {
  return { prepare: (text) => own.prepare(text), exec: (text) => own.exec(text), close() {} };
}

async function setUp({ isOpen = true, shape = "isTransaction" } = {}) {
  const file = newFile();
  const scheduler: Scheduler = createScheduler({ store: sqliteStore(file), work });
  onTestFinished(() => scheduler.stop());
  if (isOpen) await scheduler.counts();
  const own = SHAPES[shape]?.(connectionTo(file)) as SqliteDatabase;
  return {
    scheduler,
    own,
    /** Makes the call between two statements, without awaiting it. */
    between(before: string, call: Call, after: string): Promise<unknown> {
      own.exec(before);
      const pending = call(scheduler, { transaction: own });
      own.exec(after);
      return pending;
    },
    async countStored(): Promise<unknown> {
      await scheduler.counts();
      const text = "select 1 from mesh_jobs union all select 1 from mesh_schedules";
      return own.prepare(text).all().length;
    },
  };
}

describe.each([
  { isOpen: true, shape: "isTransaction" },
  { isOpen: false, shape: "inTransaction" },
  { isOpen: true, shape: "nothing" },
])("store open: $isOpen, driver reports $shape", (settings) => {
  it.each(CALLS)("%s stores nothing after a rollback that did not await it", async (_, call) => {
    const { own, between, countStored } = await setUp(settings);
    await between("begin immediate", call, "rollback").catch(() => undefined);
    await between("begin immediate", call, "rollback; begin").catch(() => undefined);
    own.exec("commit");
    await between("begin; savepoint s", call, "rollback to s").catch(() => undefined);
    own.exec("commit");
    expect(await countStored()).toBe(0);
  });

  it.each(CALLS)("%s that is awaited commits with its transaction", async (_, call) => {
    const { own, between, countStored } = await setUp(settings);
    await between("begin immediate; savepoint s", call, "select 1");
    own.exec("release s; commit");
    expect(await countStored()).toBe(1);
  });

  it.each(Object.entries(PLAIN))("%s writes inside a synchronous callback", async (_, call) => {
    const { own, between, countStored } = await setUp(settings);
    await between("begin immediate", call, "commit; begin");
    own.exec("rollback");
    expect(await countStored()).toBe(1);
  });

  it.each(Object.entries(REFUSED))("%s that is refused changes nothing", async (_, call) => {
    const { scheduler, own, between, countStored } = await setUp(settings);
    await scheduler.enqueueMany(["taken", "ended"].map((id) => ({ work: "other", id })));
    await scheduler.cancel("ended");
    own.exec("create table orders (id)");
    const begin = "begin immediate; insert into orders values (1)";
    await expect(between(begin, call, "commit")).rejects.toThrow();
    await expect(between(begin, call, "select 1")).rejects.toThrow();
    own.exec("commit");
    const countOf = (table: string): number => own.prepare(`select 1 from ${table}`).all().length;
    expect([await countStored(), countOf("mesh_job_data"), countOf("orders")]).toEqual([2, 0, 2]);
  });

  it.each(Object.entries(OTHERS))("%s never writes in the next transaction", async (_, call) => {
    const { own, between, countStored } = await setUp(settings);
    await expect(between("begin immediate", call, "commit; begin")).rejects.toMatchObject(ENDED);
    own.exec("commit");
    expect(await countStored()).toBe(0);
  });
});

it("send is refused in a synchronous callback, as cancel is", async () => {
  const file = newFile();
  const scheduler = createScheduler({ store: sqliteStore(file) });
  onTestFinished(() => scheduler.stop());
  await scheduler.enqueue({ work: "mail", id: "a" });
  const transaction = connectionTo(file);
  transaction.exec("begin");
  const calls = [
    scheduler.send("a", "go", 1, { transaction }),
    scheduler.cancel("a", { transaction }),
  ];
  transaction.exec("commit");
  expect(await Promise.allSettled(calls)).toMatchObject([{ reason: ENDED }, { reason: ENDED }]);
  expect(transaction.prepare("select * from mesh_job_data").all()).toEqual([]);
});

it.each([{}, { unique: "k" }])("a synchronous callback takes an expired id: %j", async (fields) => {
  const { scheduler, own, between } = await setUp();
  const job = { work: "mail", id: "a", ttlSecondsAfterFinished: 0, ...fields };
  await scheduler.enqueue(job);
  own.exec(`update mesh_jobs set status = 'succeeded', due_at = null, wake_at = 1,
    worker = 'w', claimed_at = created_at, ended_at = created_at`);
  const again: Call = (s, options) => s.enqueueMany([job, { work: "mail", id: "b" }], options);
  expect(await between("begin immediate", again, "commit")).toMatchObject([
    { isNew: true },
    { isNew: true },
  ]);
  expect(await scheduler.job("a")).toMatchObject({ status: "pending" });
});

it.each(CALLS)("%s stores nothing whenever the rollback interrupts it", async (_, call) => {
  const { scheduler, own, countStored } = await setUp();
  for (let turns = 0, isSettled = false; !isSettled; turns += 1) {
    own.exec("begin immediate");
    let hasEnded = false;
    const end = () => {
      hasEnded = true;
    };
    const pending = call(scheduler, { transaction: own }).then(end, end);
    for (let turn = 0; turn < turns; turn += 1) await undefined;
    isSettled = hasEnded;
    own.exec("rollback");
    await pending;
  }
  expect(await countStored()).toBe(0);
});

it("concurrent calls are each bound to their own transaction", async () => {
  const { scheduler, own, countStored } = await setUp();
  const enqueue = (key: string) =>
    scheduler.enqueue({ work: "mail", debounce: { key, seconds: 5 } }, { transaction: own });
  own.exec("begin immediate");
  const calls = [enqueue("rolled back")];
  own.exec("rollback; begin immediate");
  calls.push(enqueue("a"));
  own.exec("savepoint nested");
  calls.push(enqueue("undone"));
  own.exec("rollback to nested; release nested");
  calls.push(enqueue("b"), enqueue("c"));
  const outcomes = (await Promise.allSettled(calls)).map(({ status }) => status);
  own.exec("commit");
  expect(outcomes).toEqual(["rejected", "fulfilled", "rejected", "fulfilled", "fulfilled"]);
  expect(await countStored()).toBe(3);
});

it("a synchronous callback gets the existing Job of an id, and stored defaults", async () => {
  const file = newFile();
  const mail = defineWork({ defaults: { backoffLimit: 7 }, handler() {} });
  const worker = createScheduler({ store: sqliteStore(file), work: { mail } });
  await worker.runDue();
  await worker.stop();
  const scheduler = createScheduler({ store: sqliteStore(file) });
  onTestFinished(() => scheduler.stop());
  const own = connectionTo(file);
  own.exec("begin immediate");
  const calls = [1, 2].map(() =>
    scheduler.enqueue({ work: "mail", id: "a" }, { transaction: own }),
  );
  own.exec("commit");
  expect(await Promise.all(calls)).toMatchObject([{ isNew: true }, { isNew: false }]);
  expect(own.prepare("select spec ->> 'backoffLimit' as n from mesh_jobs").all()).toEqual([
    { n: 7 },
  ]);
});

cancelInTransactionContract("SQLite", async () => {
  const file = newFile();
  const own = connectionTo(file);
  const send = (text: string) => own.exec(text === "begin" ? "begin immediate" : text);
  return { store: sqliteStore(file), transaction: own, send };
});

it("remove takes effect only when its transaction commits", async () => {
  const { scheduler, own, between } = await setUp();
  await scheduler.apply(nightly);
  const remove: Call = (s, options) => s.remove("nightly", options);
  await expect(between("begin immediate", remove, "commit")).rejects.toMatchObject(ENDED);
  for (const [end, count] of [
    ["rollback", 1],
    ["commit", 0],
  ] as const) {
    await between("begin immediate", remove, "select 1");
    own.exec(end);
    expect(await scheduler.schedules()).toHaveLength(count);
  }
});

it("a Job that waits for another is not stored after a rollback", async () => {
  const { scheduler, between, countStored } = await setUp();
  const { id } = await scheduler.enqueue({ work: "mail" });
  const call: Call = (s, options) => s.enqueue({ work: "mail", after: [id] }, options);
  await expect(between("begin immediate", call, "rollback")).rejects.toMatchObject(ENDED);
  expect(await countStored()).toBe(1);
});

it.each(["rollback", "rollback; begin"])("complete has no effect after %s", async (end) => {
  const file = newFile();
  const own = connectionTo(file);
  const mail = defineWork({
    async handler({ complete }) {
      own.exec("begin immediate");
      const pending = complete({ transaction: own });
      own.exec(end);
      await pending.finally(() => own.isTransaction && own.exec("commit"));
    },
  });
  const store = sqliteStore(file, { driver: DatabaseSync });
  const scheduler = createScheduler({ store, work: { mail }, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const { id } = await scheduler.enqueue({ work: "mail", backoffLimit: 0 });
  await scheduler.runDue();
  expect(await scheduler.job(id)).toMatchObject({ status: "failed" });
});
