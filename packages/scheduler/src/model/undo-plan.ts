// Decides from a finished Job's journal which steps to undo, and what to forget afterwards so that
// a retry starts at the earliest of them.
//
// The result of an undone or forgotten call leaves the journal by changing its kind. It stays
// stored, because the Job's page shows it, and the Job's errors may quote its credentials.

import { quote } from "@mesh/input";
import type { RetryDoubt } from "@mesh/views";
import { PermanentError } from "../errors/errors.ts";
import { notesOf, undoerOf } from "./job-state.ts";
import {
  BOOKKEEPING,
  type Created,
  type Entry,
  lossName,
  MAX_SPARE_KEY_LENGTH,
  operationName,
  parseName,
  triesName,
} from "./journal-entries.ts";
import type { JobRecord } from "./records.ts";
import { segmentsBefore } from "./stored-failures.ts";
import { labelOf, storedName } from "./stored-names.ts";

/** The kind of a former entry of the journal. The number tells the undoings of one Job apart. */
export type FormerKind = `${"undone" | "forgotten"} ${number}`;

export const isFormer = (kind: string): boolean => /^(undone|forgotten) /.test(kind);

/** The kinds that the Job's former entries can have. Empty for a Job that was never undone. */
export function formerKindsOf(job: JobRecord, type: "undone" | "forgotten"): FormerKind[] {
  const length = (notesOf(job).undoings ?? 0) + (undoerOf(job) === undefined ? 0 : 1);
  return Array.from({ length }, (_, index) => `${type} ${index + 1}` as const);
}

/** An entry of the journal, or one that this undoing has taken out of it. */
export interface PastEntry {
  readonly name: string;
  readonly entry: Entry;
  readonly status: "stored" | "undone";
  /** The sequence number of the outcome. Undefined for bookkeeping and for a call of `children`. */
  readonly order: number | undefined;
}

/** A step that has succeeded, and has an `undo` function. */
export interface UndoableStep {
  readonly stored: string;
  readonly name: string;
  readonly key: string | undefined;
  readonly entry: Entry;
}

/** Parses the journal and the steps that this undoing has undone, in the order of their writes. */
export function pastOf(
  rows: readonly Readonly<Record<"kind" | "name" | "value", string>>[],
): readonly PastEntry[] {
  let lastOrder = 0;
  return rows.map(({ kind, name, value }): PastEntry => {
    const status = kind === "step" ? "stored" : "undone";
    const entry: Entry = JSON.parse(value);
    const isOutcome = !BOOKKEEPING.test(name) && parseName(name).kind !== "children";
    // An entry from an earlier release has no position.
    const order = entry.position?.order ?? (isOutcome ? lastOrder + 1 : undefined);
    lastOrder = Math.max(lastOrder, order ?? 0);
    const position = entry.position ?? { order: order ?? lastOrder + 0.5 };
    return { name, status, order, entry: { ...entry, position } };
  });
}

/** The steps with one of these names that are still to be undone, newest first. */
export function stepsToUndo(
  past: readonly PastEntry[],
  names: readonly string[],
): readonly UndoableStep[] {
  return past
    .filter(({ status, order }) => status === "stored" && order !== undefined)
    .flatMap(({ name: stored, entry }) => {
      const call = identify(stored, entry, names);
      return call ? { ...call, stored, entry } : [];
    })
    .sort((a, b) => b.entry.position.order - a.entry.position.order);
}

/** The name and key of a step, if its name is among `names`. Throws if they are not stored. */
function identify(
  stored: string,
  { unlabelled }: Entry,
  names: readonly string[],
): Pick<UndoableStep, "name" | "key"> | undefined {
  if (names.includes(stored)) return { name: stored, key: undefined };
  const { kind, label } = parseName(stored);
  if (kind !== "step" || label === stored) return undefined;
  const candidates = names.filter((name) =>
    unlabelled ? name === unlabelled.name : label.startsWith(labelOf(`${name} `)),
  );
  for (const name of candidates) {
    const key = unlabelled?.key ?? label.slice(name.length + 1);
    if (operationName("step", name, key) === stored) return { name, key };
  }
  // The label of the step "hotel room" also begins like that of "hotel".
  const isOtherStep = (): boolean =>
    Array.from(label.matchAll(/ /g)).some(
      ({ index }) =>
        operationName("step", label.slice(0, index), label.slice(index + 1)) === stored,
    );
  if (candidates.length === 0 || isOtherStep()) return undefined;
  const cause = unlabelled
    ? `it has more than ${MAX_SPARE_KEY_LENGTH} characters, and the step had no undo function yet`
    : "an earlier release has stored only its beginning";
  const what = `the step ${quote(label)} cannot be undone without its key: ${cause}`;
  throw new PermanentError(`${what}; undo this Job's steps by hand, and delete this Job`);
}

