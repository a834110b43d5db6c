// After its commit, nobody can tell whether a Job or a message came from SQL or from TypeScript.
// Each generated program runs on two schemas, and only one of them gets calls in SQL.

import * as fc from "fast-check";
import { expect, it } from "vitest";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { factsOf, readJob } from "../src/model/job-state.ts";
import type { EnqueuedSpec } from "../src/model/spec.ts";
import { migrate, postgresStore } from "../src/postgres.ts";
import { jobOf } from "../src/stores/sql/base/job-rows.ts";
import { postgresFixture } from "./postgres-fixture.ts";
import { WAIT } from "./sql-calls-fixture.ts";

const IDS = ["a", "b", "c", "d", "e", "f"];
const id = fc.constantFrom(...IDS);
const work = fc.constantFrom("mail", "change", "change", "change", "unserved");
const way = fc.constantFrom("sql", "sql", "typescript", "transaction");
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const named = <T extends string>(...names: T[]) => fc.constantFrom(...names);

const call = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      name: named("enqueue"),
      way,
      id,
      work,
      group: fc.constantFrom("acme", "acme", "acme", "zeta", undefined),
      priority: optional(fc.constant(3)),
      delaySeconds: fc.oneof(fc.constant(undefined), optional(fc.constant(3_600))),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      name: named("send"),
      way,
      id,
      idempotencyKey: optional(named("k")),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      name: named("job", "whyJob", "waitFor", "promote", "reschedule", "retry"),
      id,
    }),
  },
  { weight: 2, arbitrary: fc.record({ name: named("cancel", "delete", "after"), way, id }) },
  fc.record({ name: named("cancelMany", "promoteMany", "deleteMany", "retryMany"), work }),
  { weight: 3, arbitrary: fc.record({ name: named("counts", "queues", "metrics", "attention") }) },
);
type Call = typeof call extends fc.Arbitrary<infer T> ? T : never;

const CODES: Record<string, string> = { P0002: "notFound", 55000: "conflict", 23505: "conflict" };

/** The value without what depends on the clock. */
const timeless = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value ?? null)
      .replace(/\d{4}-\d\d-\d\d[T ][\d:.]+Z?/g, "TIME")
      .replace(/"(uid|worker)":"[^"]*"/g, '"$1":"ID"'),
  );

