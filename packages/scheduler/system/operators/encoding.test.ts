import { readFileSync } from "node:fs";
import pg from "pg";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext, type SchedulerEvent } from "../../src/index.ts";
import type { AnyHandler } from "../../src/model/handler-context.ts";
import { migrate, migrationSql, postgresStore } from "../../src/postgres.ts";
import { fixture } from "../../test/contracts/released-store.ts";
import { freshDatabase } from "../fresh-database.ts";

/** LATIN1 has none of these but the first, and WIN1252 lacks a byte of the UTF-8 of the last. */
const TEXT = "é → 😀 Á";
const CAUSE = /PostgreSQL cannot store .* encoding .*help: .*UTF8/s;

async function poolOn(encoding: string): Promise<pg.Pool> {
  const options = `encoding '${encoding}' locale 'C' template template0`;
  const pool = new pg.Pool({ connectionString: await freshDatabase(options) });
  onTestFinished(() => pool.end());
  return pool;
}

/** A database with the tables of an earlier release. */
async function installed(encoding: string, clientEncoding = "UTF8"): Promise<pg.Pool> {
  const pool = await poolOn(encoding);
  pool.on("connect", (own) => void own.query(`set client_encoding = '${clientEncoding}'`));
  const dump = readFileSync(fixture("postgres.sql"), "utf8").replaceAll(/\P{ASCII}/gu, "x");
  const client = await pool.connect();
  await client.query(dump).finally(() => client.release(true));
  return pool;
}

function schedulerOn(pool: pg.Pool, any: AnyHandler) {
  const events: SchedulerEvent[] = [];
  const scheduler = createScheduler({
    store: postgresStore(pool),
    work: { any },
    onEvent: (event) => void events.push(event),
  });
  onTestFinished(() => scheduler.stop());
  return { scheduler, events };
}

async function inTransaction(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<unknown>) {
  const client = await pool.connect();
  await client.query("begin");
  await work(client).finally(() => client.query("commit").finally(() => client.release()));
}

describe.each(["LATIN1", "SQL_ASCII"])("an empty %s database", (encoding) => {
  const open = (pool: pg.Pool) => schedulerOn(pool, { handler() {} }).scheduler;
  it.each<[string, (pool: pg.Pool) => Promise<unknown>]>([
    ["start", (pool) => open(pool).start()],
    ["migrate", (pool) => migrate(pool)],
    ["migrationSql", (pool) => pool.query(migrationSql())],
    [
      "an enqueue in a transaction",
      (pool) =>
        inTransaction(pool, (transaction) => open(pool).enqueue({ work: "any" }, { transaction })),
    ],
  ])("is refused by %s, which creates nothing", async (_, install) => {
    const pool = await poolOn(encoding);
    const refusal = new RegExp(`has the encoding ${encoding}, but Mesh needs UTF8: .*createdb`);
    await expect(install(pool)).rejects.toThrow(refusal);
    expect((await pool.query("select from pg_namespace where nspname = 'mesh'")).rowCount).toBe(0);
  });
});

it("a store without data refuses a client_encoding that would garble its text", async () => {
  const pool = await poolOn("UTF8");
  pool.on("connect", (own) => void own.query("set client_encoding = 'WIN1252'"));
  const { scheduler } = schedulerOn(pool, { handler() {} });
  await expect(scheduler.enqueue({ work: "any" })).rejects.toThrow(/client_encoding is WIN1252/);
});

