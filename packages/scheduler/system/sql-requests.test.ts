// Calls from SQL that no worker has converted yet: examples for what sql-law.prop.test.ts leaves out.

import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { createScheduler, defineWork, type HandlerContext } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { versioned } from "../src/stores/sql/postgres-dialect.ts";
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

  it("that is too deep blocks no other, and shows on its Job", async () => {
    const { sql, enqueue, newWorker, inputs } = await sqlCallsFixture();
    const nested = (depth: number) => "[".repeat(depth) + "]".repeat(depth);
    const deep = await sql("select mesh.enqueue('mail', $1)", [nested(33)]);
    const id = await enqueue("approve", null);
    await sql("select mesh.send($1, 'approval', $2)", [id, nested(8_000)]);
    await enqueue("mail", 1);
    const worker = newWorker();
    await worker.runDue();
    expect([inputs, await worker.job(deep), await worker.job(id)]).toMatchObject([
      [1],
      { status: "failed", input: nested(33) },
      { status: "pending", logs: [{ text: expect.stringContaining("was refused") }] },
    ]);
  });

  it("displaces no run of a schedule", async () => {
    const { enqueue, newWorker, problems } = await sqlCallsFixture();
    const worker = newWorker();
    await worker.apply({ name: "report", schedule: "0 12 1 1 *", jobTemplate: { work: "mail" } });
    const id = await enqueue("mail", 7, { id: "report-210001011200" });
    expect(await worker.job(id)).toBeUndefined();
    expect((await worker.jobs({ status: "failed" })).items).toMatchObject([{ input: 7 }]);
    expect(problems).toMatchObject([{ code: "requestRejected", jobId: id }]);
  });
});

