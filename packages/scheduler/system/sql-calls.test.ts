// `enqueue` and `send` in SQL, as a trigger or a service in another language calls them.

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { createScheduler, defineWork, type HandlerContext } from "../src/index.ts";
import { grantsSql, migrate, migrationSql } from "../src/postgres.ts";
import { ROUTINES_VERSION } from "../src/stores/postgres/migrations/routines.ts";
import { intercept } from "../test/support/intercept.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { startPgBouncer } from "./pgbouncer.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";
import { sqlCallsFixture, WAIT } from "./sql-calls-fixture.ts";

it("the manual's calls and trigger run", async () => {
  const { sql, schema, begin, count, newWorker, problems } = await sqlCallsFixture();
  const page = readFileSync(new URL("../../../docs/library/sql.md", import.meta.url), "utf8");
  const blocks = page.match(/(?<=```sql\n)[^`]*mesh\.enqueue[^`]*/g) ?? [];
  const statements = [
    `set local search_path = ${schema}; create table users (id int);`,
    ...blocks,
    "insert into users values (1); commit",
  ];
  await sql(statements.join("\n"), undefined, await begin());
  await newWorker().runDue();
  expect([await count("jobs"), await count("job_data"), problems]).toEqual([2, 1, []]);
});

describe("enqueue", () => {
  it("from a trigger commits and rolls back with its row", async () => {
    const { sql, begin, newWorker, inputs, count, problems } = await sqlCallsFixture();
    await sql(`create table mesh.users (id int, email text);
      create function mesh.welcome() returns trigger language plpgsql as $$
      begin
        perform mesh.enqueue('mail', to_jsonb(new), jsonb_build_object('group', new.id::text));
        return null;
      end $$;
      create trigger welcome after insert on mesh.users
      for each row execute function mesh.welcome()`);
    await newWorker().start();
    const transaction = await begin();
    await sql("insert into mesh.users values (1, 'no@example.com')", [], transaction);
    await transaction.query("rollback");
    await sql("insert into mesh.users values (2, 'ada@example.com')");
    await expect.poll(() => inputs, WAIT).toEqual([{ id: 2, email: "ada@example.com" }]);
    expect([await count("jobs"), await count("requests"), problems]).toEqual([1, 0, []]);
  });

  it("with a list of delays waits the first, or fails if a delay would be unused", async () => {
    const { enqueue, newWorker } = await sqlCallsFixture();
    const backoff = { kind: "List", delaysSeconds: [300, 600, 900, 1200] };
    const limited = await enqueue("mail", 1, { backoff, backoffLimit: 4 });
    const unused = await enqueue("mail", 2, { backoff });
    const worker = newWorker({ mail: () => Promise.reject(new Error("down")) });
    await worker.runDue();
    expect(await worker.whyJob(limited)).toMatchObject({ reason: "backoff" });
    expect(JSON.stringify(await worker.job(unused))).toContain("add backoffLimit: 4");
  });

  it("with a backoff and no limit allows three retries", async () => {
    const { sql, newWorker } = await sqlCallsFixture();
    const backoff = { kind: "Constant", delaySeconds: 5 };
    for (const options of [{ id: "implied" }, { id: "never", backoffLimit: 0 }]) {
      await sql("select mesh.enqueue('mail', null, $1)", [JSON.stringify({ ...options, backoff })]);
    }
    await newWorker().runDue();
    const limits = "select json_agg(spec::json -> 'backoffLimit' order by id) from mesh.jobs";
    expect(await sql(limits)).toEqual([3, 0]);
  });

  it("takes natural arguments", async () => {
    const { sql, newWorker, inputs } = await sqlCallsFixture();
    for (const call of [
      "'mail'",
      "'mail', 'null', null",
      `'mail', '{"a": 1}', '{}'`,
      "'mail', row_to_json(row(2))::jsonb, jsonb_build_object('id', null, 'startAt', now())",
      `options => '{"priority": 0}', work => 'mail'::varchar, input => to_jsonb('three'::text)`,
    ]) {
      await sql(`select mesh.enqueue(${call})`);
    }
    await newWorker().runDue({ concurrency: 1 });
    expect(inputs).toEqual([undefined, null, { a: 1 }, { f1: 2 }, "three"]);
  });

  it("stores what the same call in TypeScript stores, with the handler's defaults", async () => {
    const { enqueue, newWorker, sql } = await sqlCallsFixture();
    await newWorker({ mail: { handler() {}, defaults: { attemptDeadlineSeconds: 9 } } }).runDue();
    const other = newWorker({ other() {} });
    const options = {
      group: "acme",
      priority: -3,
      startAt: "2100-01-01T02:00+01:00",
      backoffLimit: 4,
      backoff: { kind: "Constant", delaySeconds: 2 },
      countsLost: true,
      ttlSecondsAfterFailed: 1.5,
    };
    await enqueue("mail", [1], { ...options, id: "sql", namespace: "eu" });
    await other.runDue();
    await other.enqueue({ ...options, work: "mail", input: [1], id: "ts" } as never, {
      namespace: "eu",
    });
    const stored = (id: string) =>
      sql(
        `select jsonb_build_array(spec::jsonb, due_at, group_key, priority, lane)
        from mesh.jobs where namespace = 'eu' and id = $1`,
        [id],
      );
    expect(await stored("sql")).toEqual(await stored("ts"));
    expect((await stored("sql"))[0]).toMatchObject({ attemptDeadlineSeconds: 9, backoffLimit: 4 });
  });

  it("counts a delay from the call", async () => {
    const { enqueue, newWorker, sql, inputs } = await sqlCallsFixture();
    await enqueue("mail", "due", { delaySeconds: 3_000 });
    await enqueue("mail", "not due", { delaySeconds: 4_000 });
    await sql("update mesh.requests set called_at = called_at - 3600000");
    await newWorker().runDue();
    expect(inputs).toEqual(["due"]);
  });

  it("leaves the schema of the input to the worker that runs the Job", async () => {
    const { enqueue, newWorker } = await sqlCallsFixture();
    const worker = newWorker({ mail: { input: z.object({ to: z.string() }), handler() {} } });
    const id = await enqueue("mail", { to: 7 });
    await worker.runDue();
    const job = await worker.job(id);
    expect([job?.status, JSON.stringify(job)]).toEqual(["failed", expect.stringMatching("string")]);
  });

  it("keeps any text as data", async () => {
    const { enqueue, sql, newWorker, inputs, problems } = await sqlCallsFixture();
    const text = `'); drop table jobs; -- $1 $$ %s \\u0000 \\ " /* guard */ \n é 😀`;
    const date = "2026-01-01T00:00:00.000Z";
    const values = [
      text,
      { dates: [["at"]], at: date, toJSON: "x", error: "x", work: "other", uid: text },
      JSON.parse('{"__proto__": {"isAdmin": true}, "constructor": {"prototype": 1}}'),
    ];
    const name = text.replace("\n", "");
    for (const [i, value] of values.entries()) {
      await enqueue("mail", value, { id: name + i, group: name, unique: name + i });
      const id = await enqueue("approve", null, { id: `approve${i}` });
      await sql("select mesh.send($1, 'approval', $2)", [id, JSON.stringify(value)]);
    }
    const worker = newWorker();
    await worker.runDue();
    const jobs = await Promise.all(values.map((_, i) => worker.job(`approve${i}`)));
    const expected = JSON.stringify(await sql("select $1::jsonb", [JSON.stringify(values)]));
    expect(JSON.stringify(inputs)).toBe(expected);
    expect(JSON.stringify(jobs.map((job) => job?.result))).toBe(expected);
    expect([typeof Object(inputs[1]).at, Object(inputs[2]).isAdmin]).toEqual(["string", undefined]);
    expect(problems).toEqual([]);
  });

  it("keeps the order of the calls over pages of large inputs and several workers", async () => {
    const { sql, newWorker, problems } = await sqlCallsFixture();
    const order: number[] = [];
    const handler = ({ input }: HandlerContext) => void order.push(Object(input).n);
    const work = { mail: { handler, ordered: true } };
    await Promise.all([newWorker(work).start(), newWorker({ ...work, other() {} }).start()]);
    await sql(`select mesh.enqueue('mail',
      jsonb_build_object('n', n, 'text', repeat('x', 250000)), '{"group": "a"}')
      from generate_series(0, 39) n`);
    await expect.poll(() => order, WAIT).toEqual([...Array(40).keys()]);
    expect(problems).toEqual([]);
  });
});