/** What leaves the journal once its steps are undone. All are the names of entries. */
export interface Forgetting {
  /** The sequence number of the earliest undone step. */
  readonly cut: number;
  /** The calls that a retry makes again, besides the undone steps. */
  readonly calls: readonly string[];
  /** The due times, tries and marks of all calls that have no outcome any more. */
  readonly bookkeeping: readonly string[];
  /** The entries with caught errors, without those from the cut on. */
  readonly failures: readonly { readonly name: string; readonly value: string }[];
  /** The ids of the calls of `children` that are forgotten, and of those that stay. */
  readonly children: Readonly<Record<"forgotten" | "kept", readonly string[]>>;
  /** The stored names of the calls that stay. */
  readonly kept: readonly string[];
}

/** Undefined if no step was undone. */
export function forgettingOf(past: readonly PastEntry[]): Forgetting | undefined {
  const undone = past.filter(({ status }) => status === "undone");
  if (undone.length === 0) return undefined;
  const afterOf = ({ origin, position }: Entry): number =>
    origin?.after ?? Math.ceil(position.order) - 1;
  const cut = undone.reduce((least, { order = least }) => Math.min(least, order), Infinity);
  const start = undone.reduce((least, { entry }) => Math.min(least, afterOf(entry)), Infinity);
  const nested = undone.filter(({ entry }) => entry.origin?.isNested);
  const mayEnclose = ({ order = 0, entry }: PastEntry): boolean =>
    nested.some((one) => afterOf(one.entry) >= afterOf(entry) && (one.order ?? 0) < order);
  // A step or children that began before the cut cannot depend on an undone step, whenever they
  // have ended, unless the step contains one. The calls inside an undone step have ended before it.
  const isForgotten = (call: PastEntry): boolean => {
    const { name, order = 0, entry } = call;
    if (afterOf(entry) >= cut) return true;
    if (order >= cut && (parseName(name).kind !== "step" || mayEnclose(call))) return true;
    return entry.origin?.isNested === true && afterOf(entry) >= start;
  };
  const stored = past.filter(({ status }) => status === "stored");
  const calls = stored.filter(({ name }) => !BOOKKEEPING.test(name));
  const [forgotten, kept] = [calls.filter(isForgotten), calls.filter((one) => !isForgotten(one))];
  const needed = new Set(kept.flatMap(({ name }) => [storedName("due", name), triesName(name)]));
  const losses = new Set([...undone, ...forgotten].map(({ order = 0 }) => lossName(order)));
  const isStale = (name: string): boolean =>
    losses.has(name) || (/ \((due|tries) [\w-]{16}\)$/.test(name) && !needed.has(name));
  return {
    cut,
    calls: namesOf(forgotten),
    bookkeeping: namesOf(stored).filter(isStale),
    failures: segmentsBefore(cut, new Map(stored.map(({ name, entry }) => [name, entry]))),
    children: { forgotten: childCallsOf(forgotten), kept: childCallsOf(kept) },
    kept: namesOf(kept),
  };
}

const namesOf = (entries: readonly PastEntry[]): readonly string[] =>
  entries.map(({ name }) => name);

const childCallsOf = (entries: readonly PastEntry[]): readonly string[] =>
  entries.flatMap(({ name, entry }) =>
    parseName(name).kind === "children" ? ((entry.value as Created | undefined)?.call ?? []) : [],
  );

/** The doubt about a retry, unless the call that it is about is forgotten. */
export function doubtAfter(
  doubt: RetryDoubt | undefined,
  { cut, kept }: Forgetting,
): RetryDoubt | undefined {
  if (doubt?.kind === "missingError") return doubt.order < cut ? doubt : undefined;
  if (doubt?.kind !== "stepAfterFailure") return doubt;
  const isLater = (name: string): boolean =>
    `${parseName(name).label} `.startsWith(labelOf(`${doubt.later} `));
  return kept.some(isLater) ? doubt : undefined;
}
