// A process checks the version of the tables only when it opens the file. So a step is recorded
// only while no other process has the file open, which the shared lock shows even after a kill.

import { isStoreError, StoreError } from "../../errors/errors.ts";
import { realTimers, sleep } from "../../model/real-timers.ts";
import type { StoreWarning } from "../notifications.ts";
import { hasTable, query, type SqliteDatabase } from "./statement.ts";

/** How long opening waits for older processes. It exceeds the default grace period of a `stop`. */
const WAIT_MS = 30_000;
/** New processes that start together get in each other's way, but for less than this time. */
const SILENT_MS = 2_000;
const RETRY_MS = 100;
const STOP_THEM =
  "stop every process of the older release, also a web server or mesh dashboard, " +
  "and start again: nothing was changed";

/** The error for a migration while another process has the file open. It names live workers. */
export function usedByOlderProcess(database: SqliteDatabase, file: string): StoreError {
  const list = "select distinct pid, host from mesh_workers where expires_at > ? order by pid";
  const workers = hasTable(database, "mesh_workers") ? query(database, list, Date.now()) : [];
  const names = workers.map(({ pid, host }) => `process ${pid} on ${host}`).join(", ");
  const reason = `${file} cannot be migrated while a process of an older release has it open`;
  return new StoreError("inUse", names === "" ? reason : `${reason} (${names})`, STOP_THEM);
}

/**
 * Calls `open` until no older process prevents the migration, the time is over, or the scheduler
 * that received the warnings has stopped. `open` must hold no lock after it has failed, or two new
 * processes would wait for each other.
 */
export async function outwaitOlderProcesses(
  open: () => Promise<void>,
  { warn, canWarn }: { warn(warning: StoreWarning): void; canWarn(): boolean },
): Promise<void> {
  const since = realTimers.now();
  const hadListener = canWarn();
  let hasWarned = false;
  for (;;) {
    try {
      return await open();
    } catch (error) {
      if (!isStoreError(error) || error.help !== STOP_THEM) throw error;
      const waitedMs = realTimers.now() - since;
      if (waitedMs > WAIT_MS || (hadListener && !canWarn())) throw error;
      if (waitedMs > SILENT_MS && !hasWarned) {
        hasWarned = true;
        const help = `stop that process: the migration waits for up to ${WAIT_MS / 1000} s`;
        warn({ code: "migrationWaiting", message: `${error.reason}\nhelp: ${help}` });
      }
    }
    await sleep(RETRY_MS * (1 + 2 * Math.random()));
  }
}
