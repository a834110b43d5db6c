// Keeps the journals that were read last, so that a handler which waits in a loop reads only its
// new entries. The database compares a checksum of the kept rows in the statement that reads the
// others, and returns all rows if one was overwritten, added or deleted, by any process.

import { sumOf } from "../../model/collections.ts";
import type { JournalRow } from "../waits.ts";

const MAX_BYTES = 32 * 2 ** 20;
/** A smaller journal costs too little to read. */
const MIN_BYTES = 4 * 1024;
/** The estimated size of a row without its strings. */
const ROW_BYTES = 150;

export type StampedRow = JournalRow & {
  readonly seq: number;
  /** The dialect's `entryStamp` in decimal, or null without one. */
  readonly stamp: string | null;
};

/** The rows of a journal up to `lastSeq`. They hold only strings, which no handler can change. */
export interface KnownRows {
  readonly rows: readonly StampedRow[];
  readonly lastSeq: number;
  /** The sum of the rows' stamps. */
  readonly checksum: bigint;
  /** An upper estimate, with two bytes for each character. */
  readonly bytes: number;
}

export const NO_ROWS: KnownRows = { rows: [], lastSeq: 0, checksum: 0n, bytes: 0 };

export const withRows = (known: KnownRows, added: readonly StampedRow[]): KnownRows => ({
  rows: known.rows.concat(added),
  lastSeq: added.at(-1)?.seq ?? known.lastSeq,
  checksum: added.reduce((sum, { stamp }) => sum + BigInt(stamp ?? 0), known.checksum),
  bytes:
    known.bytes +
    sumOf(added, ({ name, value }) => ROW_BYTES + 2 * (name.length + (value?.length ?? 0))),
});

export interface JournalCache {
  get(key: string): KnownRows;
  /** Replaces a Job's rows, and drops the oldest journals beyond the bound. */
  set(key: string, known: KnownRows): void;
}

export function journalCache(maxBytes = MAX_BYTES): JournalCache {
  const journals = new Map<string, KnownRows>();
  let bytes = 0;
  const drop = (key: string): void => {
    bytes -= journals.get(key)?.bytes ?? 0;
    journals.delete(key);
  };
  return {
    get: (key) => journals.get(key) ?? NO_ROWS,
    set(key, known) {
      drop(key);
      if (known.bytes < MIN_BYTES || known.bytes > maxBytes) return;
      journals.set(key, known);
      bytes += known.bytes;
      for (const oldest of journals.keys()) {
        if (bytes <= maxBytes) break;
        drop(oldest);
      }
    },
  };
}
