import { carryStarts } from "@mesh/concurrency";
import { groupBy } from "../../model/collections.ts";
import type { Columns } from "../database.ts";
import type { FlowStore, HandlerRecord, RateStarts, Scope } from "../flow.ts";
import { rateChanges } from "../rate-changes.ts";
import { insert, members, recordOf } from "./builder.ts";
import type { JobDriver, SqlDatabase } from "./dialect.ts";
import { flowStatements, GROUP, HANDLER } from "./flow-statements.ts";
import { WORK } from "./job-rows.ts";

/** No handler has a line break in its name, so this lock is free for writes of their records. */
const HANDLERS_LOCK = "\nhandlers";

const START: Columns = [...WORK, ...GROUP];

/**
 * Stores the records of handlers, and converts their counted starts to a changed rate limit in the
 * same transaction. The number of statements does not depend on the number of handlers.
 */
export function handlerSaver(database: SqlDatabase, driver: JobDriver): FlowStore["saveHandlers"] {
  const { table, rows, now } = database;
  const sql = {
    ...flowStatements(database),
    loadStarts: `select ${members(START, "s")}
      from ${rows(WORK)} i
      join ${table("rate_starts")} s on s.work = i."work"`,
    deleteStarts: `delete from ${table("rate_starts")}
      where work in (select i."work" from ${rows(WORK)} i)`,
    insertStarts: insert(database, table("rate_starts"), START),
  };
  return async (handlers) => {
    const items = [...handlers].sort((a, b) => (a.work < b.work ? -1 : 1));
    await database.transact(async (send) => {
      // Two writers that read the same old window would convert its starts twice.
      await driver.lock?.(send, [HANDLERS_LOCK]);
      const stored = await send(sql.handlers, []);
      const changes = rateChanges({
        before: stored.map((row) => recordOf<HandlerRecord>(HANDLER, row)),
        after: items,
      });
      // A claim in progress counts its starts under the old window. It also writes the handler's
      // row, so its lock is taken first.
      const metered = changes.flatMap(({ work, from }) => (from === undefined ? [] : work));
      if (metered.length > 0) await driver.lock?.(send, metered);
      await send(sql.saveHandlers, [{ columns: HANDLER, items }]);
      if (changes.length === 0) return;

      const works = [{ columns: WORK, items: changes }];
      const found = (await send(sql.loadStarts, works)) as unknown as (Scope & RateStarts)[];
      if (found.length === 0) return;
      const byWork = groupBy(found, ({ work }) => work);
      const carried = changes.flatMap(({ work, ...change }) =>
        carryStarts(byWork.get(work) ?? [], change, now()).map((start) => ({ ...start, work })),
      );
      await send(sql.deleteStarts, works);
      await send(sql.insertStarts, [{ columns: START, items: carried }]);
    });
    await database.notify("jobs");
    await database.notify("changes");
  };
}