describe.each([
  ["LATIN1", "UTF8"],
  ["UTF8", "WIN1252"],
])("a %s database with tables, and client_encoding %s", (server, client) => {
  it("fails each Job with a rejected character after one attempt, and no other", async () => {
    const pool = await installed(server, client);
    const rejected: Record<string, (context: HandlerContext) => unknown> = {
      returns: () => TEXT,
      throws: () => Promise.reject(new Error(TEXT)),
      snoozes: ({ snooze }) => snooze({ seconds: 0.01, reason: TEXT }),
      "step-result": ({ step }) => step("plain", () => TEXT),
      "step-name": ({ step }) => step(TEXT, () => 1),
      async "step-error"({ step }) {
        await step("first", () => Promise.reject(new Error(TEXT))).catch(() => undefined);
        await step("later", () => 1, { delaySeconds: 0.2 });
      },
      completes: ({ complete }) =>
        inTransaction(pool, (transaction) => complete({ transaction, result: TEXT })),
    };
    const bad = Object.keys(rejected);
    const good = bad.map((id) => `beside-${id}`);
    const calls: string[] = [];
    const hooks: string[] = [];
    const { scheduler, events } = schedulerOn(pool, {
      handler: (context: HandlerContext) =>
        calls.push(context.id) && (rejected[context.id] ?? (() => "é"))(context),
      onFailed: ({ id }) => void hooks.push(id),
    });
    const ids = bad.flatMap((id) => [id, `beside-${id}`]);
    await scheduler.enqueueMany(ids.map((id) => ({ work: "any", id, backoffLimit: 3 })));
    await scheduler.start();
    for (const id of good) {
      expect(await scheduler.waitFor(id)).toMatchObject({ status: "succeeded", result: "é" });
    }
    for (const id of bad) expect((await scheduler.waitFor(id)).status, id).toBe("failed");
    const { rows } = await pool.query("select last_error from mesh.job_view where id = any($1)", [
      bad,
    ]);
    expect(rows).toEqual(bad.map(() => ({ last_error: expect.stringMatching(CAUSE) })));
    await expect.poll(() => hooks.length, { timeout: 10_000 }).toBe(bad.length);
    expect(calls.sort()).toEqual(ids.sort());
    const problems = events.filter(({ type }) => /^store/.test(type));
    expect(problems).toMatchObject(client === "UTF8" ? [] : [{ code: "clientEncoding" }]);
  });

  it("keeps progress and log lines with rejected characters", async () => {
    const { scheduler } = schedulerOn(await installed(server, client), {
      handler({ progress, log }) {
        for (const line of ["before", TEXT, "after"]) log(line);
        progress(TEXT);
      },
    });
    await scheduler.enqueue({ work: "any", id: "logs" });
    await scheduler.start();
    expect((await scheduler.waitFor("logs")).status).toBe("succeeded");
    const job = await scheduler.job("logs");
    expect(job?.progress).toBe(TEXT);
    expect(job).toMatchObject({
      logs: [{ text: "before" }, { text: TEXT }, { text: "after" }],
    });
  });

  it("refuses only the enqueue with a rejected character", async () => {
    const { scheduler } = schedulerOn(await installed(server, client), { handler() {} });
    const settled = await Promise.allSettled(
      [TEXT, "é"].map((input) => scheduler.enqueue({ work: "any", input })),
    );
    const reason = { code: "invalidArgument", message: expect.stringMatching(CAUSE) };
    expect(settled).toMatchObject([{ reason }, { status: "fulfilled" }]);
  });
});

it("a SQL_ASCII database with tables stores every character", async () => {
  const { scheduler } = schedulerOn(await installed("SQL_ASCII"), {
    handler: ({ step }) => step(TEXT, () => TEXT),
  });
  await scheduler.enqueue({ work: "any", id: "any" });
  await scheduler.start();
  expect(await scheduler.waitFor("any")).toMatchObject({ status: "succeeded", result: TEXT });
});

it("a step whose name is stored escaped does not run again", async () => {
  const pool = await installed("LATIN1");
  const { scheduler } = schedulerOn(pool, {
    async handler({ attempt, step }) {
      if (attempt > 1) return step("→", () => "again");
      await step("arrow", () => "stored");
      await pool.query("update mesh.job_data set name = $1 where name = 'arrow'", [
        '\x01"\\u2192"',
      ]);
      throw new Error("retry");
    },
  });
  await scheduler.enqueue({ work: "any", id: "steps", backoffLimit: 1 });
  await scheduler.start();
  expect(await scheduler.waitFor("steps")).toMatchObject({ result: "stored" });
});