it("a wrong call raises an error with a hint, and writes nothing", async () => {
  const { sql, enqueue, newWorker, count } = await sqlCallsFixture();
  await enqueue("mail", 1, { id: "done" });
  await newWorker().runDue();
  const options = (json: string): string => `enqueue('mail', null, '${json}')`;
  for (const [call, code, text] of [
    ["enqueue(null)", "22023", /^work must be a string of 1 to 500 .* found null/],
    ["enqueue(e'a\\nb')", "22023", /without control characters/],
    [options("[]"), "22023", /options must be a JSON object/],
    [options('{"delay": null}'), "22023", /unknown option "delay" Use one of id, .*delaySeconds/],
    [options('{"dates": [[]]}'), "22023", /unknown option "dates"/],
    [options('{"namespace": "EU"}'), "22023", /namespace must be 1 to 63 lower-case/],
    [options('{"id": ""}'), "22023", /id must be a string/],
    [options('{"group": 7}'), "22023", /group must be a string .* found 7 Cast it to text/],
    [options('{"priority": 1.5}'), "22023", /priority must be a whole number/],
    [options('{"backoffLimit": "3"}'), "22023", /backoffLimit must be a whole number/],
    [options('{"delaySeconds": 1e12}'), "22023", /delaySeconds must be a number of seconds/],
    [options('{"countsLost": 1}'), "22023", /countsLost must be true or false/],
    [options('{"startAt": "2030-01-01T00:00:00"}'), "22023", /offset .* Pass a timestamptz/],
    [options('{"startAt": 1800000000}'), "22023", /startAt must be epoch milliseconds/],
    [options('{"startAt": 1.8e12, "delaySeconds": 1}'), "22023", /cannot be combined/],
    ["enqueue('mail', to_jsonb(repeat('x', 300000)))", "54000", /input has 293 KiB, at most 255/],
    ["enqueue('mail', (repeat('[', 40) || repeat(']', 40))::jsonb)", "54000", /32 levels/],
    ["send('none', 'approval')", "P0002", /there is no Job none in default/],
    [`send('done', 'approval', null, '{"namespace": "eu"}')`, "P0002", /no Job done in eu/],
    ["send('done', 'approval')", "55000", /the Job has finished/],
    ["send('done', '')", "22023", /name must be a string/],
    [`send('done', 'a', null, '{"id": "x"}')`, "22023", /Use one of namespace, idempotencyKey/],
    ["send(mesh.enqueue('mail'), 'a', to_jsonb(repeat('x', 70000)))", "54000", /at most 64/],
  ] as const) {
    const error = Object(await sql(`select mesh.${call}`).catch((thrown) => thrown));
    expect([call, error.code, typeof error.hint]).toEqual([call, code, "string"]);
    expect(`${error.message} ${error.hint}`).toMatch(text);
  }
  expect(await count("requests")).toBe(0);
});

