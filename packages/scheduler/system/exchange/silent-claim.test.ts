// The server commits a claim only after it has sent the Jobs, which a silent worker never reads.

import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import type { FlowLimits } from "../../src/index.ts";
import { driverOf } from "../../test/support/exchange.ts";
import { postgresStore } from "../../test/support/internal-stores.ts";
import { started } from "../../test/support/started.ts";
import { waitUntil } from "../../test/support/time.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";

const input = "page-text ".repeat(20_000);

const QUEUES: readonly (readonly [string, FlowLimits, boolean])[] = [
  ["leases", {}, false],
  ["reservations", {}, true],
  ["leases under a global limit", { concurrency: { global: 100 } }, false],
  ["reservations of groups", { concurrency: { perGroup: 2 } }, true],
  ["leases of ordered groups", { ordered: true }, false],
];

it.each(QUEUES)(
  "%s of large Jobs come in claims of bounded size",
  async (_, limits, mayReserve) => {
    const { newPool, schema } = postgresFixture();
    const driver = await driverOf(postgresStore(newPool(), { schema }), { a: limits, b: limits });
    driver.request.mayReserve = mayReserve;
    const hasGroups = limits.ordered || limits.concurrency?.perGroup;
    await driver.enqueue(24, (i) => ({
      work: i % 2 ? "a" : "b",
      group: hasGroups ? `tenant-${i}` : undefined,
      input,
    }));
    const sizes: number[] = [];
    for (let i = 0; i < 8; i += 1) {
      const { jobs, queues } = await driver.exchange(50);
      sizes.push(jobs.length);
      // The worker asks again at once.
      if (i < 7) expect(queues.some(({ state }) => /backlog|skipped/.test(state))).toBe(true);
    }
    expect(sizes).toEqual(Array(8).fill(3));
  },
);

it("a claim that returns Jobs has a tcp_user_timeout, until its commit", async () => {
  const { newPool, schema, admin } = postgresFixture();
  const pool = newPool({ query_timeout: 9_000, max: 1 });
  const driver = await driverOf(postgresStore(pool, { schema }), { a: {} });
  await driver.enqueue(1, () => ({ work: "a" }));
  await admin.query(`create table ${schema}.seen (setting text);
    create function ${schema}.record() returns trigger language plpgsql as $$ begin
      insert into ${schema}.seen values (current_setting('tcp_user_timeout')); return null; end $$;
    create constraint trigger record after update on ${schema}.jobs initially deferred
      for each row execute function ${schema}.record()`);
  await driver.exchange(1);
  expect((await admin.query(`table ${schema}.seen`)).rows).toEqual([{ setting: "8000" }]);
  expect((await pool.query("show tcp_user_timeout")).rows).toEqual([{ tcp_user_timeout: "0" }]);
});

it("a worker that goes silent during a claim does not keep its queue locked", async () => {
  const { newPool, schema } = postgresFixture();
  const url = new URL(serverUrl);
  const target = { host: url.hostname, port: Number(url.port) };
  const sockets: Socket[] = [];
  let isSilent = false;
  const proxy = createServer((client) => {
    const server = connect(target);
    for (const socket of [client, server]) sockets.push(socket.on("error", () => {}));
    client.pipe(server);
    server.on("data", (chunk: Buffer) => {
      if (isSilent || !chunk.includes("page-text")) return void client.write(chunk);
      isSilent = true;
      server.pause();
    });
  });
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  url.port = String((proxy.address() as AddressInfo).port);
  const limits = { concurrency: { global: 200 } };
  const store = postgresStore(newPool(), { schema });
  const driver = await driverOf(store, { a: limits });
  await driver.enqueue(100, () => ({ work: "a", input }));
  // Only the bound of the claim can help in time.
  const silent = newPool({ connectionString: url.href, query_timeout: 600_000 });
  const work = { a: { ...limits, handler() {} } };
  await started(work, { store: postgresStore(silent, { schema }), concurrency: 50 });
  onTestFinished(() => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  });

  await waitUntil(() => isSilent, "a claim that is not read");
  await waitUntil(async () => (await driver.exchange(1)).jobs.length === 1, "another claim");
  expect((await driver.producer.counts()).a?.running).toBeGreaterThan(1);
});
