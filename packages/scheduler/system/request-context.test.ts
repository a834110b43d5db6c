// A socket keeps the async context in which it was opened, and pg calls its callbacks in that one.

import { AsyncLocalStorage } from "node:async_hooks";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../src/index.ts";
import { connect, release } from "../src/stores/postgres/pool.ts";
import { postgresStore } from "../test/support/internal-stores.ts";
import { postgresFixture } from "./postgres-fixture.ts";

const request = new AsyncLocalStorage<string>();

it("a connection that a call opened gives no handler the caller's context", async () => {
  const { schema, newPool } = postgresFixture();
  const pool = newPool();
  const seen: unknown[] = [];
  const query = () =>
    new Promise((done) => pool.query("select 1", () => done(seen.push(request.getStore()))));
  const report = () => Promise.all(Array.from({ length: 10 }, query));
  const store = postgresStore(pool, { schema });
  const scheduler = createScheduler({ store, work: { report } });
  onTestFinished(() => scheduler.stop());
  await request.run("tenant", async () => {
    await Promise.all(Array.from({ length: 10 }, () => scheduler.jobs()));
    await scheduler.enqueue({ work: "report" });
    await scheduler.runDue();
  });
  expect(seen).toEqual(Array(10).fill(undefined));
});

it("the replacement of a broken connection has no caller's context", async () => {
  const pool = postgresFixture().newPool({ max: 1 });
  const seen: unknown[] = [];
  pool.on("connect", () => seen.push(request.getStore()));
  await request.run("tenant", async () => {
    const broken = await connect(pool);
    const next = connect(pool);
    release(pool, broken, true);
    release(pool, await next);
  });
  expect(seen).toEqual([undefined, undefined]);
});
