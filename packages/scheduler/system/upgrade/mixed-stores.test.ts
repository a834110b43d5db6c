import fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { migrate } from "../../src/postgres.ts";
import { schedulerMigrations } from "../../src/stores/postgres/migrations/list.ts";
import { postgresTarget } from "../../src/stores/postgres/migrations/script.ts";
import { driverOf, START, WAIT } from "../../test/support/exchange.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";
import { buildReleases, type Release, ROLLING_RELEASES } from "./releases.ts";

const builds = await Promise.all(
  ROLLING_RELEASES.map(async (commit) => ({ commit, ...(await buildReleases(commit)) })),
);
type Name = "previous" | "current";

const STEP = fc.record({
  by: fc.constantFrom<Name>("previous", "current"),
  added: fc.array(fc.record({ group: fc.constantFrom("x", "y", "z"), priority: fc.nat(2) }), {
    maxLength: 2,
  }),
  ends: fc.nat(3),
  slots: fc.nat(3),
  mayReserve: fc.boolean(),
});

const schemas = builds.flatMap((build) =>
  (["previous", "current"] as const).map((creator) => [build.commit, creator, build] as const),
);

describe.each(schemas)("beside %s, on a schema of the %s release", (_, creator, releases) => {
  it.each<FlowLimits>([
    { ordered: true },
    { concurrency: { perGroup: 2 } },
    { concurrency: { perGroup: 2, global: 3 } },
  ])("the claims of both keep %j, and after a rollback no Job needs a repair", async (limits) => {
    const { newPool, schema } = postgresFixture();
    const open = (name: Name) =>
      driverOf(releases[name].postgresStore(newPool(), { schema, now: () => START }), {
        a: limits,
      });
    await open(creator);
    const drivers = { current: await open("current"), previous: await open("previous") };
    const { perGroup = 1, global = Infinity } = limits.concurrency ?? {};
    const waiting: { id: string; group: string; priority: number }[] = [];
    const running: { group: string; record: JobRecord }[] = [];

    async function exchange(by: Name, ends: number, slots: number): Promise<void> {
      const ended = running.splice(0, ends).map(({ record }) => record);
      for (const { record } of (await drivers[by].exchange(slots, ended)).jobs) {
        const job = waiting.find(({ id }) => id === record.id) ?? expect.fail("claimed twice");
        const inGroup = ({ group }: { group: string }) => group === job.group;
        const inOrder = limits.ordered
          ? waiting
          : waiting.toSorted((a, b) => b.priority - a.priority);
        expect(job).toBe(inOrder.find(inGroup));
        waiting.splice(waiting.indexOf(job), 1);
        running.push({ ...job, record: { ...record, worker: "driver", claimedAt: START } });
        expect(running.filter(inGroup).length).toBeLessThanOrEqual(perGroup);
        expect(running.length).toBeLessThanOrEqual(global);
      }
    }

    for (const { by, added, ends, slots, mayReserve } of fc.sample(STEP, {
      numRuns: 150,
      seed: 1,
    })) {
      for (const job of added) {
        const { id } = await drivers[by].producer.enqueue({ work: "a", ...job });
        waiting.push({ id, ...job });
      }
      drivers[by].request.mayReserve = mayReserve;
      await exchange(by, ends, slots);
    }
    for (let left = waiting.length; left > 0; left -= 1) await exchange("previous", Infinity, 9);
    expect(waiting).toEqual([]);
  });
});

/** A schema that a release has created. */
async function schemaOf(previous: Release) {
  const fixture = postgresFixture();
  const { admin, schema, newPool } = fixture;
  await previous.migrate(admin, { schema });
  const problems: string[] = [];
  return {
    ...fixture,
    problems,
    /** Starts a worker, and has it run a Job of a group. */
    async start({ createScheduler, postgresStore }: Release, pool = newPool({ max: 4 })) {
      const worker = createScheduler({
        store: postgresStore(pool, { schema }),
        work: { mail: { ordered: true, handler() {} } },
        onEvent({ type, message }) {
          if (/problem|failed|unreachable|store.warning/.test(type)) problems.push(message);
        },
      });
      onTestFinished(() => worker.stop());
      const runJob = async (group = "acme") => {
        const { id } = await worker.enqueue({ work: "mail", group });
        await expect.poll(() => worker.job(id), WAIT).toMatchObject({ status: "succeeded" });
      };
      await worker.start();
      await runJob();
      return { ...worker, runJob };
    },
  };
}

describe.each(builds)("beside $commit", ({ previous, current }) => {
  it("a restricted role keeps working and restarts, without new grants", async () => {
    const { admin, schema, newPool, start, problems } = await schemaOf(previous);
    const role = `${schema}_app`;
    await admin.query(`create role ${role} login; ${previous.grantsSql({ schema, role })}`);
    onTestFinished(
      async () => void (await admin.query(`drop owned by ${role}; drop role ${role}`)),
    );
    const url = new URL(serverUrl);
    url.username = role;
    const pool = newPool({ connectionString: url.href });
    const old = await start(previous, pool);
    await migrate(admin, { schema, onWarning() {} });
    await admin.query(`revoke execute on all functions in schema ${schema} from public`);
    await old.runJob();
    await old.stop();
    for (const release of [previous, current]) await (await start(release, pool)).stop();
    expect(problems).toEqual([]);
  });

  it("the migration gets its locks between the calls of busy workers, and fails none", async () => {
    const { admin, schema, start, problems } = await schemaOf(previous);
    const workers = await Promise.all(Array.from({ length: 8 }, () => start(previous)));
    let isMigrated = false;
    const load = workers.map(async ({ runJob }, i) => {
      while (!isMigrated) await runJob(`tenant-${i}`);
      await runJob();
    });
    await migrate(admin, { schema, onWarning() {} }).finally(() => {
      isMigrated = true;
    });
    await Promise.all(load);
    expect(problems).toEqual([]);
  });

  it("the finishing step of either release changes nothing, and raises no warning", async () => {
    const { admin, schema, start, lock, problems } = await schemaOf(previous);
    const workers = [await start(previous), await start(current)];
    const client = await admin.connect();
    onTestFinished(() => client.release(true));
    client.on("notice", ({ message }) => problems.push(String(message)));
    const unlock = await lock("jobs", "access share");
    for (const release of [previous, current]) {
      await client.query(release.finishUpgradeSql({ schema }));
    }
    await unlock();
    for (const worker of workers) await worker.runJob();
    await start(previous);
    expect(problems).toEqual([]);
  });
});

it("the migration from c91b7496 scans no Jobs", async () => {
  const { previous } = builds.find(({ commit }) => commit === "c91b7496") ?? expect.fail();
  const { admin, schema, start } = await schemaOf(previous);
  await (await start(previous)).stop();
  await admin.query(`insert into ${schema}.jobs (namespace, id, version, work, status, spec, created_at)
    select 'old', n, 1, 'mail', 'succeeded', repeat(' ', 1700), 0 from generate_series(1, 10000) n`);
  const client = await postgresFixture().admin.connect();
  onTestFinished(() => client.release(true));
  await client.query(`begin; ${postgresTarget(schedulerMigrations(schema)).upgradeFrom(15)}`);
  const { rows } = await client.query(`select seq_scan + idx_scan as scans
    from pg_stat_xact_user_tables where relid = '${schema}.jobs'::regclass`);
  expect(rows).toEqual([{ scans: "0" }]);
  await client.query("commit");
  await (await start(previous)).stop();
});
