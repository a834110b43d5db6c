// The ledger of the memory store. A decision reads and deletes only the ends of a schedule's rows.

import type { Instant } from "@mesh/input";
import { compare } from "../../model/collections.ts";
import type { LedgerRecord } from "../../model/records.ts";
import { countLeading, type Order } from "./sorted.ts";

type RunKey = Pick<LedgerRecord, "scheduleUid" | "lastAt" | "origin">;

export interface LedgerTable {
  get(key: RunKey): LedgerRecord | undefined;
  set(row: LedgerRecord): void;
  values(): Iterable<LedgerRecord>;
  /** A schedule's rows, the oldest occurrence first, or only those after an instant. */
  rowsOf(scheduleUid: string, after?: Instant): readonly LedgerRecord[];
  /** Deletes the rows of a schedule that were both due and decided before an instant. */
  deleteBefore(scheduleUid: string, at: Instant): void;
  deleteAll(scheduleUid: string): void;
}

const byOccurrence: Order<RunKey> = (a, b) => a.lastAt - b.lastAt || compare(a.origin, b.origin);

/**
 * The rows of one schedule. Those before `start` are deleted, and are dropped only now and then,
 * because dropping the first element of a large array moves all others.
 */
interface Rows {
  readonly rows: LedgerRecord[];
  start: number;
}

export function ledgerTable(): LedgerTable {
  const bySchedule = new Map<string, Rows>();
  const ownRows = (uid: string): Rows => bySchedule.get(uid) ?? { rows: [], start: 0 };
  const find = ({ rows, start }: Rows, key: RunKey) => {
    const position = countLeading(rows, (row) => byOccurrence(row, key) < 0, start);
    const next = rows[position];
    return { position, row: next && byOccurrence(next, key) === 0 ? next : undefined };
  };
  const rowsOf: LedgerTable["rowsOf"] = (uid, after = -Infinity) => {
    const { rows, start } = ownRows(uid);
    return rows.slice(countLeading(rows, ({ lastAt }) => lastAt <= after, start));
  };
  return {
    get: (key) => find(ownRows(key.scheduleUid), key).row,
    set(added) {
      const own = ownRows(added.scheduleUid);
      const { position, row } = find(own, added);
      own.rows.splice(position, row === undefined ? 0 : 1, added);
      bySchedule.set(added.scheduleUid, own);
    },
    values: () => bySchedule.keys().flatMap((uid) => rowsOf(uid)),
    rowsOf,
    deleteBefore(uid, at) {
      const own = ownRows(uid);
      const { rows, start } = own;
      const end = countLeading(rows, ({ lastAt }) => lastAt < at, start);
      const kept = rows.slice(start, end).filter(({ decidedAt }) => decidedAt >= at);
      own.start = end - kept.length;
      for (const [i, row] of kept.entries()) rows[own.start + i] = row;
      if (2 * own.start <= rows.length) return;
      rows.splice(0, own.start);
      own.start = 0;
    },
    deleteAll: (uid) => void bySchedule.delete(uid),
  };
}
