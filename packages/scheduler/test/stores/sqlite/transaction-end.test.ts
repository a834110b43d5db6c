import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type Scheduler } from "../../../src/index.ts";
import { sqliteStore } from "../../../src/sqlite.ts";
import {
  TRANSACTION_CALLS,
  WRITTEN_TABLES,
  workWithSchema,
} from "../../contracts/transaction-calls.ts";
import { connectionTo, newFile } from "../../support/sqlite.ts";

describe.each(["commit", "rollback"])("a %s at any await", (ending) => {
  it.each(Object.entries(TRANSACTION_CALLS))(
    "leaves all writes of %s or none",
    async (_, call) => {
      const file = newFile();
      const work = workWithSchema(() => Promise.resolve());
      const scheduler = createScheduler({ store: sqliteStore(file), work }) as Scheduler;
      onTestFinished(() => scheduler.stop());
      await scheduler.counts();
      const transaction = connectionTo(file);
      transaction.exec("pragma synchronous = off; create temp table audit (name text)");
      for (const table of WRITTEN_TABLES) {
        for (const verb of ["insert", "update", "delete"]) {
          transaction.exec(`create temp trigger ${verb}_${table} after ${verb} on mesh_${table}
          begin insert into audit values ('${table}'); end`);
        }
      }
      const takeWrites = () => {
        const rows = transaction.prepare("delete from audit returning name").all();
        return [...new Set(rows.map(({ name }) => name))].sort();
      };
      for (let awaits = 0, wasPending = true; wasPending; awaits += 1) {
        await call.prepare?.(scheduler, `id-${awaits}`);
        transaction.exec("begin immediate");
        let outcome = "pending";
        const settled = call.run(scheduler, `id-${awaits}`, { transaction }).then(
          () => (outcome = "resolved"),
          (error) => (outcome = error.code),
        );
        for (let i = 0; i < awaits; i += 1) await undefined;
        wasPending = outcome === "pending";
        transaction.exec(`${ending}; begin`);
        const own = takeWrites();
        await settled;
        transaction.exec("commit");
        expect(outcome).toMatch(wasPending ? /^(resolved|invalidTransaction)$/ : /^resolved$/);
        const expected = ending === "commit" && outcome === "resolved" ? call.tables : [];
        expect({ awaits, own, later: takeWrites() }).toEqual({ awaits, own: expected, later: [] });
      }
    },
    30_000,
  );
});