describe("a request that a worker cannot convert", () => {
  it("is reported with its reason, and blocks no other", async () => {
    const { enqueue, sql, newWorker, inputs, problems, count } = await sqlCallsFixture();
    await sql("alter table mesh.jobs add constraint no_spam check (id <> 'spam')");
    await enqueue("mail", 1, { id: "first" });
    await enqueue("approve", null, { unique: "key" });
    await enqueue("mail", 0, { id: "backoff", backoff: { kind: "Sometimes" } });
    await enqueue("mail", 0, { id: "report-202601010000" });
    await enqueue("mail", 2);
    await enqueue("mail", 0, { id: "spam" });
    await expect(enqueue("approve", 0, { id: "first" })).rejects.toMatchObject({ code: "23505" });
    await enqueue("mail", 0, { id: "first" });
    await enqueue("approve", null, { id: "duplicate", unique: "key" });
    await sql("select mesh.send('duplicate', 'approval')");
    await enqueue("mail", 3);
    await newWorker().runDue({ concurrency: 1 });
    expect(inputs.toSorted()).toEqual([1, 2, 3]);
    expect(problems.map(({ code }) => code)).toEqual(Array(4).fill("requestRejected"));
    expect(Object.fromEntries(problems.map(({ jobId, message }) => [jobId, message]))).toEqual({
      backoff: expect.stringContaining("Sometimes"),
      "report-202601010000": expect.stringContaining("could belong to a schedule's run"),
      spam: expect.stringContaining("no_spam"),
      duplicate: expect.stringMatching(/"approval" was not sent .* duplicate of a unique key/),
    });
    expect(await count("requests")).toBe(0);
  });

  it.each([{ id: "held" }, { unique: "held" }])(
    "waits with its messages while a transaction holds %o",
    async (key) => {
      const { enqueue, sql, begin, newWorker, inputs, problems, count } = await sqlCallsFixture();
      const worker = newWorker();
      await worker.counts();
      const transaction = await begin();
      await worker.enqueue({ work: "approve", ...key }, { transaction });
      await enqueue("mail", 1);
      const id = await enqueue("approve", null, key);
      await enqueue("mail", 2);
      await worker.start();
      await expect.poll(() => inputs, WAIT).toEqual([1, 2]);
      await sql(`select mesh.send($1, 'approval', '"yes"'), mesh.enqueue('mail', '3')`, [id]);
      await expect.poll(() => inputs, WAIT).toEqual([1, 2, 3]);
      expect(await count("requests")).toBe(2);
      await transaction.query("rollback");
      expect(await worker.waitFor(id)).toMatchObject({ result: "yes" });
      expect(problems).toEqual([]);
    },
  );
});

