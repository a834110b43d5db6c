import { DatabaseSync } from "node:sqlite";
import { expect, it } from "vitest";
import type { SqliteDatabase, SqliteDriver } from "../../src/sqlite.ts";
import { createTestScheduler } from "../../src/testing.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { checkBytesOfChildren, mailboxContract, worldOf } from "../contracts/mailbox.ts";
import { START } from "../support/exchange.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { connectionTo, newFile } from "../support/sqlite.ts";

mailboxContract("SQLite", (now) => sqliteStore(":memory:", { now }));

/** A new store, which passes the rows of each query to `onRows`. */
function observedStore(onRows: (rows: unknown) => void): StoreAt {
  function driver(file: string): SqliteDatabase {
    const database: SqliteDatabase = new DatabaseSync(file);
    const prepare = database.prepare.bind(database);
    const value: SqliteDatabase["prepare"] = (text) => {
      const statement = prepare(text);
      return {
        run: (...values) => statement.run(...values),
        all(...values) {
          const rows = statement.all(...values);
          onRows(rows);
          return rows;
        },
      };
    };
    return Object.defineProperty(database, "prepare", { value });
  }
  return (now) => sqliteStore(":memory:", { now, driver: driver as unknown as SqliteDriver });
}

it("what a parent reads from SQLite does not grow with its children's attempts", async () => {
  let bytes = 0;
  const count = (rows: unknown): void => {
    bytes += JSON.stringify(rows).length;
  };
  await checkBytesOfChildren(observedStore(count), () => bytes);
});

it("job and waitFor take two queries each for a Job without messages or children", async () => {
  let queries = 0;
  const { run, scheduler } = await worldOf(
    observedStore(() => queries++),
    ({ step }) => step("one", () => 1),
  );
  await run();
  queries = 0;
  await scheduler.job("p");
  expect(queries).toBe(2);
  await scheduler.waitFor("p");
  expect(queries).toBe(4);
});

it("send reports a late message in a caller's transaction", async () => {
  const file = newFile();
  const { scheduler, setDeadline } = await worldOf(
    (now) => sqliteStore(file, { now }),
    () => {},
  );
  await setDeadline("offer", START);
  const database = connectionTo(file);
  database.exec("begin immediate");
  const sent = await scheduler.send("p", "offer", 1, { transaction: database });
  database.exec("commit");
  expect(sent).toStrictEqual({ isNew: true, isLate: true });
});

it.each([{}, { ttlSecondsAfterFinished: 0 }])(
  "the test scheduler has reported unread messages when waitFor returns: %o",
  async (fields) => {
    const test = createTestScheduler({ now: 0, work: { idle: () => {} } });
    const { id } = await test.enqueue({ work: "idle", ...fields });
    await test.send(id, "item", 1);
    const reports = () => test.events.filter(({ code }) => code === "unreadMessages");
    const { unreadMessages } = await test.waitFor(id);
    expect(unreadMessages).toEqual([{ name: "item", sentAt: new Date(0) }]);
    expect(reports()).toHaveLength(1);
    await test.runDue();
    expect(reports()).toHaveLength(1);
  },
);

it("the test scheduler reports unread messages before a TTL of 0 deletes them", async () => {
  const test = createTestScheduler({ now: 0, work: { idle: () => {} } });
  const { id } = await test.enqueue({ work: "idle", ttlSecondsAfterFinished: 0 });
  await test.send(id, "item", 1);
  await test.runDue();
  expect(test.events.filter(({ code }) => code === "unreadMessages")).toHaveLength(1);
});
