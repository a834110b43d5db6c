// Stores the errors that a handler's calls have thrown, so that a replay throws them again. They
// are stored before the next call starts. They are discarded when the handler itself fails or
// snoozes, because it then wants those calls to run again.

import { quote } from "@mesh/input";
import { isSameError } from "../../model/error-pattern.ts";
import {
  copyError,
  decodeError,
  type ErrorCopy,
  errorClasses,
  noCopy,
} from "../../model/replayed-error.ts";
import { storedName } from "../../model/stored-names.ts";
import { fieldOf, statusOf } from "../../model/thrown.ts";
import type { AttemptHandle } from "../attempt/attempt.ts";
import { rateLimitOf } from "../attempt/rate-limit.ts";
import { RetryAfterError } from "../attempt/retry-after.ts";
import { warn } from "../attempt/warnings.ts";
import type { Call, Replayed } from "./call.ts";
import type { Journal, Position, Round } from "./journal.ts";
import { isCurrentRound, roundOf } from "./journal.ts";

/**
 * The most failures that one execution stores, since a handler can repeat a failed step forever.
 */
const MAX_FAILURES = 1_000;
/**
 * Once a handler has thrown this many `RateLimitError`s at the same point outside any step, more
 * stored errors count as the cause, so their steps run again: the recent errors with status 429,
 * and the newest error if no other cause was found.
 */
const MAX_REFUSALS = 5;
const ADVICE = "catch an expected failure inside the step, and return it as a result";

/** One journal entry, with the failures that were new when it was written. */
interface Segment extends Round {
  readonly failures: readonly Failure[];
  /** Absent if the entry was written at a suspension. */
  readonly isProvisional?: true;
  /**
   * The sequence numbers of failures that caused a rate limit. Their steps run again in a replay.
   */
  readonly forgotten?: readonly number[];
  /**
   * If the handler threw `RateLimitError` outside any step: the sequence number of its last
   * outcome.
   */
  readonly refusedAt?: number;
}

interface Failure extends ErrorCopy {
  readonly stored: string;
  readonly name?: string;
  /** Which call with this name failed, from 0. A handler may repeat a failed call. */
  readonly repeat: number;
  readonly position: Position;
  /** False for a call from inside a step's function, which a replay may never make again. */
  readonly isOuter?: boolean;
}

export interface Failures {
  readonly lastOrder: number;
  /**
   * The stored error of this call, if it failed in an earlier execution. Ask only once per call.
   */
  replay(call: Call): Replayed | undefined;
  /** Whether a stored failure with a lower sequence number than `order` has yet to be replayed. */
  hasEarlier(order: number): boolean;
  add(
    item: { readonly call: Call; readonly isNested: boolean },
    at: Position,
    error: unknown,
  ): void;
  hasUnsaved(): boolean;
  save(): Promise<void>;
  saveAtSuspension(): Promise<void>;
  /**
   * Saves the failures after a `RateLimitError`, except the one that caused it. Replaying that
   * failure would pause the queue in every replay.
   */
  saveAtRateLimit(error: unknown, lastOrder: number): Promise<void>;
}

const segmentName = (index: number): string => storedName("error", "errors", `${index}`);
const orderOf = ({ position }: Failure): number => position.order;

/**
 * Reads the stored failures. `all` are replayed, and `recent` are those since the last suspension.
 * `stale` are not replayed, because the handler has since failed or snoozed, or they caused a rate
 * limit.
 */
function readFailures(handle: AttemptHandle, journal: Journal) {
  const segments: Segment[] = [];
  const stale: Failure[] = [];
  let all: Failure[] = [];
  let recent: Failure[] = [];
  for (let index = 0; journal.get(segmentName(index)); index += 1) {
    const segment = journal.get(segmentName(index))?.value as Segment;
    const isKept = (one: Failure): boolean => !segment.forgotten?.includes(orderOf(one));
    if (index === segments.length && isCurrentRound(handle, segment)) {
      segments.push(segment);
      stale.push(...all.filter((one) => !isKept(one)));
      all = [...all, ...segment.failures].filter(isKept);
      recent = segment.isProvisional ? [...recent, ...segment.failures].filter(isKept) : [];
    } else stale.push(...segment.failures);
  }
  return { segments, stale, all, recent };
}