describe("send", () => {
  it("reaches a Job of the same transaction, of the previous one, and one that waits", async () => {
    const { sql, enqueue, newWorker, count } = await sqlCallsFixture();
    const send = (id: string, value: number) =>
      sql("select mesh.send($1, 'approval', $2)", [id, value]);
    await sql(`select mesh.send(mesh.enqueue('approve', null, '{"id": "a"}'), 'approval', '1')`);
    await send(await enqueue("approve", null, { id: "b" }), 2);
    await enqueue("approve", null, { id: "c" });
    const worker = newWorker();
    await worker.start();
    await expect.poll(() => count("jobs where id = 'c' and due_at > created_at"), WAIT).toBe(1);
    await send("c", 3);
    const jobs = await Promise.all(["a", "b", "c"].map((id) => worker.waitFor(id)));
    expect(jobs.map(({ result }) => result)).toEqual([1, 2, 3]);
  });

  it("drops a repeated idempotencyKey, also once the Job has finished", async () => {
    const { sql, enqueue, newWorker, count, problems } = await sqlCallsFixture();
    const id = await enqueue("approve", null);
    const send = () =>
      sql(`select mesh.send($1, 'approval', '1', '{"idempotencyKey": "k"}')`, [id]);
    await send().then(send);
    await newWorker().runDue();
    await send();
    expect(await count("jobs where status = 'succeeded'")).toBe(1);
    expect([await count("job_data where kind = 'message'"), problems]).toEqual([1, []]);
  });

  it("is in time by the time of the call, though no worker runs until after the timeout", async () => {
    const { sql, enqueue, newWorker, count, begin, schema } = await sqlCallsFixture();
    const worker = newWorker();
    for (const id of ["early", "late"]) await enqueue("approve", 2, { id });
    await worker.runDue();
    await sql(`select mesh.send('early', 'approval', '"yes"')`);
    const due = "jobs where due_at < date_part('epoch', now()) * 1000";
    await expect.poll(() => count(due), WAIT).toBe(2);
    await sql(`select mesh.send('late', 'approval', '"yes"')`);
    // As another worker's long page would, this lets the claim come before the conversion.
    const converter = await begin();
    await converter.query(
      `select pg_advisory_xact_lock(hashtext('mesh:requests'), '${schema}.requests'::regclass::int)`,
    );
    await worker.start();
    await expect.poll(() => count(due), WAIT).toBe(0);
    await converter.query("rollback");
    const jobs = await Promise.all(["early", "late"].map((id) => worker.waitFor(id)));
    expect(jobs.map(({ result }) => result)).toEqual(["yes", undefined]);
  });
});

