// Ends a transaction at each await of a call: before its first statement, in its input schema, and
// while each statement is on its way. Triggers record which transaction has written which table.

import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type Scheduler } from "../src/index.ts";
import { postgresStore } from "../src/postgres.ts";
import { connectionOf } from "../src/stores/postgres/libraries.ts";
import {
  TRANSACTION_CALLS,
  type TransactionCall,
  WRITTEN_TABLES,
  workWithSchema,
} from "../test/contracts/transaction-calls.ts";
import { installLibraries, type LibraryConsumer } from "./install-libraries.ts";
import { postgresFixture, serverUrl } from "./postgres-fixture.ts";
import { libraries } from "./stacks/libraries.ts";

const ENDINGS = ["rollback", "commit", "rollback to savepoint"] as const;

const scenarios = fc.record({
  name: fc.constantFrom(...Object.keys(TRANSACTION_CALLS)),
  ending: fc.constantFrom(...ENDINGS),
  isCold: fc.boolean(),
  hasAsyncSchema: fc.boolean(),
  /** Whether the call goes on only once its connection is in the next transaction. */
  isOvertaken: fc.boolean(),
  microtasks: fc.nat(12),
});
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never;

const plain = { isCold: false, hasAsyncSchema: false, microtasks: 0 };
const everyCallAndEnding = Object.keys(TRANSACTION_CALLS).flatMap((name, i) =>
  ENDINGS.map((ending): [Scenario] => [{ ...plain, name, ending, isOvertaken: i % 2 === 0 }]),
);

let consumer: LibraryConsumer;
/** Called at each await of the call, which then waits for the result. */
let onAwait: ((kind: "schema" | "statement") => Promise<unknown> | undefined) | undefined;

beforeAll(async () => {
  if (!serverUrl) return;
  consumer = await installLibraries();
  for (const name of ["pg", "pg-8.11"]) {
    const { prototype } = consumer.load(name).Client;
    const { query } = prototype;
    prototype.query = function (given: string | { text: string }, ...rest: unknown[]) {
      const result = query.call(this, given, ...rest);
      const text = typeof given === "string" ? given : given.text;
      const resumed = text.includes("mesh_row") ? onAwait?.("statement") : undefined;
      return resumed ? result.finally(() => resumed) : result;
    };
  }
}, 600_000);
afterAll(() => consumer?.remove());

function signal() {
  const { promise: fired, resolve: fire } = Promise.withResolvers<void>();
  return { fire, fired };
}

const send = (transaction: unknown, text: string) => connectionOf(transaction).query(text, []);
const xidOf = async (transaction: unknown) =>
  (await send(transaction, "select txid_current()::text as mesh_result")).flatMap(Object.values)[0];

const expectUndo = (error: Error) => expect(error.message).toBe("undo");

/** Runs `work` in a savepoint, with the library's own method if it has one. */
async function nested(transaction: unknown, work: (transaction: unknown) => Promise<void>) {
  const tx = Object(transaction);
  if (tx.sequelize) return tx.sequelize.transaction({ transaction }, work);
  const method = tx.$transaction ?? tx.transactional ?? tx.savepoint ?? tx.transaction;
  if (method && !tx.withoutPlugins) return method.call(tx, work);
  await send(tx, "savepoint nested");
  await work(tx).finally(() => send(tx, "rollback to nested"));
}

/** The others differ only in how they return rows, or reach the connection as a wrapper does. */
const tested = Object.entries(libraries).filter(
  ([title]) => !/camel|pascal|Runner|Repository|pg-promise/.test(title),
);

