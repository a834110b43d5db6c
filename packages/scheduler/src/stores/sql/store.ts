import type { Instant } from "@mesh/input";
import type { Pause } from "../records.ts";
import type { Store } from "../store.ts";
import { placeCalls } from "./assignments.ts";
import { members, names, PAUSE, recordOf } from "./builder.ts";
import type { Database } from "./database.ts";
import { jobCalls } from "./jobs.ts";
import { retentionCalls } from "./retention.ts";
import { scheduleCalls } from "./schedules.ts";

/** The store over a database that speaks SQL. Several schedulers of one process can share it. */
export function sqlStore(given: Database): Store {
  const { now, wentBack } = watchedClock(given.now);
  const database: Database = { ...given, now };
  let users = 0;
  let opened: Promise<void> | undefined;
  let closed: Promise<void> = Promise.resolve();
  let isOpen = false;
  const close = async (): Promise<void> => {
    users -= 1;
    if (users > 0) return;
    opened = undefined;
    isOpen = false;
    closed = database.close();
    await closed;
  };
  const schedules = scheduleCalls(database);
  /** What a wrong clock has put off is still to be woken. */
  let isAhead = false;
  return {
    database,
    async open() {
      users += 1;
      opened ??= closed.then(database.open);
      await opened.catch(async (error: unknown) => {
        await close();
        throw error;
      });
      isOpen = true;
    },
    async openWithin(transaction) {
      if (!isOpen) await database.openWithin(transaction);
    },
    close,
    now,
    onNews: database.onNews,
    onWarning: (listener) => database.onWarning?.(listener) ?? (() => undefined),
    writers: database.writers,
    ...jobCalls(database),
    ...placeCalls(database),
    ...retentionCalls(database),
    ...schedules,
    ...pauseCalls(database),
    async wakeAhead() {
      isAhead = wentBack() || isAhead;
      if (!isAhead) return;
      await schedules.wakeAhead();
      isAhead = false;
    },
  };
}

function pauseCalls(database: Database) {
  const { now } = database;
  const pauses = database.table("pauses");
  return {
    async setPause(pause) {
      await database.transact(async (run) => {
        // When one has ended stays known: what it held back is not late before that.
        const ended = `update ${pauses} set since = $1, until_at = $1 where until_at > $1`;
        if (pause === undefined) return run(ended, [now()]);
        const { since, until, because = null } = pause;
        // One that takes the place of another goes on with it.
        const [before] = await run(`select began_at as "at" from ${pauses} where until_at > $1`, [
          now(),
        ]);
        await run(`delete from ${pauses}`, []);
        const text = `insert into ${pauses} (id, ${names(PAUSE)}, began_at)
          values (1, $1, $2, $3, $4)`;
        return run(text, [since, until, because, before?.at ?? since]);
      });
      await database.notify("schedules");
    },
    async pause() {
      const text = `select ${members(PAUSE)} from ${pauses} where until_at > $1`;
      const [row] = await database.run(text, [now()]);
      return row && recordOf<Pause>(PAUSE, row);
    },
    async lastPause() {
      const began = [["since", "began_at", "bigint"], ...PAUSE.slice(1)] as const;
      const text = `select ${members(began)} from ${pauses} where began_at is not null`;
      const [row] = await database.run(text, []);
      return row && recordOf<Pause>(PAUSE, row);
    },
  } satisfies Partial<Store>;
}

const STEP_MS = 1_000;

/** A clock that remembers whether it was ahead; at first nobody knows. */
function watchedClock(read: () => Instant) {
  let latest = Number.POSITIVE_INFINITY;
  return {
    now(): Instant {
      const at = read();
      if (at > latest) latest = at;
      return at;
    },
    wentBack(): boolean {
      const at = read();
      const isBack = at < latest - STEP_MS;
      latest = at;
      return isBack;
    },
  };
}