it("TypeScript knows a Job before any worker has converted its request", async () => {
  const { enqueue, newWorker } = await sqlCallsFixture();
  const web = newWorker({});
  expect(await web.job(await enqueue("mail", 1))).toMatchObject({ status: "pending" });
  expect(await web.cancel(await enqueue("mail", 2))).toBe(true);
  expect(await web.send(await enqueue("approve", null), "approval", 1)).toEqual({ isNew: true });
  const id = await enqueue("mail", 3);
  await expect(web.waitFor(id, { timeoutSeconds: 0 })).rejects.toMatchObject({ code: "timeout" });
  const [job] = await Promise.all([web.waitFor(id), newWorker().runDue()]);
  expect(job.status).toBe("succeeded");
  expect(await web.job("none")).toBeUndefined();
  await expect(web.waitFor("none")).rejects.toMatchObject({ code: "notFound" });
});

describe("roles", () => {
  /** Call it before the fixture, so that the role is dropped after the schema. */
  async function newRole(name: string) {
    const { admin } = postgresFixture();
    const role = `${name}_${process.pid}`;
    await admin.query(`create role ${role} login password 'test'`);
    onTestFinished(async () => void (await admin.query(`drop role ${role}`)));
    const url = Object.assign(new URL(serverUrl), { username: role, password: "test" }).href;
    return { role, url };
  }

  it("psql enqueues and sends with enqueueOnly, and can use no table", async () => {
    const { role, url } = await newRole("billing");
    const { admin, schema, sql, newWorker } = await sqlCallsFixture();
    const program = join(process.env.MESH_TEST_POSTGRES_BIN ?? "", "psql");
    const psql = async (text: string) =>
      (await promisify(execFile)(program, ["-XAt", "-c", text, url])).stdout.trim();
    await admin.query(`grant usage on schema ${schema} to ${role}`);
    for (const call of ["enqueue('mail')", "send('a', 'b')"]) {
      await expect(psql(`select ${schema}.${call}`)).rejects.toThrow("denied for function");
    }
    await admin.query(`revoke usage on schema ${schema} from ${role}`);
    await admin.query(grantsSql({ schema, role, enqueueOnly: true }));
    const id = await psql(`select ${schema}.enqueue('approve')`);
    await psql(`select ${schema}.send('${id}', 'approval', '{"by": "editor"}')`);
    const worker = newWorker();
    await worker.runDue();
    expect(await worker.job(id)).toMatchObject({ result: { by: "editor" } });
    const usable = `select count(*)::int from pg_class
      where relnamespace = '${schema}'::regnamespace and relkind in ('r', 'v', 'S')
        and has_table_privilege('${role}', oid, 'select, insert, update, delete, truncate')`;
    expect(await sql(usable)).toBe(0);
    for (const call of ["take_requests_v#(1, 1)", "add_request_v#('job', 'a', 'b', '', '{}')"]) {
      const text = `select ${schema}.${call.replace("#", `${ROUTINES_VERSION}`)}`;
      await expect(psql(text)).rejects.toThrow("denied for table requests");
    }
  });

  it("a restricted scheduler calls and converts, and an upgrade keeps grants and views", async () => {
    const [app, billing] = [await newRole("app"), await newRole("caller")];
    const { admin, schema, sql, newPool, newWorker, inputs } = await sqlCallsFixture();
    await admin.query(`drop schema ${schema} cascade`);
    const mentions = new RegExp(`(_v|routines version |::int >= )${ROUTINES_VERSION}\\b`, "g");
    await admin.query(migrationSql({ schema }).replace(mentions, (_, prefix) => `${prefix}1`));
    await admin.query(grantsSql({ schema, role: app.role }));
    await admin.query(grantsSql({ schema, role: billing.role, enqueueOnly: true }));
    await sql("create view mesh.dependent as select mesh.enqueue('mail', '0')");
    await migrate(admin, { schema });
    await sql("select * from mesh.dependent");
    for (const [i, { url }] of [app, billing].entries()) {
      await sql("select mesh.enqueue('mail', $1)", [i + 1], newPool({ connectionString: url }));
    }
    await newWorker(undefined, newPool({ connectionString: app.url })).runDue({ concurrency: 1 });
    expect(inputs).toEqual([0, 1, 2]);
  });
});

