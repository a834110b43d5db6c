// Workers in a rotation look for finished dependencies only when a notification tells them to.

import type pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { HAS_NOTICES } from "../src/stores/notifications.ts";
import { postgresFixture } from "./postgres-fixture.ts";

async function inTransaction(pool: pg.Pool, write: (client: pg.PoolClient) => Promise<unknown>) {
  const client = await pool.connect();
  await client.query("begin");
  await write(client);
  await client.query("commit").finally(() => client.release());
}

type Handler = (context: HandlerContext, pool: pg.Pool) => unknown;

const ENDINGS: Readonly<Record<string, Handler | "cancel">> = {
  "a first success": () => 1,
  "a later success": ({ attempt }) => {
    if (attempt === 1) throw new Error("again");
  },
  "a failure": () => Promise.reject(new Error("broken")),
  "a completion in a transaction": ({ complete }, pool) =>
    inTransaction(pool, (transaction) => complete({ transaction })),
  "a cancellation": "cancel",
};

it.each(Object.entries(ENDINGS))(
  "%s is announced if the Job has a dependent",
  async (_, ending) => {
    const { newPool, schema, admin } = postgresFixture();
    const observer = await admin.connect();
    onTestFinished(() => observer.release(true));
    const payloads: string[] = [];
    observer.on("notification", ({ payload = "" }) => payloads.push(payload));
    await observer.query(`listen ${schema}_news`);
    const store = postgresStore(newPool(), { schema });
    const producer = createScheduler({ store, onEvent() {} });
    const first = (context: HandlerContext) => ending !== "cancel" && ending(context, admin);
    const worker = createScheduler({ store, work: { first }, onEvent() {} });
    onTestFinished(() => Promise.all([producer.stop(), worker.stop()]).then(() => undefined));
    const announcements = async (id: string): Promise<number> => {
      await producer.runDue();
      payloads.length = 0;
      await (ending === "cancel" ? producer.cancel(id) : worker.runDue());
      // Notifications arrive in order, and this one is sent after the store's.
      await producer.pauseWork(id);
      await expect.poll(() => payloads.some((text) => text.includes(`"${id}"`))).toBe(true);
      const flag = JSON.stringify(HAS_NOTICES);
      return payloads.filter((text) => text.startsWith("waits ") || text.includes(flag)).length;
    };

    await producer.enqueue({ work: "first", id: "alone", backoffLimit: 1 });
    expect(await announcements("alone")).toBe(0);
    await producer.enqueue({ work: "first", id: "awaited", backoffLimit: 1 });
    await producer.enqueue({ work: "second", after: ["awaited"] });
    expect(await announcements("awaited")).toBeGreaterThan(0);
  },
);
