// On PostgreSQL, the migration does not wait for older processes: it fences them.

import type { JobContext, Scheduler, SchedulerEvent } from "@mesh/scheduler";
import { describe, expect, it, onTestFinished } from "vitest";
import { WAIT } from "../../test/support/exchange.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";
import { buildRelease, buildWorkTree, type Release } from "./releases.ts";

const FENCED = /a newer release .* has migrated the tables, .*: stop it, and start that release/;
const current = await buildWorkTree();
const lastRelease = await buildRelease("404e81f9");
const releases = [
  ["preview 5", await buildRelease("c91b7496")],
  ["0.5.0", await buildRelease("5172e100")],
  ["0.6.0", lastRelease],
] as const;

function setUp() {
  const fixture = postgresFixture();
  const { schema, newPool } = fixture;
  function connect(release: Release, work: object, options = {}, pool = newPool({ max: 4 })) {
    const problems: string[] = [];
    const onEvent = ({ type, message }: SchedulerEvent): void => {
      if (/problem|failed|unreachable/.test(type)) problems.push(message);
    };
    const store = release.postgresStore(pool, { schema, ...options });
    const scheduler: Scheduler = release.createScheduler({ store, work, onEvent } as never);
    onTestFinished(() => scheduler.stop());
    return { scheduler, problems };
  }
  return { ...fixture, connect };
}

describe.each(releases)("a process of %s", (_, release) => {
  it.each(["migrate", "migrationSql"] as const)("is refused after %s", async (call) => {
    const { admin, schema, connect } = setUp();
    await release.migrate(admin, { schema });
    if (call === "migrate") await current.migrate(admin, { schema });
    else await admin.query(current.migrationSql({ schema }));
    const newer = { code: "newer", help: expect.stringContaining("install that release") };
    for (const migrate of [true, false]) {
      await expect(connect(release, {}, { migrate }).scheduler.start()).rejects.toMatchObject(
        newer,
      );
    }
    // Its own migration must not bring back the claim either.
    await admin.query(release.migrationSql({ schema }));
    const claims = `select prosrc ~ 'a newer release' as is_fenced from pg_proc
      where pronamespace = '${schema}'::regnamespace and proname ~ '^claim_v' order by oid`;
    expect((await admin.query(claims)).rows).toEqual([{ is_fenced: true }, { is_fenced: false }]);
    await connect(current, {}, { migrate: false }).scheduler.start();
  });

  it("that is running stores its result, claims no more, and says what to do", async () => {
    const { connect } = setUp();
    const ends: ((result: string) => void)[] = [];
    const handler = () => new Promise((end) => ends.push(end));
    const old = connect(release, { task: { handler } });
    await old.scheduler.enqueueMany(["held", "next"].map((id) => ({ id, work: "task" })));
    await old.scheduler.start({ concurrency: 1, prefetch: false });
    await expect.poll(() => ends, WAIT).toHaveLength(1);

    const { scheduler } = connect(current, { task: { handler: () => "newer" } });
    expect(await scheduler.job("held")).toMatchObject({ status: "running" });
    ends[0]?.("older");
    // The background work of 0.5.0 can also report that its table `requests` is gone.
    await expect.poll(() => old.problems, WAIT).toContainEqual(expect.stringMatching(FENCED));
    expect(await scheduler.waitFor("held")).toMatchObject({ result: "older", attempts: 1 });
    await scheduler.runDue();
    expect(await scheduler.job("next")).toMatchObject({ result: "newer", attempts: 1 });
    expect(ends).toHaveLength(1);
  });

  it("that has the store open neither decides nor edits a schedule", async () => {
    const { connect } = setUp();
    let at = Date.parse("2026-03-02T10:30Z");
    const clock = { now: () => at };
    const hourly = { name: "hourly", schedule: "0 * * * *", jobTemplate: { work: "task" } };
    const old = connect(release, {}, clock).scheduler;
    await old.apply(hourly);
    const { scheduler } = connect(current, { task() {} }, clock);
    await scheduler.counts();

    at += 3_600_000;
    await expect(old.runDue()).rejects.toThrow(FENCED);
    await expect(old.apply({ ...hourly, schedule: "5 * * * *" })).rejects.toThrow(FENCED);
    expect(await scheduler.runs()).toEqual([]);
    await scheduler.runDue();
    expect(await scheduler.runs()).toMatchObject([{ status: "succeeded" }]);
  });

  it("under load hands over to the new release, and each Job runs once", async () => {
    const { connect } = setUp();
    const ran = { older: [] as unknown[], newer: [] as unknown[] };
    const workOf = (inputs: unknown[]) => {
      const handler = async ({ input }: JobContext): Promise<void> => {
        inputs.push(input);
        await new Promise((resolve) => setTimeout(resolve, 20));
      };
      return { plain: { handler }, ordered: { handler, ordered: true } };
    };
    const old = connect(release, workOf(ran.older)).scheduler;
    const others = [1, 2].map(() => connect(release, workOf(ran.older)).scheduler);
    for (const worker of [old, ...others]) await worker.start({ concurrency: 4 });
    const fresh = connect(current, workOf(ran.newer));
    const inputs: number[] = [];
    async function enqueuePage(): Promise<void> {
      const jobs = Array.from({ length: 10 }, (_, i) => ({
        input: inputs.push(inputs.length) - 1,
        ...(i % 2 ? { work: "plain" } : { work: "ordered", group: `${i}` }),
      }));
      await old.enqueueMany(jobs);
      await expect
        .poll(() => inputs.length - ran.older.length - ran.newer.length, WAIT)
        .toBeLessThan(50);
    }
    while (ran.older.length < 50) await enqueuePage();
    const started = fresh.scheduler.start();
    while (ran.newer.length < 50) await enqueuePage();
    await started;

    const succeeded = async () =>
      Object.values(await fresh.scheduler.counts()).reduce((sum, one) => sum + one.succeeded, 0);
    await expect.poll(succeeded, { timeout: 90_000 }).toBe(inputs.length);
    expect([...ran.older, ...ran.newer].sort()).toEqual(inputs.sort());
    expect(fresh.problems).toEqual([]);
  });
});

