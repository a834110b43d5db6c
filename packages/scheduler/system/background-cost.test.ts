// What a scheduler does by itself costs the same at ten times the stored data. Each test measures
// new processes, as on a host that starts one for each `runDue`.

import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { START, WAIT } from "../test/support/exchange.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";

const DAY = 86_400_000;
const SIZES = [1_000, 10_000];

const work: Record<string, (context: HandlerContext) => unknown> = {
  mail() {},
  broken() {
    throw new Error("broken");
  },
  refund: ({ receive }: HandlerContext) => receive("approval", { timeoutSeconds: 30 * 86_400 }),
};

type Scheduler = ReturnType<typeof createScheduler<typeof work>>;

interface Scenario {
  readonly keepDays?: { readonly succeeded?: number; readonly failed?: number };
  /** Stores the rows that are then multiplied, ten days before the measurement. */
  prepare(scheduler: Scheduler): Promise<unknown>;
  /** By table, the columns in which the copy `n` differs. */
  readonly copies?: Readonly<Record<string, string>>;
  /** Only the first process with these settings has to read the rows. */
  readonly isReadOnce?: boolean;
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "successes that are kept longer than other Jobs": {
    keepDays: { succeeded: 30 },
    prepare: (scheduler) => scheduler.enqueue({ work: "mail" }),
  },
  "failures that are kept longer than other Jobs": {
    keepDays: { failed: 30 },
    prepare: (scheduler) => scheduler.enqueue({ work: "broken" }),
    isReadOnce: true,
  },
  "Jobs with a long TTL of their own": {
    prepare: (scheduler) =>
      scheduler.enqueue({ work: "mail", ttlSecondsAfterFinished: 90 * 86_400 }),
    isReadOnce: true,
  },
  "delayed Jobs with deadlines": {
    prepare: (scheduler) =>
      scheduler.enqueue({
        work: "mail",
        delaySeconds: 20 * 86_400,
        activeDeadlineSeconds: 30 * 86_400,
      }),
    isReadOnce: true,
  },
  "Jobs that wait for a message": {
    prepare: (scheduler) => scheduler.enqueue({ work: "refund" }),
    isReadOnce: true,
  },
  "Jobs that wait for a dependency": {
    prepare: (scheduler) =>
      scheduler.enqueueMany([
        { work: "elsewhere", id: "first" },
        { work: "mail", id: "second", after: ["first"] },
      ]),
    copies: { jobs: "id = id || n", dependencies: "id = id || n, after_id = after_id || n" },
    isReadOnce: true,
  },
  "schedules that are not due": {
    prepare: (scheduler) =>
      scheduler.apply({ name: "yearly", schedule: "0 0 1 1 *", jobTemplate: { work: "mail" } }),
    copies: { schedules: "uid = uid || n, name = name || n" },
    isReadOnce: true,
  },
  "paused groups": {
    prepare: (scheduler) => scheduler.pauseWork("mail", { group: "tenant" }),
    copies: { work_pauses: "group_key = group_key || n" },
  },
};

function setUp({ keepDays }: Pick<Scenario, "keepDays">) {
  const { admin, schema } = postgresFixture();
  const name = `${schema}_process`;
  /** Rows and index entries. Pages would also depend on the depth of each index. */
  const readSoFar = async (): Promise<number> => {
    const text = `select sum(pg_stat_get_tuples_returned(oid))::int as read
      from pg_class where relnamespace = '${schema}'::regnamespace`;
    return (await admin.query(text)).rows[0].read;
  };
  /** The server reports a connection's reads up to seconds late, but at the latest when it ends. */
  async function withOwnPool(use: (pool: pg.Pool) => Promise<void>): Promise<void> {
    const pool = new pg.Pool({ connectionString: serverUrl, application_name: name });
    onTestFinished(() => (pool.ending ? undefined : pool.end()));
    await use(pool);
    await pool.end();
    const open = `select from pg_stat_activity where application_name = '${name}'`;
    await expect.poll(async () => (await admin.query(open)).rowCount, WAIT).toBe(0);
  }
  const inProcess = (at: number, use: (scheduler: Scheduler) => Promise<unknown>) =>
    withOwnPool(async (pool) => {
      const store = postgresStore(pool, { schema, now: () => at });
      const scheduler = createScheduler({ store, work, keepDays, onEvent() {} });
      await use(scheduler);
      expect(await scheduler.runDue()).toMatchObject({ timedOut: false });
      await scheduler.stop();
    });
  return {
    inProcess,
    multiply: (table: string, changes: string, count: number) =>
      withOwnPool(async (pool) => {
        const { fields } = await pool.query(`select * from ${schema}.${table} limit 0`);
        const columns = fields.map(({ name }) => name).filter((column) => column !== "seq");
        await pool.query(`create temp table copies as
            select * from ${schema}.${table}, generate_series(1, ${count}) n;
          update copies set ${changes};
          insert into ${schema}.${table} (${columns}) select ${columns} from copies;
          drop table copies`);
        await pool.query(`vacuum analyze ${schema}.${table}`);
      }),
    async readsOfProcess(): Promise<number> {
      const before = await readSoFar();
      await inProcess(START + 10 * DAY, async () => {});
      return (await readSoFar()) - before;
    },
  };
}

it.each(Object.entries(SCENARIOS))("a new process does not read %s", async (_, scenario) => {
  const { prepare, copies = { jobs: "id = id || n, created_at = created_at - n / 200" } } =
    scenario;
  const reads: number[] = [];
  for (const size of SIZES) {
    const { inProcess, multiply, readsOfProcess } = setUp(scenario);
    await inProcess(START, prepare);
    for (const [table, changes] of Object.entries(copies)) await multiply(table, changes, size);
    if (scenario.isReadOnce) expect(await readsOfProcess()).toBeLessThan(5 * size);
    reads.push(await readsOfProcess());
  }
  expect(reads[0]).toBeGreaterThan(0);
  expect(reads[1]).toBeLessThan((reads[0] as number) + 300);
});
