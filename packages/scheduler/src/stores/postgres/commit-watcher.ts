// Notifies workers of what a caller's transaction has written, once that transaction has ended.

import { performance } from "node:perf_hooks";
import { inNeutralContext } from "../../model/neutral-context.ts";
import type { Exec } from "../database.ts";
import type { Topic } from "../notifications.ts";
import type { TransactionStatus } from "../store.ts";
import { clearTimer, setTimer } from "./waiting.ts";

const MIN_POLL_MS = 2;
/** The poll interval while new transactions keep arriving. */
const BUSY_POLL_MS = 25;
const MAX_POLL_MS = 250;
/**
 * The most transactions that are watched at once. Beyond this, as during an outage, no notification
 * is sent, and workers find the Jobs at their next poll.
 */
const MAX_WATCHED = 10_000;

/**
 * Selects the transactions among the ids in $1 that have ended, and whether each was aborted. A
 * commit counts only once it is visible.
 */
const ENDED = `select id::text, pg_xact_status(id) = 'aborted' as is_aborted
  from unnest($1::xid8[]) id
  where pg_visible_in_snapshot(id, pg_current_snapshot())`;

type Notification = readonly [topic: Topic, works: readonly string[] | undefined];

export interface CommitWatcher {
  add(xid: string, ...notification: Notification): void;
  /** Stops watching, and returns the topics that may still need a notification. */
  close(): readonly Topic[];
}

/** The status of each transaction, in the order of `xids`. */
export async function readStatuses(
  exec: Exec,
  xids: readonly (string | undefined)[],
): Promise<readonly TransactionStatus[]> {
  const rows = await exec(ENDED, [`{${[...new Set(xids)].filter(Boolean)}}`]);
  const ended = new Map<unknown, TransactionStatus>(
    rows.map((row) => [row.id, row.is_aborted ? "rolledBack" : "committed"]),
  );
  return xids.map((xid) => (xid === undefined ? "unknown" : (ended.get(xid) ?? "open")));
}

export function commitWatcher(
  exec: Exec,
  notify: (...notification: Notification) => unknown,
): CommitWatcher {
  /** The distinct notifications of each open transaction. */
  const open = new Map<string, Map<string, Notification>>();
  let timer: ReturnType<typeof setTimer> | undefined;
  let isPolling = false;
  let delayMs = MIN_POLL_MS;
  let addedAt = 0;
  const schedule = (ms: number): void => {
    clearTimer(timer);
    delayMs = ms;
    timer = inNeutralContext(() => setTimer(() => void poll(), ms).unref());
  };
  const take = (xids: readonly string[]): readonly Notification[] => {
    const distinct = new Map(xids.flatMap((xid) => [...(open.get(xid) ?? [])]));
    for (const xid of xids) open.delete(xid);
    return [...distinct.values()];
  };
  const poll = async (): Promise<void> => {
    const xids = [...open.keys()];
    isPolling = true;
    const statuses = await readStatuses(exec, xids).catch(() => []);
    isPolling = false;
    // Notify after a rollback too: it can unlock a Job that claims have skipped.
    const ended = xids.filter((_, i) => (statuses[i] ?? "open") !== "open");
    for (const notification of take(ended)) notify(...notification);
    const idleMs = performance.now() - addedAt;
    if (open.size === 0) timer = undefined;
    else schedule(Math.min(2 * delayMs, Math.max(BUSY_POLL_MS, idleMs / 2), MAX_POLL_MS));
  };
  return {
    add(xid, ...notification) {
      if (open.size < MAX_WATCHED) {
        open.set(xid, (open.get(xid) ?? new Map()).set(JSON.stringify(notification), notification));
      }
      addedAt = performance.now();
      if (!isPolling && (timer === undefined || delayMs > BUSY_POLL_MS)) schedule(MIN_POLL_MS);
    },
    close() {
      clearTimer(timer);
      timer = undefined;
      return [...new Set(take([...open.keys()]).map(([topic]) => topic))];
    },
  };
}
