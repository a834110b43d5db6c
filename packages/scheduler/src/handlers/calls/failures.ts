// The errors that a handler has got from its calls. They are stored before its next call starts,
// and hold until the handler itself fails or snoozes, because such a handler wants another try.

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

/** The failures that one run stores. A handler can repeat a failed step without end. */
const MAX_FAILURES = 1_000;
/** After this many rate limits at one point, earlier stored errors count as their cause too. */
const MAX_REFUSALS = 5;
const ADVICE = "catch an expected failure inside the step, and return it as a result";

/** One stored entry. */
interface Segment extends Round {
  readonly failures: readonly Failure[];
  /** Absent if the entry was written at a suspension. */
  readonly isProvisional?: true;
  /** The orders of earlier failures that have caused a rate limit, so their steps run again. */
  readonly forgotten?: readonly number[];
  /** The order of the last outcome before a rate limit that no step has thrown. */
  readonly refusedAt?: number;
}

interface Failure extends ErrorCopy {
  readonly stored: string;
  readonly name?: string;
  /** Counts the calls with that name, because a handler may repeat a failed one. */
  readonly repeat: number;
  readonly position: Position;
  /** False if the function of a step has made the call, which a later run then may not make. */
  readonly isOuter?: boolean;
}

export interface Failures {
  readonly lastOrder: number;
  /** The error that this call got in an earlier run. Ask once for each call. */
  replay(call: Call): Replayed | undefined;
  /** Whether the handler has yet to make a call that had failed before this order. */
  hasEarlier(order: number): boolean;
  add(
    item: { readonly call: Call; readonly isNested: boolean },
    at: Position,
    error: unknown,
  ): void;
  hasUnsaved(): boolean;
  save(): Promise<void>;
  saveAtSuspension(): Promise<void>;
  /** Forgets the failure behind the `RateLimitError`, whose replay would throw that for ever. */
  saveAtRateLimit(error: unknown, lastOrder: number): Promise<void>;
}

const segmentName = (index: number): string => storedName("error", "errors", `${index}`);
const orderOf = ({ position }: Failure): number => position.order;

/**
 * `recent` are the failures since the last suspension. `stale` are those whose steps run again
 * although the handler had gone on: the failures of earlier rounds, and the causes of rate limits.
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
  /** The values that the calls of this run have thrown, by their orders. */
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
  /** Appends a segment. Without `fields`, it does so only if a failure is still unsaved by then. */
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
    // The flaws of older failures were reported at their suspension.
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
  /** The orders of this failure and of its neighbours, as far as they have the same error. */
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
      // The handler has made the error itself, perhaps of a failure that no call has followed.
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
