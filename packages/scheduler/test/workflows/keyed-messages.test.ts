import { DatabaseSync } from "node:sqlite";
import { expect, it, onTestFinished } from "vitest";
import { z } from "zod";
import { createScheduler, defineWork } from "../../src/index.ts";
import { migrationSql, type SqliteDatabase, type SqliteDriver } from "../../src/sqlite.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { worldOf } from "../contracts/mailbox.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { connectionTo, newFile } from "../support/sqlite.ts";
import { approvals, keyedMessagesContract } from "./keyed-messages.ts";

keyedMessagesContract("SQLite", (now) => sqliteStore(":memory:", { now }));

const agent = defineWork({
  messages: { ok: z.object({ by: z.string() }) },
  handler: ({ receive }) => receive("ok", { key: "b", timeoutSeconds: 60 }),
});

it("the test scheduler takes a key, also with a definition, and only a string", async () => {
  const test = createTestScheduler({ now: "2027-01-01T00:00Z", work: { agent } });
  const { id } = await test.enqueue({ work: agent });
  await test.send(id, "ok", { by: "Ada" }, { work: agent, key: "a" });
  await test.send(id, "ok", { by: "Bob" }, { work: agent, key: "b" });
  // @ts-expect-error A key is a string.
  const refused = test.send(id, "ok", { by: "Eve" }, { work: agent, key: 1 });
  await expect(refused).rejects.toThrow(/key.*must be a string/s);
  expect(await test.waitFor(id)).toMatchObject({
    result: { by: "Bob" },
    unreadMessages: [{ name: "ok", key: "a" }],
  });
});

it("a retry discards a refused message by its name and key, as the error says", async () => {
  const store = sqliteStore(":memory:");
  const errors: string[] = [];
  const worker = createScheduler({
    store,
    work: { agent },
    onEvent: ({ message }) => void errors.push(message),
  });
  const sender = createScheduler({ store });
  onTestFinished(() => worker.stop());
  const { id } = await worker.enqueue({ work: agent, backoffLimit: 0 });
  await sender.send(id, "ok", { by: "Ada" }, { key: "a" });
  await sender.send(id, "ok", "wrong", { key: "b" });
  await sender.send(id, "ok", { by: "Bob" }, { key: "b" });
  await worker.runDue();
  expect(String(errors)).toContain('discardMessage: { name: "ok", key: "b" }');
  await expect(worker.retry(id, { discardMessage: "ok" })).rejects.toThrow("no unread message");
  await worker.retry(id, { discardMessage: { name: "ok", key: "b" } });
  await worker.runDue();
  expect((await worker.job(id))?.result).toEqual({ by: "Bob" });
});

it("a message with a key exists only if its transaction commits", async () => {
  const file = newFile();
  const { scheduler, run } = await worldOf((now) => sqliteStore(file, { now }), approvals("a"));
  await run();
  const transaction = connectionTo(file);
  for (const end of ["rollback", "commit"]) {
    transaction.exec("begin");
    const options = { key: "a", idempotencyKey: "hook", transaction };
    expect(await scheduler.send("p", "ok", end, options)).toStrictEqual({ isNew: true });
    transaction.exec(end);
  }
  expect((await run())?.result).toEqual(["commit"]);
});

it("each statement about messages reads only unread ones, or a row by its name", async () => {
  const texts = new Set<string>();
  function driver(file: string): SqliteDatabase {
    const database: SqliteDatabase = new DatabaseSync(file);
    const prepare = database.prepare.bind(database);
    const value = (text: string) => {
      if (text.includes("'message'") && !text.startsWith("create")) texts.add(text);
      return prepare(text);
    };
    return Object.defineProperty(database, "prepare", { value });
  }
  const { scheduler, run } = await worldOf(
    (now) => sqliteStore(":memory:", { now, driver: driver as unknown as SqliteDriver }),
    approvals("a", "b"),
  );
  await run();
  for (const key of ["a", "a", "c"])
    await scheduler.send("p", "ok", 1, { key, idempotencyKey: "hook" });
  await scheduler.whyJob("p");
  await run();
  using database = new DatabaseSync(":memory:");
  database.exec(migrationSql());
  const reads = [...texts]
    .flatMap((text) => database.prepare(`explain query plan ${text}`).all())
    .map(({ detail }) => String(detail))
    .filter((detail) => detail.includes("job_data"));
  expect(texts.size).toBeGreaterThanOrEqual(7);
  expect(reads.filter((one) => !/_unread \(.*created_at=\?|name=\?\)/.test(one))).toEqual([]);
});