export function failuresOf(handle: AttemptHandle, journal: Journal): Failures {
  const listed = handle.runtime.definitions?.definitionOf(handle.attempt.record.work)?.errors;
  const classes = () => errorClasses({ RetryAfterError }, listed);
  const { segments, stale, all, recent } = readFailures(handle, journal);
  const unasked = new Map(all.map((one) => [`${one.repeat} ${one.stored}`, one]));
  /** The values that this execution's calls have thrown, by sequence number. */
  const thrown = new Map<number, unknown>();
  const repeats = new Map<string, number>();
  const unsaved: Failure[] = [];
  let added = 0;
  let writing: Promise<void> = Promise.resolve();

  const warnOf = (failure: Failure, flaw?: string, code = "errorNotReplayed"): void => {
    if (flaw === undefined) return;
    const step = quote(failure.name ?? failure.stored);
    warn(handle, code, `the step ${step} has failed, and ${flaw}, or ${ADVICE}`, flaw);
  };
  /**
   * Appends a journal entry with the unsaved failures. Without `fields`, it is skipped if none is
   * left.
   */
  const write = (fields?: Partial<Segment>): Promise<void> => {
    const next = async (): Promise<void> => {
      if (fields === undefined && unsaved.length === 0) return;
      const own = fields ?? { isProvisional: true };
      const value: Segment = { ...roundOf(handle), failures: [...unsaved], ...own };
      await journal.save(segmentName(segments.length), JSON.stringify({ value }));
      segments.push(value);
      recent.push(...unsaved.splice(0, value.failures.length));
    };
    writing = writing.then(next, next);
    return writing;
  };
  const restore = (failure: Failure): void => {
    // Warn only of recent errors that cannot be replayed exactly. Older ones were reported already.
    if (recent.includes(failure)) warnOf(failure, failure.flaw);
    try {
      thrown.set(
        orderOf(failure),
        decodeError(failure.error, classes(), (flaw) => warnOf(failure, flaw)),
      );
    } catch {
      const flaw = "runs again, because its error's class is gone from errors or was renamed";
      if (!failure.isMissing) warnOf(failure, `${flaw}: keep the names of classes when minifying`);
    }
  };
  /** The sequence numbers of this failure and of the adjacent failures with the same error. */
  const seriesOf = (order: number): number[] => {
    const isSame = (at: number) => thrown.has(at) && isSameError(thrown.get(at), thrown.get(order));
    const orders = new Set<number>();
    for (const step of [-1, 1]) for (let at = order; isSame(at); at += step) orders.add(at);
    return [...orders];
  };
  return {
    lastOrder: all.reduce((last, one) => Math.max(last, orderOf(one)), 0),
    replay({ stored }) {
      const repeat = (repeats.get(stored) ?? -1) + 1;
      repeats.set(stored, repeat);
      const failure = unasked.get(`${repeat} ${stored}`);
      unasked.delete(`${repeat} ${stored}`);
      if (failure === undefined) {
        const caught = stale.find(
          (one) => one.stored === stored && orderOf(one) < journal.lastOrder,
        );
        const flaw = "runs again although later steps, such as a fallback, have succeeded";
        if (caught && !journal.get(stored))
          warnOf(
            caught,
            `${flaw}: after a fallback or an undo, throw only a PermanentError`,
            "caughtStepRepeated",
          );
        return undefined;
      }
      const { position } = failure;
      restore(failure);
      const read = () => Promise.reject(thrown.get(position.order));
      return thrown.has(position.order) ? { position, read } : undefined;
    },
    hasEarlier: (order) =>
      [...unasked.values()].some((one) => one.isOuter && !one.isMissing && orderOf(one) < order),
    add({ call: { stored, name }, isNested }, position, error) {
      if (added > MAX_FAILURES) return;
      // The error is copied now, before the handler can edit it.
      let copy = copyError(error, classes());
      if (rateLimitOf(error)) copy = noCopy("its error is a RateLimitError: rethrow that");
      if (++added > MAX_FAILURES)
        copy = noCopy(`${MAX_FAILURES} have failed before it: use a retry`);
      const repeat = repeats.get(stored) ?? 0;
      unsaved.push({ stored, name, repeat, position, isOuter: !isNested, ...copy });
      thrown.set(position.order, error);
    },
    hasUnsaved: () => unsaved.length > 0,
    save: () => write(),
    async saveAtSuspension() {
      for (const failure of [...recent, ...unsaved]) warnOf(failure, failure.flaw);
      if (recent.length + unsaved.length > 0) await write({});
    },
    async saveAtRateLimit(error, lastOrder) {
      const ordersOf = (isCause: (value: unknown) => unknown): number[] =>
        [...thrown].flatMap(([order, value]) => (isCause(value) ? order : []));
      if (ordersOf((value) => value === error).length > 0) {
        const forgotten = ordersOf(rateLimitOf);
        const hasOthers = recent.length > 0 || unsaved.length > forgotten.length;
        return hasOthers ? write({ isProvisional: true, forgotten }) : undefined;
      }
      // The handler threw the `RateLimitError` outside any step, perhaps because of a caught
      // failure. Infer which failures caused it, so that their steps run again.
      if (recent.length === 0) return;
      const [cause = lastOrder] = ordersOf((value) => value === fieldOf(error, "cause"));
      const forgotten = seriesOf(cause);
      if (segments.filter(({ refusedAt }) => refusedAt === lastOrder).length + 1 >= MAX_REFUSALS) {
        const newest = recent.at(-1) as Failure;
        const flaw = "runs again, because its error may be why the handler keeps throwing a";
        if (!thrown.has(cause)) warnOf(newest, `${flaw} RateLimitError: throw that inside a step`);
        if (!thrown.has(cause)) forgotten.push(orderOf(newest), ...seriesOf(orderOf(newest)));
        forgotten.push(...recent.map(orderOf).filter((at) => statusOf(thrown.get(at)) === 429));
      }
      return write({ isProvisional: true, failures: [], forgotten, refusedAt: lastOrder });
    },
  };
}