describe("a message", () => {
  const handler = ({ receive }: HandlerContext) => receive("paid", { timeoutSeconds: 600 });
  const messages = { paid: z.number() };

  it("is not judged by the older contract of another service", async () => {
    const { enqueue, sql, newWorker, problems } = await sqlCallsFixture();
    const id = await enqueue("order", null);
    await sql("select mesh.send($1, 'paid', '5')", [id]);
    await newWorker({ order: defineWork({ messages: { other: z.string() } }) }).job(id);
    const worker = newWorker({ order: { messages, handler } });
    await worker.runDue();
    expect([(await worker.job(id))?.result, problems]).toEqual([5, []]);
  });

  it.each(["the worker", "another process"])(
    "that is invalid fails the attempt and is kept, if %s converts it",
    async (who) => {
      const { enqueue, sql, newWorker } = await sqlCallsFixture();
      const id = await enqueue("order", null);
      for (const [name, value] of [
        ["payd", 1],
        ["paid", '"x"'],
        ["paid", 2],
      ]) {
        await sql("select mesh.send($1, $2, $3)", [id, name, value]);
      }
      if (who !== "the worker") await newWorker({}).job(id);
      const worker = newWorker({ order: { messages, handler } });
      await worker.runDue();
      const job = await worker.job(id);
      expect(job).toMatchObject({
        status: "failed",
        message: expect.stringMatching(/"paid".*invalid message/),
        unreadMessages: ["payd", "paid", "paid"].map((name) => ({ name })),
      });
      await worker.retry(id, { discardMessage: "paid" });
      await worker.runDue();
      expect((await worker.job(id))?.result).toBe(2);
    },
  );

  it("stays unread if its Job ends before the conversion", async () => {
    const { sql, newWorker } = await sqlCallsFixture();
    const web = newWorker({});
    const { id } = await web.enqueue({ work: "order" });
    await sql("select mesh.send($1, 'paid')", [id]);
    await web.cancel(id);
    expect(await web.job(id)).toMatchObject({ unreadMessages: [{ name: "paid" }] });
  });

  it("stays unread, and is reported, if a request repeats the id of a finished Job", async () => {
    const { sql, newWorker, problems } = await sqlCallsFixture();
    const web = newWorker({});
    const { id } = await web.enqueue({ work: "order" });
    await web.cancel(id);
    await sql("select mesh.send(mesh.enqueue('order', null, $1), 'paid')", [{ id }]);
    expect(await web.job(id)).toMatchObject({ unreadMessages: [{ name: "paid" }] });
    await newWorker().runDue();
    expect(problems).toMatchObject([{ jobId: id, message: expect.stringContaining('"paid"') }]);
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

it("the earliest call gets a unique key, whichever is looked up first", async () => {
  const { enqueue, newWorker, begin } = await sqlCallsFixture();
  const web = newWorker({});
  const ids = [];
  for (const unique of ["a", "a", "b", "c"]) ids.push(await enqueue("mail", 1, { unique }));
  expect((await web.counts()).mail?.pending).toBe(3);
  expect(await web.job(ids[1] as string)).toBeUndefined();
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

describe("a repeated unique key", () => {
  it("runs once, however many requests lie between its calls", async () => {
    const { sql, count, newWorker, inputs } = await sqlCallsFixture();
    await sql(`select count(mesh.enqueue('mail', to_jsonb(n), jsonb_build_object(
      'unique', (n % 1500)::text))) from generate_series(0, 4499) n`);
    await newWorker().start();
    await expect.poll(() => count("requests"), WAIT).toBe(0);
    await expect.poll(() => count("job_view where status <> 'succeeded'"), WAIT).toBe(0);
    expect(inputs.length).toBe(1500);
    expect(Math.max(...(inputs as number[]))).toBe(1499);
  });

  it("does not outlive the Job that a lookup has converted", async () => {
    const { enqueue, newWorker, inputs } = await sqlCallsFixture();
    const id = await enqueue("mail", "first", { unique: "a" });
    await enqueue("mail", "duplicate", { unique: "a" });
    await enqueue("mail", "other key", { unique: "b" });
    await enqueue("mail", "other namespace", { unique: "a", namespace: "shop" });
    const ofOtherHandler = await enqueue("approve", 600, { unique: "a" });
    const worker = newWorker();
    await worker.cancel(id);
    await worker.runDue();
    expect(inputs.sort()).toEqual(["other key", "other namespace"]);
    expect(await worker.job(ofOtherHandler)).toBeDefined();
  });

  it("runs if the first call was invalid, or commits after the first Job", async () => {
    const { sql, enqueue, begin, newWorker, inputs } = await sqlCallsFixture();
    const invalid = await enqueue("mail", 1, { unique: "a", backoff: { misspelled: 1 } });
    await enqueue("mail", 2, { unique: "a" });
    const transaction = await begin();
    await sql(`select mesh.enqueue('mail', '3', '{"unique": "a"}')`, [], transaction);
    const worker = newWorker();
    expect(await worker.job(invalid)).toMatchObject({ status: "failed" });
    await worker.runDue();
    await transaction.query("commit");
    await worker.runDue();
    expect(inputs).toEqual([2, 3]);
  });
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

  it("gets its earlier Jobs with the one that is looked up, for older workers", async () => {
    const { enqueue, worker, count } = await orderedFixture();
    await worker.runDue();
    const ids = [];
    for (const group of ["a", "b", "a", "a"]) ids.push(await enqueue("change", 0, { group }));
    await worker.job(ids[2] as string);
    expect([await count("jobs where group_key like '%/a'"), await count("requests")]).toEqual([
      2, 2,
    ]);
  });

  it.each(
    ["commit", "rollback"].flatMap((end) => [
      { end, of: { group: "a" } },
      { end, of: {} },
    ]),
  )(
    "waits for a transaction that has converted its first Job, and no other does: %j",
    async ({ end, of }) => {
      const { enqueue, worker, order, begin } = await orderedFixture();
      const id = await enqueue("change", 1, of);
      const transaction = await begin();
      await worker.send(id, "note", 0, { transaction });
      await enqueue("change", 2, of);
      await worker.enqueue({ work: "change", input: 3, ...of });
      await enqueue("change", "other", { group: "b" });
      await worker.runDue();
      expect(order).toEqual(["other"]);
      await transaction.query(end);
      await worker.start();
      await expect.poll(() => order, WAIT).toEqual(["other", 1, 2, 3]);
    },
  );
});

it("a transaction that holds the only connection finds a requested Job", async () => {
  const { enqueue, sql, newPool, newWorker } = await sqlCallsFixture();
  const pool = newPool({ max: 1 });
  const web = newWorker({}, pool);
  await web.counts();
  const [first, second] = [await enqueue("mail", 1), await enqueue("mail", 2)];
  const transaction = await pool.connect();
  await transaction.query("begin");
  const own = await sql("select mesh.enqueue('mail')", [], transaction);
  await web.enqueue({ work: "mail", after: [first, own] }, { transaction });
  expect(await web.cancel(second, { transaction })).toBe(true);
  await transaction.query("rollback").finally(() => transaction.release());
  expect([(await web.counts()).mail?.pending, (await web.job(second))?.status]).toEqual([
    2,
    "pending",
  ]);
});

it("a transaction that has converted a message delays no other Job's wake-up", async () => {
  const { sql, newWorker, begin } = await sqlCallsFixture();
  const worker = newWorker();
  for (const id of ["held", "other"]) await worker.enqueue({ work: "approve", id });
  await worker.runDue();
  await worker.send("held", "note", 1);
  await sql("select mesh.send('held', 'note')");
  await worker.send("held", "note", 3, { transaction: await begin() });
  await worker.send("other", "approval", "yes");
  await worker.runDue();
  expect(await worker.waitFor("other")).toMatchObject({ result: "yes" });
});

it("a child does not take the id of an earlier call", async () => {
  const { enqueue, newWorker } = await sqlCallsFixture();
  const handler = async ({ children }: HandlerContext) => {
    await enqueue("mail", "from SQL", { id: "taken" });
    await children("parts", [{ work: "mail", id: "taken", input: "child" }]);
  };
  const worker = newWorker({ parent: { handler }, mail() {} });
  const { id } = await worker.enqueue({ work: "parent" });
  await worker.runDue();
  expect([await worker.job(id), await worker.job("taken")]).toMatchObject([
    { status: "failed" },
    { input: "from SQL" },
  ]);
});

it("a commit at any point of a conversion loses and repeats nothing", async () => {
  const { enqueue, sql, begin, newWorker, count } = await sqlCallsFixture();
  const web = newWorker({});
  await web.counts();
  const client = await begin();
  const outcomes = new Set<unknown>();
  for (let last = 1; !outcomes.has("sent"); last += 1) {
    const id = await enqueue("mail", last, { unique: `${last}` });
    await sql("select mesh.send($1, 'first')", [id]);
    let statements = 0;
    const query = async (text: string, values: unknown[]) => {
      const result = await client.query(text, values);
      if (++statements === last) await client.query("commit; begin");
      return result;
    };
    const sending = web.send(id, "second", null, { transaction: { query } });
    const outcome = await sending.then(
      () => "sent",
      ({ code }) => code,
    );
    outcomes.add(outcome);
    await client.query("commit; begin");
    await sql("update mesh.jobs set status = 'succeeded', due_at = null, unique_key = null");
    const names = (await web.job(id))?.unreadMessages?.map(({ name }) => name);
    expect(names).toEqual(outcome === "sent" ? ["first", "second"] : ["first"]);
    expect([await count("jobs"), await count("requests")]).toEqual([last, 0]);
  }
  expect([outcomes.size, (await count("jobs")) > 5]).toEqual([2, true]);
});

it("requests with ids, keys and groups read no other Jobs or requests", async () => {
  const { sql, schema, begin, newWorker } = await sqlCallsFixture();
  const web = newWorker({});
  await web.enqueueMany(Array(5_000).fill({ work: "stored" }));
  await sql(`select count(mesh.enqueue('requested')) from generate_series(1, 5000);
    select count(mesh.enqueue('change', null, jsonb_build_object('id', n::text, 'unique', n::text,
      'group', 'a'))) from generate_series(1, 20) n;
    analyze mesh.jobs, mesh.requests`);
  const transaction = await begin();
  const readOf = async (table: string) =>
    Number(
      await sql(
        `select seq_tup_read + (select sum(pg_stat_get_xact_tuples_returned(indexrelid))
          from pg_index where indrelid = relid)
        from pg_stat_xact_user_tables where relid = '${schema}.${table}'::regclass`,
        [],
        transaction,
      ),
    );
  const [jobs, requests] = [await readOf("jobs"), await readOf("requests")];
  await web.send("10", "note", null, { transaction });
  await transaction.query("set constraints all immediate");
  expect((await readOf("requests")) - requests).toBeLessThan(1_000);
  await sql(`select from mesh.${versioned("requested_jobs")}(0)`, [], transaction);
  expect((await readOf("jobs")) - jobs).toBeLessThan(1_000);
});

it("a call without a delay counts as ready, also where the clock is slightly behind", async () => {
  const { enqueue, newPool, schema } = await sqlCallsFixture();
  const store = postgresStore(newPool(), { schema, now: () => Date.now() - 5_000 });
  const web = createScheduler({ store });
  await enqueue("mail", 1);
  await enqueue("mail", 2, { delaySeconds: 60 });
  const queues = await web.queues().finally(() => web.stop());
  expect(queues).toMatchObject([{ counts: { ready: 1, delayed: 1 } }]);
});

it("a backlog has its age in the metrics, and its figures read a bounded part of it", async () => {
  const { sql, schema, newPool, count } = await sqlCallsFixture();
  // `MESH_REQUESTS=1000000` shows the same bound for a larger backlog, in about a minute.
  const size = Number(process.env.MESH_REQUESTS ?? 200_000);
  await sql(`insert into mesh.requests (namespace, id, kind, name, options, called_at)
    select 'default', n, 'job', case when n > ${size} - 50 then 'rare' else 'mail' end, '{}',
      date_part('epoch', now()) * 1000 - 3600000
    from generate_series(1, ${size}) n`);
  const pool = newPool();
  const store = postgresStore(pool, { schema });
  const web = createScheduler({ store, work: {}, authorize: () => "read" });
  const counts = await web.counts();
  const queues = await web.queues();
  const metrics = await (await web.handler(new Request("http://localhost/api/metrics"))).text();
  await web.stop();
  expect(counts.rare?.pending).toBe(50);
  expect((counts.mail?.pending ?? 0) / size).toBeCloseTo(1, 0.7);
  expect(queues).toMatchObject([
    { name: "mail", isEstimate: true, counts: { ready: counts.mail?.pending } },
    { name: "rare", isEstimate: false, counts: { ready: 50 } },
  ]);
  const ages = metrics.match(/(?<=^mesh_queue_oldest_age_seconds\S+ ).+/gm) ?? [];
  expect(ages.map((age) => Number(age) >= 3_600)).toEqual([true, true]);
  expect(await count("jobs")).toBe(0);

  const read = `select seq_tup_read + idx_tup_fetch from pg_stat_xact_user_tables
    where relid = 'mesh.requests'::regclass`;
  const client = await pool.connect();
  await client.query("begin");
  const before = Number(await sql(read, [], client));
  await sql(`select from mesh.${versioned("requested_jobs")}(0)`, [], client);
  const rows = Number(await sql(read, [], client)) - before;
  client.release(true);
  expect([rows > 5_000, rows < 65_000]).toEqual([true, true]);
}, 300_000);
