import { expect, it, onTestFinished } from "vitest";
import { WAIT } from "../test/support/exchange.ts";
import { EVERY_CALL, PRINTED_BY_EVERY_CALL, runScript } from "../test/support/script.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const prelude = (schema: string, config: object = {}): string => `import pg from "pg";
  const pool = new pg.Pool(${JSON.stringify({ connectionString: serverUrl, ...config })});
  const store = postgresStore(pool, { schema: "${schema}" });
  const scheduler = createScheduler({ store, work: { mail() {} }, authorize: () => true });`;

it("a script that enqueues and ends its pool wakes the workers and exits", async () => {
  const { schema, admin } = postgresFixture();
  const listener = await admin.connect();
  onTestFinished(() => listener.release(true));
  const payloads: unknown[] = [];
  listener.on("notification", ({ payload }) => payloads.push(payload));
  await listener.query(`listen ${schema}_news`);
  const program = `${prelude(schema)} await scheduler.enqueue({ work: "mail" }); await pool.end()`;
  expect(await runScript(program)).toEqual([]);
  await expect.poll(() => payloads, WAIT).toEqual([expect.stringMatching(/^jobs .*"mail"/)]);
});

it.each([
  ["ends its pool", "await pool.end()"],
  ["leaves its pool open", ""],
])("a script that %s exits after its last call, and no sooner", async (_, end) => {
  const program = `${prelude(postgresFixture().schema)} ${EVERY_CALL}; ${end};
    console.log("allowExitOnIdle", pool.options.allowExitOnIdle)`;
  expect(await runScript(program)).toEqual([...PRINTED_BY_EVERY_CALL, "allowExitOnIdle false"]);
});

it.each([
  ["an idle client", "", ""],
  ["a busy client", "const client = await pool.connect()", "client.release()"],
])("a call that waits for %s rejects when the pool ends", async (_, before, after) => {
  const printed = await runScript(`${prelude(postgresFixture().schema, { max: 1 })}
    await scheduler.counts();
    ${before};
    const pending = store.loadJobs([{ namespace: "default", id: "a" }]);
    pending.catch(({ reason }) => console.log(reason));
    const ended = pool.end();
    ${after};
    await ended`);
  expect(printed).toEqual(["cannot connect to PostgreSQL: the pool was ended"]);
});
