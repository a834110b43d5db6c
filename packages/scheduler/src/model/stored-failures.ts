// The stored format of the errors that a handler's operations have thrown: a numbered series of
// journal entries, each of which adds failures and forgets earlier ones.

import { isCurrentRound, type Round } from "@mesh/jobs/internal";
import type { WorkState } from "./job-state.ts";
import type { Entry, Origin, Position } from "./journal-entries.ts";
import { storedName } from "./stored-names.ts";

/** One journal entry, with the failures that were new when it was written. */
interface Segment extends Round {
  readonly failures: readonly Failure[];
  /** The sequence numbers of earlier failures whose operations run again. */
  readonly forgotten?: readonly number[];
  /** What has overtaken an operation in this round, and has no entry of its own. */
  readonly overtakers?: readonly Overtaker[];
}

export type Overtaker = Origin & { readonly call: string };

export interface Failure {
  readonly stored: string;
  readonly name?: string;
  /** Which operation with this name failed, from 0. A handler may repeat a failed operation. */
  readonly repeat: number;
  readonly position: Position;
  readonly origin?: Origin;
  /** False for an operation from inside a step's function, which a replay may never issue again. */
  readonly isOuter?: boolean;
  readonly error: ErrorCopy;
  /** In format 8, for an error that was not copied: `flaw` names its class. */
  readonly isMissing?: true;
  readonly flaw?: string;
}

/** The copy of an error, as JSON. An array is a value with its type. */
export type ErrorCopy =
  | null
  | boolean
  | number
  | string
  | readonly ["undefined"]
  | readonly ["number" | "bigint" | "date" | "buffer" | "temporal", string]
  | readonly ["array" | "set" | "map", readonly ErrorCopy[]]
  | readonly ["array" | "set" | "map", readonly ErrorCopy[], "cut"]
  | readonly ["map", readonly ErrorCopy[], "Headers"]
  | readonly ["instance", string, readonly Field[], LostClass?];

/**
 * A class that was not listed, its methods, its base classes that were not listed either, and
 * whether it is no `class … extends Error`, so that `onInstanceTest` cannot see a test for it.
 */
export type LostClass = readonly [
  name: string,
  methods: readonly string[],
  bases?: readonly string[],
  isUnseen?: boolean,
];

export type Field = readonly [
  key: string | readonly [symbol: string],
  ErrorCopy,
  isEnumerable: boolean,
];

export const orderOf = ({ position }: Failure): number => position.order;

/** Format 8 wrote the series `errors`, and began it anew in each round. */
export const segmentName = (series: "errors" | "failures", index: number): string =>
  storedName("error", series, `${index}`);

/** The new values of the segments, without the failures from the sequence number `cut` on. */
export function segmentsBefore(
  cut: number,
  entries: ReadonlyMap<string, Entry>,
): readonly { readonly name: string; readonly value: string }[] {
  const changed: { name: string; value: string }[] = [];
  for (const series of ["errors", "failures"] as const) {
    for (let index = 0; entries.has(segmentName(series, index)); index += 1) {
      const name = segmentName(series, index);
      const segment = entries.get(name)?.value as Segment;
      const failures = segment.failures.filter((one) => orderOf(one) < cut);
      const forgotten = segment.forgotten?.filter((order) => order < cut);
      changed.push({ name, value: JSON.stringify({ value: { ...segment, failures, forgotten } }) });
    }
  }
  return changed;
}

/**
 * The stored failures that no segment has forgotten, each with whether its round has ended. With
 * `from`, only the segments from that index on count.
 */
export function readFailures(
  state: WorkState,
  entryOf: (name: string) => Entry | undefined,
  from?: number,
) {
  const first = from ?? 0;
  const read = (series: "errors" | "failures"): Segment[] => {
    const found: Segment[] = [];
    for (let last: Segment | undefined; ; last = found.at(-1)) {
      const next = entryOf(segmentName(series, first + found.length))?.value as Segment | undefined;
      if (!next || (last && next.restartCount + next.snoozes < last.restartCount + last.snoozes))
        return found;
      found.push(next);
    }
  };
  const [older, segments] = [from === undefined ? read("errors") : [], read("failures")];
  const stored = new Map<number, readonly [Failure, isEarlier: boolean]>();
  const forgotten = new Set<number>();
  let lastOrder = 0;
  for (const segment of [...older, ...segments]) {
    const isEarlier = !isCurrentRound(state, segment);
    for (const failure of segment.failures) {
      lastOrder = Math.max(lastOrder, orderOf(failure));
      // Format 8 repeated every failed step after a round, without a record of that.
      const entry = older.includes(segment) ? entryOf(failure.stored) : undefined;
      const wasRepeated = entry && !entry.origin && (isEarlier || failure.isMissing);
      if (!wasRepeated) stored.set(orderOf(failure), [failure, isEarlier]);
    }
    for (const order of segment.forgotten ?? []) {
      if (stored.delete(order) || !older.includes(segment)) forgotten.add(order);
    }
  }
  const current = segments.filter((segment) => isCurrentRound(state, segment));
  const overtakers = current.flatMap((segment) => segment.overtakers ?? []);
  const count = first + segments.length;
  return { overtakers, count, stored: [...stored.values()], forgotten, lastOrder };
}
