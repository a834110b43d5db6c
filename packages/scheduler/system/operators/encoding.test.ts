import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type SchedulerEvent } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import { freshDatabase } from "../fresh-database.ts";

/** LATIN1 has none of these but the first, and WIN1252 lacks a byte of the UTF-8 of the last. */
const TEXT = "é → 😀 Á";

it.each([
  ["LATIN1", "UTF8", true],
  ["WIN1252", "UTF8", true],
  ["SQL_ASCII", "UTF8", false],
  ["UTF8", "WIN1252", true],
])("in %s with client_encoding %s, every attempt is stored", async (server, client, refuses) => {
  const connectionString = await freshDatabase(
    `encoding '${server}' locale 'C' template template0`,
  );
  const pool = new pg.Pool({ connectionString });
  pool.on("connect", (own) => void own.query(`set client_encoding = '${client}'`));
  onTestFinished(() => pool.end());
  const calls: unknown[] = [];
  const events: SchedulerEvent[] = [];
  const handler = async ({ runId, attempt, step, progress, log, complete }: JobContext) => {
    calls.push(runId);
    if (runId === "throws-é") throw new Error(TEXT);
    if (runId === "returns") return TEXT;
    if (runId === "completes") {
      const transaction = await pool.connect();
      await transaction.query("begin");
      await complete({ transaction, result: TEXT });
      return void (await transaction.query("commit").finally(() => transaction.release()));
    }
    const value = await step(TEXT, () => calls.push("step") && TEXT);
    progress(TEXT);
    log(TEXT);
    if (attempt === 1) throw new Error(TEXT);
    return value;
  };
  const scheduler = createScheduler({
    store: postgresStore(pool),
    work: { any: { handler } },
    onEvent: (event) => void events.push(event),
  });
  onTestFinished(() => scheduler.stop());
  const ids = ["throws-é", "returns", "completes", "steps"];
  await scheduler.enqueueMany(
    ids.map((id) => ({ work: "any", id, backoffLimit: Number(id === "steps") })),
  );
  await scheduler.start();
  const [thrown, ...others] = await Promise.all(ids.map((id) => scheduler.waitFor(id)));
  expect(calls.sort()).toEqual(["completes", "returns", "step", "steps", "steps", "throws-é"]);
  expect(thrown?.status).toBe("failed");
  expect(others).toMatchObject(others.map(() => ({ status: "succeeded", result: TEXT })));
  expect(await scheduler.job("steps")).toMatchObject({ progress: TEXT });
  const { rows } = await pool.query("select last_error from mesh.job_view where id = 'throws-é'");
  const changed = "select id from mesh.jobs where strpos(history, '\"id\":\"' || id || '\"') = 0";
  expect((await pool.query(changed)).rows).toEqual([]);
  expect(rows[0].last_error).toContain(refuses ? "\\u2192" : "→");
  const problems = events.filter(({ type }) => /^store|problem/.test(type));
  expect(problems).toMatchObject(client === "UTF8" ? [] : [{ code: "clientEncoding" }]);

  const [odd, plain] = await Promise.allSettled(
    [TEXT, "é"].map((input) => scheduler.enqueue({ work: "other" as "any", input })),
  );
  expect(plain?.status).toBe("fulfilled");
  const reason = { code: "invalidArgument", message: expect.stringMatching(/encoding.*help:/s) };
  expect(odd).toMatchObject(refuses ? { reason } : { status: "fulfilled" });
});