describe.runIf(serverUrl).each(tested)("a transaction of %s", (title, connect) => {
  /** These end a transaction only after its last statement has returned. */
  const isSerial = /Kysely|MikroORM|Prisma/.test(title);

  it("gets all writes of a call or none, and no other transaction gets any", async () => {
    const { schema, admin, newPool } = postgresFixture();
    const library = await connect(consumer.load, serverUrl);
    onTestFinished(library.close);
    const pool = newPool();
    const work = workWithSchema(() => onAwait?.("schema"));
    const create = () =>
      createScheduler({ store: postgresStore(pool, { schema }), work }) as Scheduler;
    const warm = create();
    onTestFinished(() => warm.stop());
    await warm.counts();
    await admin.query(`create table ${schema}.audit (name text, xid text);
      create function ${schema}.audit() returns trigger language plpgsql as $$ begin
        insert into ${schema}.audit values (tg_table_name, txid_current()); return null; end $$`);
    for (const table of WRITTEN_TABLES) {
      await admin.query(`create trigger audit after insert or update or delete on ${schema}.${table}
        for each row execute function ${schema}.audit()`);
    }
    const takeWrites = async () =>
      (
        await admin.query(`with taken as (delete from ${schema}.audit returning *)
        select distinct name, xid from taken order by name`)
      ).rows;
    let serial = 0;

    /** Returns whether the call had so many awaits. */
    const endAt = async (point: number, scenario: Scenario): Promise<boolean> => {
      const { ending, isCold, hasAsyncSchema, isOvertaken, microtasks } = scenario;
      const call = TRANSACTION_CALLS[scenario.name] as TransactionCall;
      const id = `id-${++serial}`;
      await call.prepare?.(warm, id);
      await takeWrites();
      const scheduler = isCold ? create() : warm;
      const [reached, resumed] = [signal(), signal()];
      let awaits = 0;
      onAwait = (kind) => {
        if (kind === "schema" && !hasAsyncSchema) return undefined;
        if (++awaits === point) reached.fire();
        if (awaits === point && isOvertaken && (kind === "schema" || !isSerial))
          return resumed.fired;
        return kind === "schema" ? setImmediate() : undefined;
      };
      let outcome: Promise<string> | undefined;
      let xid: unknown;
      /** The second query fails if the call has aborted this transaction. */
      const carryOn = async (transaction: unknown) => {
        await xidOf(transaction);
        resumed.fire();
        await outcome;
        await xidOf(transaction);
      };
      const callAndEnd = async (transaction: unknown) => {
        outcome = call.run(scheduler, id, { transaction }).then(
          () => "resolved",
          (error) => error.code ?? error.stack,
        );
        if (point > 0) await Promise.race([reached.fired, outcome]);
        for (let i = 0; i < microtasks; i += 1) await undefined;
        if (ending !== "commit") throw new Error("undo");
      };
      await library
        .transact(async (transaction) => {
          xid = await xidOf(transaction);
          if (ending !== "rollback to savepoint") return callAndEnd(transaction);
          await nested(transaction, callAndEnd).catch(expectUndo);
          await carryOn(transaction);
        })
        .catch(expectUndo);
      await library.transact(carryOn);
      onAwait = undefined;
      if (isCold) await scheduler.stop();

      const isReached = awaits >= point;
      expect(await outcome).toMatch(isReached ? /^(resolved|invalidTransaction)$/ : /^resolved$/);
      const writes = await takeWrites();
      // Prisma 8 discards the result of a statement that is running when its callback returns.
      const isWritten =
        (await outcome) === "resolved" || (title === "Prisma 8" && writes.length > 0);
      const tables = ending === "commit" && isWritten ? call.tables : [];
      expect(writes, `at await ${point}`).toEqual(tables.map((name) => ({ name, xid })));
      return isReached;
    };

    const holdsAtEveryAwait = fc.property(scenarios, async (scenario) => {
      for (let point = 0; await endAt(point, scenario); point += 1);
    });
    const numRuns = everyCallAndEnding.length + 15;
    await fc.assert(holdsAtEveryAwait, {
      examples: everyCallAndEnding,
      numRuns,
      endOnFailure: true,
    });
  }, 300_000);
});
