// Calls from SQL beside a worker of a release, across SIGKILL, and in large numbers.

import type { HandlerContext } from "@mesh/scheduler";
import { expect, it, onTestFinished } from "vitest";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";
import { sqlCallsFixture, WAIT } from "../sql-calls-fixture.ts";
import { buildReleases, type Release, ROLLING_RELEASES } from "./releases.ts";

const builds = await Promise.all(
  ROLLING_RELEASES.map(async (commit) => ({
    commit,
    ...(await buildReleases(commit, ["idle-worker"])),
  })),
);
const { current } = builds[0] ?? expect.fail();

it.each(builds)(
  "a worker of $commit runs calls from SQL, and can restart",
  async ({ previous }) => {
    const { admin, newPool, schema } = postgresFixture();
    const problems: string[] = [];
    const approve = {
      handler: ({ receive }: HandlerContext) => receive("approval", { timeoutSeconds: 600 }),
    };
    const start = async (release: Release, work: object) => {
      const scheduler = release.createScheduler({
        store: release.postgresStore(newPool(), { schema }),
        work: work as { approve: typeof approve },
        onEvent: ({ type, message }) => /problem|unreachable/.test(type) && problems.push(message),
      });
      onTestFinished(() => scheduler.stop());
      await scheduler.start();
      return scheduler;
    };
    const request = (id: string) =>
      admin.query(
        `select ${schema}.send(${schema}.enqueue('approve', null, $1), 'approval', to_jsonb($2::text))`,
        [{ id }, id],
      );
    const old = await start(previous, { approve });
    await current.migrate(admin, { schema });
    await request("before");
    const fresh = await start(current, { other() {} });
    expect(await fresh.waitFor("before")).toMatchObject({ result: "before" });
    await old.stop();
    await start(previous, { approve });
    await request("after");
    expect(await fresh.waitFor("after")).toMatchObject({ result: "after" });
    expect(problems).toEqual([]);
  },
);

it("a rolling upgrade from 531be66c under load runs each call once, in order", async () => {
  const { previous } = builds.find(({ commit }) => commit === "531be66c") ?? expect.fail();
  const { admin, newPool, schema } = postgresFixture();
  const problems: string[] = [];
  const ran: number[][] = [[], [], [], []];
  const handler = ({ group, input }: HandlerContext) =>
    void ran[Number(group)]?.push(Number(input));
  const start = async (release: Release) => {
    const scheduler = release.createScheduler({
      store: release.postgresStore(newPool(), { schema }),
      work: { change: { handler, ordered: true } },
      onEvent: ({ type, message }) => /problem|unreachable/.test(type) && problems.push(message),
    });
    onTestFinished(() => scheduler.stop());
    await scheduler.start();
    return scheduler;
  };
  const old = [await start(previous), await start(previous)];
  const sent = [0, 0, 0, 0];
  let isLoaded = true;
  onTestFinished(() => {
    isLoaded = false;
  });
  // Three calls in each statement keep a backlog in each group, in which the order shows.
  const loads = sent.map(async (_, group) => {
    for (let n = 0; isLoaded && n < 6_000; n += 3) {
      const text = `select ${schema}.enqueue('change', to_jsonb(n), $2)
        from generate_series($1::int, $1 + 2) n, (select pg_sleep(0.02)) pause`;
      await admin.query(text, [n, { group: `${group}` }]);
      sent[group] = n + 3;
    }
  });
  const goOn = async () => {
    const before = Math.max(...sent);
    await expect.poll(() => Math.min(...sent), WAIT).toBeGreaterThan(before + 30);
  };
  await goOn();
  for (const scheduler of old) {
    await start(current);
    await goOn();
    await scheduler.stop({ drainSeconds: 10 });
  }
  await goOn();
  isLoaded = false;
  await Promise.all(loads);
  const long = { timeout: 180_000, interval: 100 };
  await expect.poll(() => ran.map(({ length }) => length), long).toEqual(sent);
  expect([ran, problems]).toEqual([sent.map((count) => [...Array(count).keys()]), []]);
}, 300_000);

it("a SIGKILL between a page's Jobs and its messages loses and repeats nothing", async () => {
  const { sql, count, schema, lock, admin } = await sqlCallsFixture();
  await sql(`select mesh.send(mesh.enqueue('mail', to_jsonb(n)), 'note', to_jsonb(n))
    from generate_series(1, 1500) n`);
  // The conversion of one message of the second page waits for as long as `gate` is locked.
  await sql(`create table mesh.gate ();
    create function mesh.pass_gate() returns trigger language plpgsql set lock_timeout = 0 as $$
    begin perform from mesh.gate; return new; end $$;
    create trigger pass_gate before insert on mesh.job_data
    for each row when (new.value = '{"value":700}') execute function mesh.pass_gate()`);
  const unlock = await lock("gate");
  const killed = current.spawn("idle-worker", serverUrl, schema);
  const waiting = `select from pg_locks where relation = '${schema}.gate'::regclass and not granted`;
  await expect.poll(async () => (await admin.query(waiting)).rowCount, WAIT).toBe(1);
  expect(await killed.kill("SIGKILL")).toBe("SIGKILL");
  await unlock();
  expect([await count("jobs"), await count("requests")]).toEqual([500, 2000]);
  current.spawn("idle-worker", serverUrl, schema);
  await expect.poll(() => count("requests"), WAIT).toBe(0);
  const matching = `jobs j join mesh.job_data m using (namespace, id)
    where m.value::jsonb -> 'value' = j.spec::jsonb -> 'input'`;
  const counts = await Promise.all(["jobs", "job_data", matching].map(count));
  expect(counts).toEqual([1500, 1500, 1500]);
});

it("100 000 calls in one statement notify once, and become Jobs in their order", async () => {
  const { sql, count, schema, begin, newWorker, problems } = await sqlCallsFixture();
  const listener = await begin();
  const payloads: string[] = [];
  listener.on("notification", ({ payload = "" }) => payloads.push(payload));
  await listener.query(`listen ${schema}_news; commit`);
  await sql(`select count(mesh.enqueue('mail', to_jsonb(n), '{"backoffLimit": 1}'))
    from generate_series(1, 100000) n`);
  await listener.query(`notify ${schema}_news, 'last'`);
  await expect.poll(() => payloads, WAIT).toEqual([expect.stringMatching(/^jobs /), "last"]);
  // A subtransaction would have an id of its own.
  expect(await count("requests r where (select xmin from mesh.requests limit 1) = r.xmin")).toBe(
    1e5,
  );
  await Promise.all([newWorker({ a() {} }).start(), newWorker({ b() {} }).start()]);
  await expect.poll(() => count("requests"), { timeout: 240_000, interval: 500 }).toBe(0);
  const inOrder = `select count(*)::int from (select (spec::jsonb -> 'input')::int as input,
    row_number() over (order by due_at, seq) as n from mesh.jobs) j where input = n`;
  expect([await sql(inOrder), await count("jobs"), problems]).toEqual([1e5, 1e5, []]);
}, 300_000);