it("a restricted role gets the same refusal, and runs the new release after its grants", async () => {
  const { admin, schema, newPool, connect } = setUp();
  const role = `${schema}_app`;
  await lastRelease.migrate(admin, { schema });
  await admin.query(`create role ${role} login; ${lastRelease.grantsSql({ schema, role })}`);
  onTestFinished(async () => void (await admin.query(`drop owned by ${role}; drop role ${role}`)));
  const url = new URL(serverUrl);
  url.username = role;
  const pool = newPool({ connectionString: url.href });
  const old = connect(lastRelease, { task() {} }, {}, pool).scheduler;
  await old.apply({ name: "yearly", schedule: "0 0 1 1 *", jobTemplate: { work: "task" } });

  await current.migrate(admin, { schema });
  await admin.query(`revoke execute on all functions in schema ${schema} from public;
    ${current.grantsSql({ schema, role })}`);
  const { scheduler } = connect(current, { task() {} }, { migrate: false }, pool);
  await scheduler.trigger("yearly");
  await expect(old.runDue()).rejects.toThrow(FENCED);
  expect(await scheduler.runDue()).toMatchObject({ count: 1 });
});

it("a logical replica that was migrated first accepts the steps of its publisher", async () => {
  const { admin, schema } = postgresFixture();
  await lastRelease.migrate(admin, { schema });
  await admin.query(current.migrationSql({ schema }));
  const count = async () => (await admin.query(`select from ${schema}.steps`)).rowCount as number;
  const recorded = await count();
  // A subscription applies its rows in this role.
  await admin.query(`begin; set local session_replication_role = replica;
    insert into ${schema}.steps select generate_series(27, ${recorded + 1}); commit`);
  expect(await count()).toBe(recorded + 1);
});
