// Calls from SQL across SIGKILL, and in large numbers.

import { expect, it } from "vitest";
import { serverUrl } from "../postgres-fixture.ts";
import { sqlCallsFixture, WAIT } from "../sql-calls-fixture.ts";
import { buildWorkTree } from "./releases.ts";

const current = await buildWorkTree(["idle-worker"]);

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
