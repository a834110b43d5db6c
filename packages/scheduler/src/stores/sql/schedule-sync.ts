import { LostRaceError } from "../../model/errors.ts";
import type { ScheduleRecord } from "../../model/records.ts";
import type { Row } from "../database.ts";
import type { Store } from "../store.ts";
import { recordOf, SCHEDULE } from "./builder.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";
import { SCHEDULE_FIELDS, scheduleStatements } from "./schedule-statements.ts";
import { loadFacts, withAllRuns, writeChanges } from "./schedules.ts";

/** The store call that edits many schedules in one transaction. */
export function scheduleSyncCalls(database: SqlDatabase): Pick<Store, "editSchedules"> {
  const sql = { ...scheduleStatements(database), ...syncStatements(database) };
  return {
    async editSchedules({ namespace, owner, names }, edit) {
      const values = [JSON.stringify(names), namespace, owner];
      // Even a row lock is a write, so an edit that changes nothing takes none.
      const unlocked = await database.run(sql.listNamedOrOwned, values);
      const records = unlocked.map((row) => recordOf<ScheduleRecord>(SCHEDULE, row));
      const preview = edit(records.map((record) => ({ record, runs: [], ahead: [] })));
      if (preview.changes.length === 0) return preview.answer;

      return database.transact(async (run) => {
        // Row locks cannot order two edits that only insert, which would leave both lists.
        const { lockName, table } = database;
        if (lockName) await run(lockName, [`${table("schedules")}/${namespace}`]);
        const rows: Row[] = [];
        for (const row of await run(sql.lockNamedOrOwned, values)) {
          rows.push(await withAllRuns(run, sql, row));
        }
        const { answer, changes } = edit(await loadFacts(database, run, sql, rows));
        const stored = new Set(rows.map(({ uid }) => uid));
        const items = changes.flatMap(({ record }) => (stored.has(record.uid) ? [] : [record]));
        if (items.length > 0) {
          const inserted = await run(sql.insertSchedule, [{ columns: SCHEDULE, items }]);
          if (inserted.length < items.length) throw new LostRaceError();
          database.grew(items.length);
        }
        await writeChanges(database, run, sql, {
          changes: changes.filter(({ record }) => stored.has(record.uid)),
          update: sql.updateEditedSchedules,
          cleanup: [],
          notifications: ["schedules"],
        });
        return answer;
      });
    },
  };
}

function syncStatements({ table, locked, jsonValues }: SqlDialect) {
  /** $1 is a JSON list of names, $2 is the namespace, $3 the owner. */
  const listNamedOrOwned = `select ${SCHEDULE_FIELDS}
    from ${table("schedules")} s
    where s.namespace = $2
      and (s.name in (select value from ${jsonValues("$1")})
        or (s.owner = $3 and s.deleted_at is null))`;
  return {
    listNamedOrOwned,

    lockNamedOrOwned: `${listNamedOrOwned} order by s.uid${locked}`,
  };
}
