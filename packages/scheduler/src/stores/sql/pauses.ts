import type { Pause } from "../../model/records.ts";
import type { Store } from "../store.ts";
import { PAUSE, recordOf } from "./builder.ts";
import type { SqlDatabase, SqlDialect } from "./dialect.ts";

/** The store calls for the pause of all schedules. Its table has at most one row. */
export function pauseMethods(database: SqlDatabase) {
  const { run, now } = database;
  const sql = pauseStatements(database);
  return {
    async setPause(pause) {
      if (pause === undefined) await run(sql.endPause, [now()]);
      else await run(sql.upsertPause, [now(), pause.since, pause.until, pause.because ?? null]);
      await database.notify("schedules");
    },
    async pause() {
      const [row] = await run(sql.getActivePause, [now()]);
      return row && recordOf<Pause>(PAUSE, row);
    },
    async lastPause() {
      const [row] = await run(sql.getLastPause, []);
      return row && recordOf<Pause>(PAUSE, row);
    },
  } satisfies Partial<Store>;
}

/** $1 is now. */
function pauseStatements({ table }: SqlDialect) {
  const pauses = table("pauses");
  return {
    /** A pause that replaces an active one continues it, and so keeps `began_at`. */
    upsertPause: `insert into ${pauses} as p (id, since, until_at, because, began_at)
      values (1, $2, $3, $4, $2)
      on conflict (id) do update
      set since = excluded.since,
        until_at = excluded.until_at,
        because = excluded.because,
        began_at = coalesce(case when p.until_at > $1 then p.began_at end, excluded.since)`,

    /** The row stays: an occurrence that the pause delayed is late only from its end on. */
    endPause: `update ${pauses} set since = $1, until_at = $1 where until_at > $1`,

    getActivePause: `select since, until_at as "until", because
      from ${pauses}
      where until_at > $1`,

    getLastPause: `select began_at as since, until_at as "until", because
      from ${pauses}
      where began_at is not null`,
  };
}