async function openWorld(hasSql: boolean) {
  const { admin, schema, newPool } = postgresFixture();
  await migrate(admin, { schema });
  const pool = newPool();
  // Two estimates of the database's clock differ, so a Job that is due for one is early for another.
  const newStore = () => postgresStore(pool, { schema, now: Date.now });
  const open = (options: object) =>
    createScheduler({ store: newStore(), onEvent() {}, ...options });
  let starts: [group: string, id: string][] = [];
  const handler = async ({ id, work, group, step, receive }: HandlerContext) => {
    if (work === "change" && group !== undefined)
      await step("start", () => void starts.push([group, id]));
    const values = [];
    for (let value: unknown = 0; value !== undefined; values.push(value)) {
      value = await receive("note", { timeoutSeconds: 0, key: `${values.length}` });
    }
    return values;
  };
  const worker = open({ work: { mail: { handler }, change: { handler, ordered: true } } });
  const web = open({ work: {} });
  await worker.runDue();

  /** A scheduler caches these responses, so each comes from a new one. */
  const get = async (path: string) => {
    const reader = open({ work: {}, authorize: () => "read" });
    const response = await reader.handler(new Request(`http://localhost/api/${path}`));
    expect(response.status).toBe(200);
    return response.text().finally(() => reader.stop());
  };
  const within = async <T>(given: string, run: (options: object) => Promise<T>) => {
    if (given !== "transaction") return run({});
    const transaction = await pool.connect();
    await transaction.query("begin");
    return run({ transaction }).finally(() =>
      transaction.query("commit").then(() => transaction.release()),
    );
  };
  async function perform(one: Call, n: number): Promise<unknown> {
    const isSql = "way" in one && one.way === "sql";
    switch (one.name) {
      case "enqueue": {
        const { name, way, work, ...options } = one;
        const job = { work, input: n, ...options };
        if (!isSql) return within(way, (own) => web.enqueue(job as never, own));
        if (!hasSql) return void (await web.enqueue(job as never));
        return void (await admin.query(`select ${schema}.enqueue($1, $2, $3)`, [work, n, options]));
      }
      case "send": {
        const { id, way, idempotencyKey } = one;
        const send = (own: object) => web.send(id, "note", n, { idempotencyKey, ...own });
        if (!isSql) return within(way, send);
        if (!hasSql) return void (await send({}));
        const values = [id, n, { idempotencyKey }];
        return void (await admin.query(`select ${schema}.send($1, 'note', $2, $3)`, values));
      }
      case "after": {
        const job = { work: "unserved", id: `after${n}`, after: [one.id] };
        const view = await within(one.way, (own) => web.enqueue(job as never, own));
        // A worker decides a dependent at a time of its own.
        await web.cancel(view.id);
        await web.delete(view.id);
        return view;
      }
      case "cancel":
      case "delete":
        return within(one.way, (own) => web[one.name as "cancel"](one.id, own));
      case "waitFor":
        return web.waitFor(one.id, { timeoutSeconds: 0 });
      case "reschedule":
        return web.reschedule(one.id, { priority: 9 });
      case "job":
      case "whyJob":
      case "promote":
      case "retry":
        return web[one.name as "job"](one.id);
      case "counts":
      case "queues":
        return web[one.name]();
      case "metrics":
        return (await get("metrics")).split("\n").filter((line) => /_(jobs|waiting)\{/.test(line));
      case "attention":
        return JSON.parse(await get("attention"));
      default:
        return web[one.name as "cancelMany"]({ work: one.work });
    }
  }
  return {
    worker,
    stop: () => Promise.all([worker.stop(), web.stop()]),
    /** A paused worker runs its background passes, but starts no Job. */
    async run(calls: readonly Call[], hasWorker: boolean) {
      starts = [];
      await admin.query(`delete from ${schema}.jobs;
        delete from ${schema}.job_data; delete from ${schema}.rollups`);
      for (const name of hasWorker ? ["mail", "change"] : []) await web.pauseWork(name as never);
      const results = [];
      for (const [n, one] of calls.entries()) {
        const result = await perform(one, n).catch(
          ({ code, stack }) => CODES[code] ?? code ?? stack,
        );
        results.push([one.name, timeless(result)]);
      }
      await web.cancelMany({ work: "unserved" });
      for (const name of ["mail", "change"]) await web.resumeWork(name as never);
      await web.promoteMany({ work: "change" });
      await web.promoteMany({ work: "mail" });
      if (!hasWorker) await worker.runDue();
      const unfinished = `select from ${schema}.jobs where status in ('pending', 'running')`;
      await expect.poll(async () => (await admin.query(unfinished)).rowCount, WAIT).toBe(0);
      const jobs = await Promise.all(IDS.map((one) => web.job(one)));
      const ends = jobs.map((job) => job && [job.status, job.input, job.result]);
      return { results, starts: starts.toSorted(([a], [b]) => a.localeCompare(b)), ends };
    },
  };
}

/** A Job from TypeScript behind one from SQL in an ordered group, which few generated programs have. */
const examples = [undefined, 3_600].flatMap((delaySeconds) => {
  const job = { name: "enqueue", work: "change", group: "acme" };
  const first = { ...job, way: "sql", id: "a", delaySeconds };
  const second = { ...job, way: "typescript", id: "b" };
  return [{ name: "whyJob", id: "b" }, { name: "metrics" }].map(
    (read) => [[first, second, read]] as [Call[]],
  );
});

it.each([false, true])(
  "calls in SQL and in TypeScript give the same results, with a worker: %s",
  async (hasWorker) => {
    const [mixed, plain] = [await openWorld(true), await openWorld(false)];
    if (hasWorker) await Promise.all([mixed.worker.start(), plain.worker.start()]);
    const law = fc.property(fc.array(call, { minLength: 12, maxLength: 24 }), async (calls) => {
      const runs = await Promise.all([mixed.run(calls, hasWorker), plain.run(calls, hasWorker)]);
      expect(runs[0]).toEqual(runs[1]);
    });
    const numRuns = Number(process.env.FC_RUNS ?? 20);
    await fc
      .assert(law, { numRuns, examples, endOnFailure: true })
      .finally(() => Promise.all([mixed.stop(), plain.stop()]));
  },
  600_000,
);

const text = fc.string({ unit: "grapheme", minLength: 1, maxLength: 20 });
const seconds = fc.constantFrom(0.0000001, 0.4, 1, 1.1, 60, 3_600.5);
const backoff = fc.constantFrom(
  { kind: "None" },
  { kind: "Constant", delaySeconds: 2 },
  { kind: "List", delaysSeconds: [1, 5] },
);
const policyOf = (duration: fc.Arbitrary<number>) => ({
  priority: fc.constantFrom(0, -3, 7),
  backoffLimit: fc.nat(5),
  backoff,
  countsLost: fc.boolean(),
  failurePolicy: fc.constantFrom(
    { rules: [{ action: "Fail", onExitCodes: { in: [3] } }] },
    { rules: [{ action: "Count", onReasons: ["nodeLost"] }] },
  ),
  activeDeadlineSeconds: duration,
  attemptDeadlineSeconds: duration,
  ttlSecondsAfterFinished: duration,
  ttlSecondsAfterSucceeded: duration,
  ttlSecondsAfterFailed: duration,
});
const computed = fc.oneof({ weight: 8, arbitrary: seconds }, fc.constant(-5));
const options = fc.tuple(
  fc.record(
    { ...policyOf(computed), group: text, unique: fc.oneof(text, fc.constant("ü".repeat(401))) },
    { requiredKeys: [] },
  ),
  fc.oneof(
    fc.constant({}),
    fc.record({ delaySeconds: computed }),
    fc.record({ startAt: fc.constantFrom("2020-01-01T00:00Z", "2040-01-01T02:00:00.5+01:00") }),
  ),
);

it("a call in SQL stores the columns, and is read as the spec, of the same call in TypeScript", async () => {
  const { admin, schema, newPool } = postgresFixture();
  await migrate(admin, { schema });
  const pool = newPool();
  const takeJob = async () => {
    const { rows } = await admin.query(`with job as (delete from ${schema}.jobs returning *)
      select to_jsonb(job) - 'seq' as row from job`);
    const { spec: _, run: __, ...columns } = rows[0].row;
    const record = jobOf(rows[0].row);
    const { unchecked, given, ...spec } = readJob(record).job.spec as EnqueuedSpec;
    const { uid, ...facts } = factsOf(record);
    return { columns, spec, given: given?.toSorted(), facts, hasUid: uid !== undefined };
  };
  const defaults = fc.option(fc.record(policyOf(seconds), { requiredKeys: [] }));
  const law = fc.property(defaults, options, async (defaults, [policy, start]) => {
    await admin.query(`delete from ${schema}.handlers`);
    const work = "Mail.send";
    let now = Date.now();
    const store = () => postgresStore(pool, { schema, now: () => now });
    const handlers = { [work]: { handler() {}, defaults } };
    const worker = defaults && createScheduler({ store: store(), work: handlers as never });
    await worker?.runDue().finally(() => worker.stop());
    const given = { ...policy, ...start, id: "a", namespace: "eu" };
    await admin.query(`select ${schema}.enqueue($1, '[1]', $2)`, [work, given]);
    const fromSql = await takeJob();
    const isExpired = [given.activeDeadlineSeconds, given.attemptDeadlineSeconds].includes(-5);
    now = fromSql.columns.created_at + (isExpired ? 1_000 : 0);
    const web = createScheduler({ store: store(), work: {} });
    const { namespace, ...job } = { ...given, work, input: [1] };
    await web.enqueue(job as never, { namespace }).finally(() => web.stop());
    expect(fromSql).toEqual(await takeJob());
  });
  await fc.assert(law, { numRuns: 15 * Number(process.env.FC_RUNS ?? 20) });
}, 600_000);
