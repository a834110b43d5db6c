// What a worker knows of a Job's journal: the rows that it has read or written. They are kept as
// JSON, which no handler can change, so that later executions of the Job can share them.

import type { Instant } from "@mesh/input";
import {
  BOOKKEEPING,
  EMITTED,
  type Entry,
  isSuccess,
  QUOTED,
  type StoredOperation,
} from "../../model/journal-entries.ts";
import type { JournalAnchor, JournalRow } from "../../stores/waits.ts";

/** The estimated size in memory of a row without its value. */
const ROW_BYTES = 400;

interface KnownEntry {
  readonly json: string;
  readonly at: Instant;
  /** The `order` of the entry's position, also if it is stored without one. */
  readonly order: number;
  /** What the entry adds to `resultBytes`. */
  readonly resultBytes: number;
  readonly operation: StoredOperation | undefined;
}

export interface StoredJournal {
  readonly entries: Map<string, KnownEntry>;
  /** The outcomes of `children` calls. A large one is null, and is read when it is needed. */
  readonly outcomes: Map<string, string | null>;
  /** The last row with a final outcome. Every row that the store has before it is known. */
  anchor: JournalAnchor | undefined;
  /** The writes that may have been committed, although their rows have not been added. */
  unconfirmed: number;
  callCount: number;
  /** The highest sequence number among the outcomes in `entries`. */
  lastOrder: number;
  /** The highest `after` of any operation, of one that has succeeded, and of such an outer one. */
  readonly lastAfter: { any: number; success: number; outerSuccess: number };
  resultBytes: number;
  /** The estimated size of all this in memory. */
  bytes: number;
  hasQuoted: boolean;
  hasEmitted: boolean;
}

export const emptyJournal = (): StoredJournal => ({
  entries: new Map(),
  outcomes: new Map(),
  anchor: undefined,
  unconfirmed: 0,
  callCount: 0,
  lastOrder: 0,
  lastAfter: { any: -1, success: 0, outerSuccess: 0 },
  resultBytes: 0,
  bytes: 0,
  hasQuoted: false,
  hasEmitted: false,
});

/** A new copy of the entry with this name. */
export function entryIn({ entries }: StoredJournal, name: string): Entry | undefined {
  const known = entries.get(name);
  if (known === undefined) return undefined;
  const entry = JSON.parse(known.json);
  entry.at = known.at;
  entry.position ??= { order: known.order };
  return entry;
}

export const storedOperationsOf = ({ entries }: StoredJournal): Iterable<StoredOperation> =>
  entries
    .values()
    .map(({ operation }) => operation)
    .filter((one) => one !== undefined);

/**
 * Adds or replaces a row. Returns the operation that it stands for, unless the row was known.
 * `parsed` saves parsing the row's value again.
 */
export function addRow(
  journal: StoredJournal,
  { kind, name, value, at }: JournalRow,
  parsed: Partial<Entry> = JSON.parse(value ?? "{}"),
): StoredOperation | undefined {
  // A release without origins may have escaped the name, so its rows cannot be anchors.
  if (parsed.position && (parsed.origin || kind === "outcome")) journal.anchor = { kind, name, at };
  if (kind === "step") return addEntry(journal, { name, value, at }, parsed);
  journal.bytes += sizeOf(value) - sizeOf(journal.outcomes.get(name));
  journal.outcomes.set(name, value);
  return undefined;
}

function addEntry(
  journal: StoredJournal,
  {
    name,
    value: json,
    at,
  }: { readonly name: string; readonly value: string; readonly at: Instant },
  entry: Partial<Entry>,
): StoredOperation | undefined {
  const { entries, lastAfter } = journal;
  const earlier = entries.get(name);
  if (earlier?.json === json) return undefined;
  const isCall = !BOOKKEEPING.test(name);
  const isOutcome = isCall && !name.endsWith(" (children)");
  // An entry from an earlier release has no position. An outcome gets the next number, and other
  // entries, such as children, sort right after the previous outcome.
  const order = entry.position?.order ?? journal.lastOrder + (isOutcome ? 1 : 0.5);
  const origin = entry.origin ?? { after: Math.ceil(order) - 1 };
  const hasOperation = isCall || entry.origin !== undefined;
  const operation = hasOperation
    ? { call: name, order: isOutcome ? order : Infinity, ...origin }
    : undefined;
  const bytes = sizeOf(json);
  const resultBytes = isOutcome && !name.endsWith(" (message)") ? bytes - ROW_BYTES : 0;
  entries.set(name, { json, at, order, resultBytes, operation });
  journal.bytes += bytes - sizeOf(earlier?.json);
  journal.resultBytes += resultBytes - (earlier?.resultBytes ?? 0);
  if (isCall && earlier === undefined) journal.callCount += 1;
  if (isOutcome) journal.lastOrder = Math.max(journal.lastOrder, order);
  if (hasOperation) lastAfter.any = Math.max(lastAfter.any, origin.after);
  if (isCall && isSuccess(name, entry)) {
    lastAfter.success = Math.max(lastAfter.success, origin.after);
    if (!origin.isNested) lastAfter.outerSuccess = Math.max(lastAfter.outerSuccess, origin.after);
  }
  journal.hasQuoted ||= !isCall && QUOTED.test(name);
  journal.hasEmitted ||= !isCall && EMITTED.test(name);
  return operation;
}

const sizeOf = (json: string | null | undefined): number =>
  json === undefined ? 0 : ROW_BYTES + Buffer.byteLength(json ?? "");
