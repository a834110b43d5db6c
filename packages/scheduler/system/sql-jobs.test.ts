// What becomes of calls from SQL: examples for what sql-law.prop.test.ts leaves out.

import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import {
  createScheduler,
  defineWork,
  type HandlerContext,
  type SchedulerOptions,
} from "../src/index.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { sqlCallsFixture, WAIT } from "./sql-calls-fixture.ts";

describe("an invalid call", () => {
  it("leaves a failed Job with its input and reason, which a retry runs", async () => {
    const { enqueue, newWorker } = await sqlCallsFixture();
    const [inputs, hooks]: [unknown[], unknown[]] = [[], []];
    const mail = defineWork({
      handler: ({ input }: HandlerContext) => void inputs.push(input),
      onFailed: ({ input }) => void hooks.push(input),
    });
    const worker = newWorker({ mail });
    const ids = [
      await enqueue("mail", 1, { id: "report-202701021200" }),
      await enqueue("mail", 2, { backoff: { kind: "exponential" }, group: "a", unique: "k" }),
    ];
    await worker.runDue({ concurrency: 1 });
    const jobs = await Promise.all(ids.map((id) => worker.job(id)));
    expect(jobs).toMatchObject([
      { status: "failed", input: 1 },
      { status: "failed", input: 2, group: "a" },
    ]);
    expect(JSON.stringify(jobs)).toMatch(/could belong to a schedule's run.*exponential/s);
    expect([inputs, hooks.toSorted()]).toEqual([[], [1, 2]]);
    expect(await worker.retryMany({ work: "mail" })).toEqual({ count: 2 });
    await worker.runDue();
    expect(inputs.toSorted()).toEqual([1, 2]);
  });

  it("keeps its valid options for a retry", async () => {
    const { enqueue, newWorker } = await sqlCallsFixture();
    const failurePolicy = { rules: [{ action: "Fail", onExitCodes: { in: [1] } }] };
    const id = await enqueue("mail", 1, { backoff: { kind: "x" }, backoffLimit: 4, failurePolicy });
    let tries = 0;
    const worker = newWorker({ mail: () => Promise.reject(new Error(`try ${++tries}`)) });
    await worker.runDue();
    await worker.retry(id);
    await worker.runDue();
    expect(tries).toBe(1);
  });

  it("displaces no run of a schedule, and returns the id of its failed Job", async () => {
    const { enqueue, newWorker, problems } = await sqlCallsFixture();
    const worker = newWorker();
    await worker.apply({ name: "report", schedule: "0 12 1 1 *", jobTemplate: { work: "mail" } });
    const id = await enqueue("mail", 7, { id: "report-210001011200" });
    const unlike = await enqueue("mail", 8, { id: "report-123456789012" });
    await worker.runDue();
    expect(await worker.job("report-210001011200")).toBeUndefined();
    expect(await worker.job(id)).toMatchObject({ status: "failed", input: 7 });
    expect(await worker.job(unlike)).toMatchObject({
      id: "report-123456789012",
      status: "succeeded",
    });
    const reason = expect.stringContaining("report-210001011200");
    expect(problems).toMatchObject([{ code: "requestRejected", jobId: id, reason }]);
  });
});

it("a removed schedule reserves no id, and a search finds an input as lists show it", async () => {
  const { enqueue, newWorker } = await sqlCallsFixture();
  const web = newWorker();
  await web.apply({ name: "report", schedule: "0 12 1 1 *", jobTemplate: { work: "mail" } });
  await web.remove("report");
  const id = await enqueue("mail", { n: 12345 }, { id: "report-210001011200s05" });
  const { items } = await web.jobs({ search: '"n":12345' });
  expect([id, items.length]).toEqual(["report-210001011200s05", 1]);
});

it("a Job from before its handler's first worker gets that worker's defaults", async () => {
  const { enqueue, newWorker } = await sqlCallsFixture();
  const backoff = { kind: "Constant", delaySeconds: 0 } as const;
  await enqueue("mail", "default");
  await enqueue("mail", "own limit", { backoffLimit: 0 });
  await enqueue("mail", "own backoff", { backoff: { ...backoff, delaySeconds: 600 } });
  const tries: unknown[] = [];
  const handler = ({ input }: HandlerContext) => Promise.reject(tries.push(input));
  await newWorker({ mail: { handler, defaults: { backoff, backoffLimit: 1 } } }).runDue();
  expect(tries.sort()).toEqual(["default", "default", "own backoff", "own limit"]);
});

it("the id of an expired Job is free, and the new Job inherits nothing", async () => {
  const { enqueue, sql, newWorker, count } = await sqlCallsFixture();
  const web = newWorker({});
  await enqueue("approve", 1, { id: "a" });
  await sql("select mesh.send('a', 'approval')");
  await web.enqueue({ work: "mail", id: "dependent", after: ["a"] });
  await web.cancel("a");
  await enqueue("approve", 2, { id: "a" });
  expect(await web.job("a")).toMatchObject({ status: "cancelled", input: 1 });
  await sql("update mesh.jobs set wake_at = created_at where id = 'a'");
  await enqueue("mail", 3, { id: "a" });
  expect([(await web.job("a"))?.input, await count("job_data")]).toEqual([3, 0]);
  await newWorker().runDue();
  expect([await web.job("a"), await web.job("dependent")]).toMatchObject([
    { status: "succeeded" },
    { status: "cancelled" },
  ]);
});

describe("an id whose stored expiry has passed", () => {
  const DAY_MS = 86_400_000;
  const work = { pay: ({ input }: HandlerContext) => (input === "fail" ? JSON.parse("") : input) };
  type Days = SchedulerOptions["keepDays"];

  it.each<[boolean, Days, Days, object]>([
    [true, { jobs: 1 }, { jobs: 30 }, {}],
    [true, { jobs: 1 }, { jobs: 5 }, {}],
    [true, { jobs: 1 }, {}, {}],
    [true, { jobs: 1 }, { jobs: 1, failed: 5 }, { input: "fail" }],
    [true, { jobs: 1 }, { jobs: 5 }, { input: "\0", ttlSecondsAfterFailed: 60 }],
    [false, { jobs: 1 }, { jobs: 1, failed: 5 }, {}],
    [false, { jobs: 1 }, { jobs: 2 }, {}],
    [false, { jobs: 1 }, { jobs: 30 }, { ttlSecondsAfterFinished: 86_400 }],
  ])("is protected after 3 days: %s, if %j became %j, with %j", async (isKept, from, to, job) => {
    const { pass, isProtected } = await setUp();
    await pass(3, from, job);
    await pass(2.5, to);
    expect(await isProtected()).toBe(isKept);
  });

  it("is protected by a period that a process without a worker has set", async () => {
    const { open, pass, isProtected } = await setUp();
    await pass(10, {}, {});
    const web = open(0, { jobs: 30 });
    await web.counts();
    await web.stop();
    expect(await isProtected()).toBe(true);
  });

  it("is free if the period was lowered before the Job ended", async () => {
    const { pass, isProtected } = await setUp();
    await pass(4, { jobs: 30 });
    await pass(3, { jobs: 1 }, {});
    expect(await isProtected()).toBe(false);
  });

  async function setUp() {
    const { admin, schema, enqueue, sql } = await sqlCallsFixture();
    const open = (daysAgo: number, keepDays: Days) => {
      const store = postgresStore(admin, { schema, now: () => Date.now() - daysAgo * DAY_MS });
      return createScheduler({ store, work, keepDays, onEvent() {} });
    };
    return {
      open,
      /** Runs a worker at a time in the past. With `job`, it first enqueues the Job. */
      async pass(daysAgo: number, keepDays: Days, job?: object) {
        const worker = open(daysAgo, keepDays);
        if (job) await worker.enqueue({ work: "pay", id: "a", ...job });
        await worker.runDue();
        await worker.stop();
      },
      async isProtected() {
        const status = "select status from mesh.jobs where id = 'a'";
        expect(await sql(status)).toMatch(/succeeded|failed/);
        await enqueue("pay", null, { id: "a" });
        return (await sql(status)) !== "pending";
      },
    };
  }
});

describe("a message", () => {
  const handler = ({ receive }: HandlerContext) => receive("paid", { timeoutSeconds: 600 });
  const messages = { paid: z.number() };

  it("that is invalid fails the attempt, and is kept", async () => {
    const { enqueue, sql, newWorker } = await sqlCallsFixture();
    const id = await enqueue("order", null);
    for (const [name, value] of [
      ["payd", 1],
      ["paid", '"x"'],
      ["paid", 2],
    ]) {
      await sql("select mesh.send($1, $2, $3)", [id, name, value]);
    }
    const worker = newWorker({ order: { messages, handler } });
    await worker.runDue();
    expect(await worker.job(id)).toMatchObject({
      status: "failed",
      message: expect.stringMatching(/"paid".*invalid message/),
      unreadMessages: ["payd", "paid", "paid"].map((name) => ({ name })),
    });
    await worker.retry(id, { discardMessage: "paid" });
    await worker.runDue();
    expect((await worker.job(id))?.result).toBe(2);
  });

  it("beyond the limit of unread ones raises an error, in both ways", async () => {
    const { sql, newWorker } = await sqlCallsFixture();
    const web = newWorker({});
    const { id } = await web.enqueue({ work: "order" });
    await web.send(id, "paid", 0);
    const send = (from: number, to: number) =>
      sql(
        `select count(mesh.send($1, 'paid', null, jsonb_build_object('idempotencyKey', n::text)))
        from generate_series($2::int, $3) n`,
        [id, from, to],
      );
    await send(1, 999);
    await send(999, 999);
    await expect(send(1_000, 1_000)).rejects.toMatchObject({ code: "54000" });
    await expect(web.send(id, "paid", 0)).rejects.toMatchObject({ code: "limitExceeded" });
    expect((await web.job(id))?.unreadMessages).toHaveLength(1_000);
  });
});

it("an integer keeps its digits, in an input and in a message", async () => {
  const { sql, newWorker, inputs } = await sqlCallsFixture();
  const json = `[1234567890123456789, -9007199254740993, 9007199254740992, 0.12345678901234567891,
    {"a\\"1234567890123456789": "1234567890123456789"}]`;
  const id = await sql("select mesh.enqueue('approve')");
  await sql("select mesh.enqueue('mail', $2), mesh.send($1, 'approval', $2)", [id, json]);
  const worker = newWorker();
  await worker.runDue();
  const digits = "1234567890123456789";
  const object = { [`a"${digits}`]: digits };
  const expected = [digits, "-9007199254740993", 2 ** 53, 0.12345678901234568, object];
  expect([inputs[0], (await worker.job(id))?.result]).toEqual([expected, expected]);
});

it("the duplicate of a unique key returns the id of the Job that has it", async () => {
  const { enqueue, newWorker, begin } = await sqlCallsFixture();
  const web = newWorker({});
  const ids = [];
  for (const unique of ["a", "a", "b", "c"]) ids.push(await enqueue("mail", 1, { unique }));
  expect((await web.counts()).mail?.pending).toBe(3);
  expect(ids[1]).toBe(ids[0]);
  const transaction = await begin();
  const views = [
    await web.enqueue({ work: "mail", unique: "a" }),
    await web.enqueue({ work: "mail", unique: "b" }),
    await web.enqueue({ work: "mail", unique: "c" }, { transaction }),
  ];
  expect(views).toMatchObject([ids[0], ids[2], ids[3]].map((id) => ({ id, isNew: false })));
});

it("a unique key as long as a file path is the same key in both ways", async () => {
  const { enqueue, newWorker, inputs } = await sqlCallsFixture();
  const worker = newWorker();
  const unique = `/fotos/ü\\${randomBytes(2_000).toString("hex")}`;
  const id = await enqueue("mail", 1, { unique });
  await enqueue("mail", 2, { unique });
  expect((await worker.counts()).mail?.pending).toBe(1);
  expect(await worker.enqueue({ work: "mail", input: 3, unique })).toMatchObject({ id });
  await worker.runDue();
  expect(inputs).toEqual([1]);
});

describe("a key that an open transaction holds", () => {
  const WAITING =
    "select count(*) from pg_stat_activity where wait_event = 'transactionid' and query like $1";

  it.each(
    [{ id: "held" }, { unique: "held" }].flatMap(
      (key) =>
        [
          [key, "commit"],
          [key, "rollback"],
        ] as const,
    ),
  )("makes the call wait, and return the Job that exists: %o, %s", async (key, end) => {
    const { enqueue, sql, schema, begin, newWorker, count } = await sqlCallsFixture();
    const [web, transaction] = [newWorker({}), await begin()];
    await web.enqueue({ work: "mail", input: "commit", ...key }, { transaction });
    const calling = enqueue("mail", "rollback", key);
    await expect.poll(() => sql(WAITING, [`%${schema}.enqueue%`]), WAIT).toBe("1");
    await transaction.query(end);
    expect([(await web.job(await calling))?.input, await count("jobs")]).toEqual([end, 1]);
  });

  it.each(["SQL", "TypeScript"])(
    "deadlocks in opposite order, and only then, in %s",
    async (way) => {
      const { sql, begin, newWorker } = await sqlCallsFixture();
      const web = newWorker({});
      const errorsOf = async (...orders: [string, string][]) => {
        const calls = await Promise.all(
          orders.map(async (keys) => {
            const transaction = await begin();
            const add = (unique: string) =>
              way === "SQL"
                ? sql("select mesh.enqueue('mail', null, $1)", [{ unique }], transaction)
                : web.enqueue({ work: "mail", unique }, { transaction });
            await add(keys[0]);
            return () => add(keys[1]).finally(() => transaction.query("commit"));
          }),
        );
        const ends = await Promise.allSettled(calls.map((call) => call()));
        return ends.flatMap((one) =>
          one.status === "rejected" ? String(one.reason.cause ?? one.reason) : [],
        );
      };
      expect(await errorsOf(["a", "c"], ["b", "c"])).toEqual([]);
      expect(await errorsOf(["x", "y"], ["y", "x"])).toEqual([expect.stringContaining("deadlock")]);
    },
  );
});

describe("an ordered group", () => {
  async function orderedFixture() {
    const fixture = await sqlCallsFixture();
    const order: unknown[] = [];
    const handler = ({ input }: HandlerContext) => void order.push(input);
    const worker = fixture.newWorker({ change: { handler, ordered: true } });
    return { ...fixture, order, worker };
  }

  it.each([{ group: "a" }, {}])(
    "keeps the order of the commits beside a worker: %j",
    async (of) => {
      const { enqueue, worker, order, begin } = await orderedFixture();
      await worker.start();
      const transaction = await begin();
      for (let n = 0; n < 60; n += 3) {
        await enqueue("change", n, of);
        await worker.enqueue({ work: "change", input: n + 1, ...of });
        await worker.enqueue({ work: "change", input: n + 2, ...of }, { transaction });
        await transaction.query("commit; begin");
      }
      await expect.poll(() => order, WAIT).toEqual([...Array(60).keys()]);
    },
  );
});

it("calls with ids, keys and groups read no other Jobs", async () => {
  const { sql, schema, begin, newWorker } = await sqlCallsFixture();
  await newWorker({}).enqueueMany(Array(5_000).fill({ work: "change" }));
  const transaction = await begin();
  await sql(
    `select count(mesh.send(mesh.enqueue('change', null, jsonb_build_object('id', (n % 15)::text,
    'unique', (n % 10)::text, 'group', 'a')), 'note')) from generate_series(1, 30) n`,
    [],
    transaction,
  );
  const read = `select seq_tup_read + (select sum(pg_stat_get_xact_tuples_returned(indexrelid))
      from pg_index where indrelid = relid)
    from pg_stat_xact_user_tables where relid = '${schema}.jobs'::regclass`;
  expect(Number(await sql(read, [], transaction))).toBeLessThan(300);
});
