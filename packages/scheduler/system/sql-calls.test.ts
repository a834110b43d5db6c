// `enqueue` and `send` in SQL, as a trigger or a service in another language calls them.

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import type { HandlerContext } from "../src/index.ts";
import { grantsSql, migrate, migrationSql } from "../src/postgres.ts";
import { ROUTINES_VERSION } from "../src/stores/sql/postgres-dialect.ts";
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
    expect([await count("jobs"), problems]).toEqual([1, []]);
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
    const { enqueue, newWorker } = await sqlCallsFixture();
    const backoff = { kind: "Constant", delaySeconds: 0 };
    await enqueue("mail", "implied", { backoff });
    await enqueue("mail", "never", { backoff, backoffLimit: 0 });
    const tries: unknown[] = [];
    await newWorker({ mail: ({ input }) => Promise.reject(tries.push(input)) }).runDue();
    expect(tries.sort()).toEqual([...Array(4).fill("implied"), "never"]);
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

  it("keeps the order of the calls with large inputs and several workers", async () => {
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
    [
      `send('done', 'a', null, '{"id": "x"}')`,
      "22023",
      /Use one of namespace, key, idempotencyKey/,
    ],
    [
      "send(mesh.enqueue('mail'), 'a', (repeat('[', 8000) || repeat(']', 8000))::jsonb)",
      "54000",
      /1000 levels/,
    ],
    [`enqueue('approve', null, '{"id": "done"}')`, "23505", /done is a Job of mail/],
    ["send(mesh.enqueue('mail'), 'a', to_jsonb(repeat('x', 70000)))", "54000", /at most 64/],
  ] as const) {
    const error = Object(await sql(`select mesh.${call}`).catch((thrown) => thrown));
    expect([call, error.code, typeof error.hint]).toEqual([call, code, "string"]);
    expect(`${error.message} ${error.hint}`).toMatch(text);
  }
  expect([await count("jobs"), await count("job_data")]).toEqual([1, 0]);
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
    const { sql, enqueue, newWorker, count } = await sqlCallsFixture();
    const worker = newWorker();
    for (const id of ["early", "late"]) await enqueue("approve", 2, { id });
    await worker.runDue();
    await sql(`select mesh.send('early', 'approval', '"yes"')`);
    const due = "jobs where due_at < date_part('epoch', now()) * 1000";
    await expect.poll(() => count(due), WAIT).toBe(2);
    await sql(`select mesh.send('late', 'approval', '"yes"')`);
    await worker.start();
    const jobs = await Promise.all(["early", "late"].map((id) => worker.waitFor(id)));
    expect(jobs.map(({ result }) => result)).toEqual(["yes", undefined]);
  });
});

it("TypeScript knows a Job while no worker runs", async () => {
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
    for (const call of [
      "add_job_v#('a', 'a', 'a', null, '{}', 0, 0)",
      "remove_expired_v#('a', 'a')",
    ]) {
      const text = `select ${schema}.${call.replace("#", `${ROUTINES_VERSION}`)}`;
      await expect(psql(text)).rejects.toThrow("denied for table");
    }
  });

  it("a restricted scheduler calls both functions, and an upgrade keeps grants and views", async () => {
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

it("notifies the workers of the Job's handler", async () => {
  const { newPool, schema, enqueue } = await sqlCallsFixture();
  const store = postgresStore(newPool(), { schema });
  await store.open();
  const news: unknown[] = [];
  onTestFinished(store.onNews((topic, works) => void (works && news.push([topic, works]))));
  await expect.poll(() => store.peers?.isConnected(), WAIT).toBe(true);
  await enqueue("mail", 1);
  await expect.poll(() => news, WAIT).toEqual([["jobs", ["mail"]]]);
});