it.each([true, false])("works through PgBouncer, with listen: %s", async (hasListen) => {
  const bouncer = await startPgBouncer(serverUrl);
  onTestFinished(() => bouncer.stop());
  const { sql, newPool, newWorker, problems } = await sqlCallsFixture();
  const pool = newPool({ connectionString: bouncer.url });
  const worker = newWorker(undefined, pool, hasListen ? newPool() : undefined);
  await worker.start();
  for (const value of [1, 2]) {
    const id = await sql("select mesh.enqueue('approve')", [], pool);
    await sql("select mesh.send($1, 'approval', $2)", [id, value], pool);
    expect(await worker.waitFor(id)).toMatchObject({ result: value });
  }
  expect(problems).toEqual([]);
});

it("a notification starts the conversion without the probe", async () => {
  const { newPool, schema, enqueue, count } = await sqlCallsFixture();
  const store = postgresStore(newPool(), { schema });
  const jobData = { settle: async () => undefined };
  const worker = createScheduler({ store: intercept(store, { jobData }), work: { mail() {} } });
  onTestFinished(() => worker.stop());
  await worker.start();
  await expect.poll(() => store.peers?.isConnected(), WAIT).toBe(true);
  await enqueue("mail", 1);
  await expect.poll(() => count("jobs where status = 'succeeded'"), WAIT).toBe(1);
});

it("a worker sends no statement for requests until there is one", async () => {
  const { newPool, newWorker, enqueue } = await sqlCallsFixture();
  const statements: string[] = [];
  const pool = newPool().on("connect", (client) => {
    const query = client.query.bind(client) as (...given: unknown[]) => unknown;
    Object.assign(client, {
      query(...given: { text?: string }[]) {
        statements.push(given[0]?.text ?? "");
        return query(...given);
      },
    });
  });
  /** The probe and the read of messages are sent anyway. */
  const ofRequests = () =>
    statements.filter((text) => /_requests_v\d+\(\$|hasRequest/.test(text)).length;
  const worker = newWorker(undefined, pool);
  await worker.start();
  const { id } = await worker.enqueue({ work: "approve" });
  await worker.send(id, "approval", 1);
  await worker.waitFor(id);
  await worker.job(id);
  await worker.stop();
  await worker.runDue();
  expect(ofRequests()).toBe(0);
  await enqueue("mail", 1);
  await worker.runDue();
  expect(ofRequests()).toBe(1);
});

describe("with a contract", () => {
  const refund = defineWork({
    messages: { approval: z.object({ by: z.string() }) },
    defaults: { priority: 1 },
  });
  const work = defineWork({
    ...refund,
    defaults: { priority: 7 },
    handler: ({ receive }) => receive("approval", { timeoutSeconds: 600 }),
  });

  it("a Job gets its worker's defaults, also if a web process converts it", async () => {
    const { enqueue, newWorker } = await sqlCallsFixture();
    await newWorker({ refund: work }).runDue();
    const id = await enqueue("refund", null);
    expect(await newWorker({ refund }).job(id)).toMatchObject({ priority: 7 });
  });
});
