// Stores the errors that a handler's calls have thrown, so that a replay throws them again. One
// rule says when a failed step runs again instead: after the handler has failed, snoozed or hit a
// rate limit, unless a later call has succeeded and the handler's error was not caused by it.

import { quote } from "@mesh/input";
import { PermanentError } from "../../model/errors.ts";
import {
  copyError,
  decodeError,
  type Encoded,
  errorClasses,
  type Flaw,
  missingError,
} from "../../model/replayed-error.ts";
import { storedName } from "../../model/stored-names.ts";
import { causesOf } from "../../model/thrown.ts";
import { type AttemptHandle, fatal } from "../attempt/attempt.ts";
import { definitionOf } from "../attempt/contracts.ts";
import { RateLimitError } from "../attempt/rate-limit.ts";
import { RetryAfterError } from "../attempt/retry-after.ts";
import type { Call, Replayed } from "./call.ts";
import type { Journal, Origin, Position, Round, StoredCall } from "./journal.ts";
import { isCurrentRound, roundOf } from "./journal.ts";

/** The most failures that a Job stores, because a handler can repeat a failed step forever. */
const MAX_FAILURES = 1_000;

/** One journal entry, with the failures that were new when it was written. */
interface Segment extends Round {
  readonly failures: readonly Failure[];
  /** The sequence numbers of earlier failures whose calls run again. */
  readonly forgotten?: readonly number[];
  /** What has overtaken a call in this round, and has no entry of its own. */
  readonly overtakers?: readonly Overtaker[];
}

type Overtaker = Origin & { readonly call: string };

interface Failure {
  readonly stored: string;
  readonly name?: string;
  /** Which call with this name failed, from 0. A handler may repeat a failed call. */
  readonly repeat: number;
  readonly position: Position;
  readonly origin?: Origin;
  /** False for a call from inside a step's function, which a replay may never make again. */
  readonly isOuter?: boolean;
  readonly error: Encoded;
  /** In format 8, for an error that was not copied: `flaw` names its class. */
  readonly isMissing?: true;
  readonly flaw?: string;
}

export type Failures = ReturnType<typeof failuresOf>;

const orderOf = ({ position }: Failure): number => position.order;
/** Format 8 wrote the series `errors`, and began it anew in each round. */
const segmentName = (series: "errors" | "failures", index: number): string =>
  storedName("error", series, `${index}`);

/** The stored failures that no segment has forgotten, each with whether its round has ended. */
function readFailures(handle: AttemptHandle, journal: Journal) {
  const read = (series: "errors" | "failures"): Segment[] => {
    const found: Segment[] = [];
    for (let last: Segment | undefined; ; last = found.at(-1)) {
      const next = journal.get(segmentName(series, found.length))?.value as Segment | undefined;
      if (!next || (last && next.restartCount + next.snoozes < last.restartCount + last.snoozes))
        return found;
      found.push(next);
    }
  };
  const [older, segments] = [read("errors"), read("failures")];
  const stored = new Map<number, readonly [Failure, isEarlier: boolean]>();
  const forgotten = new Set<number>();
  let lastOrder = 0;
  for (const segment of [...older, ...segments]) {
    const isEarlier = !isCurrentRound(handle, segment);
    for (const failure of segment.failures) {
      lastOrder = Math.max(lastOrder, orderOf(failure));
      // Format 8 repeated every failed step after a round, without a record of that.
      const entry = older.includes(segment) ? journal.get(failure.stored) : undefined;
      const wasRepeated = entry && !entry.origin && (isEarlier || failure.isMissing);
      if (!wasRepeated) stored.set(orderOf(failure), [failure, isEarlier]);
    }
    for (const order of segment.forgotten ?? []) {
      if (stored.delete(order) || !older.includes(segment)) forgotten.add(order);
    }
  }
  const current = segments.filter((segment) => isCurrentRound(handle, segment));
  const overtakers = current.flatMap((segment) => segment.overtakers ?? []);
  return { overtakers, count: segments.length, stored: [...stored.values()], forgotten, lastOrder };
}

/** `onCertainFlaw` fails the attempt, when the handler needs what a stored error lacks. */
export function failuresOf(
  handle: AttemptHandle,
  journal: Journal,
  onCertainFlaw: (error: Error) => void,
) {
  const listed = definitionOf(handle)?.errors;
  const classes = () => errorClasses({ RateLimitError, RetryAfterError }, listed);
  const { stored, forgotten, lastOrder, overtakers, ...segments } = readFailures(handle, journal);
  const isHandled = (one: Failure): boolean => journal.isFollowed(orderOf(one), !one.isOuter);
  const saved = stored.flatMap(([one, isEarlier]) => (isEarlier && !isHandled(one) ? [] : one));
  // The failures whose calls run again. They are forgotten before any call starts, because that
  // call's success would make them look handled.
  const toForget = stored.flatMap(([one]) => (saved.includes(one) ? [] : orderOf(one)));
  const unsaved: Failure[] = [];
  const newOvertakers: Overtaker[] = [];
  const unasked = new Map(saved.map((one) => [`${one.repeat} ${one.stored}`, one]));
  /** The values that this execution's calls have thrown, by sequence number. */
  const thrown = new Map<number, unknown>();
  const repeats = new Map<string, number>();
  let writing: Promise<void> = Promise.resolve();
  let suspect: { readonly order: number; readonly error: Error } | undefined;

  const hasUnsaved = (): boolean => unsaved.length + toForget.length + newOvertakers.length > 0;
  const save = (): Promise<void> => {
    const next = async (): Promise<void> => {
      if (!hasUnsaved()) return;
      const lists = { failures: [...unsaved], forgotten: [...toForget] };
      const value = { ...roundOf(handle), ...lists, overtakers: newOvertakers.splice(0) };
      await journal.save(segmentName("failures", segments.count), JSON.stringify({ value }));
      segments.count += 1;
      saved.push(...unsaved.splice(0, value.failures.length));
      toForget.splice(0, value.forgotten.length);
    };
    writing = writing.then(next, next);
    return writing;
  };
  const restore = (failure: Failure): unknown => {
    const onFlaw = ({ text, isCertain }: Flaw): void => {
      const step = `the step ${quote(failure.name ?? failure.stored)} failed in an earlier run`;
      const advice = "catch an expected failure inside the step, and return it as a result";
      const error = fatal(new PermanentError(`${step}, and ${text}, or ${advice}`));
      suspect ??= { order: orderOf(failure), error };
      if (!isCertain) return;
      onCertainFlaw(error);
      throw error;
    };
    const encoded = failure.isMissing ? missingError(failure.flaw) : failure.error;
    return decodeError(encoded, classes(), onFlaw);
  };
  const addOvertaker = (one: Overtaker): void => {
    const isSame = ({ call, overtook }: Overtaker): boolean =>
      call === one.call && overtook?.call === one.overtook?.call;
    if (one.overtook && !overtakers.some(isSame)) newOvertakers.push(one);
  };
  return {
    lastOrder,
    addOvertaker,
    overtakers: overtakers.map((one): StoredCall => ({ ...one, order: Infinity })),
    /** A step whose stored error was replayed, unless `error` makes a step run again. */
    keptName(error: unknown): string | undefined {
      const causes = causesOf(error);
      if ([...thrown.values()].some((one) => causes.has(one))) return undefined;
      return saved.find((one) => thrown.has(orderOf(one)))?.name;
    },
    /** The failed calls that a replay makes again. */
    calls: saved.map((one): StoredCall => {
      const { stored: call, isOuter, origin = { after: orderOf(one) - 1 } } = one;
      return { ...origin, call, order: orderOf(one), ...(!isOuter && { isNested: true }) };
    }),
    /** Set once the handler has asked a stored error for something that it may lack. */
    suspect: () => suspect,
    /** Whether a failure or timeout stays, although a person has retried the Job. */
    isFinal: (order: number): boolean => journal.isFollowed(order) && !forgotten.has(order),
    /** The stored error of this call, if it has one. Ask only once for each call. */
    replay({ stored: name }: Call): Replayed | undefined {
      const repeat = (repeats.get(name) ?? -1) + 1;
      repeats.set(name, repeat);
      const failure = unasked.get(`${repeat} ${name}`);
      if (failure === undefined) return undefined;
      unasked.delete(`${repeat} ${name}`);
      return { position: failure.position, read: () => Promise.reject(restore(failure)) };
    },
    /** Records an error that a call throws. With `origin`, it is a new failure, to be stored. */
    add({ stored: call, name }: Call, position: Position, error: unknown, origin?: Origin): void {
      thrown.set(position.order, error);
      if (origin === undefined) return;
      const repeat = repeats.get(call) ?? 0;
      // The error is copied now, before the handler can edit it.
      const copy = copyError(error, classes());
      const isOuter = !origin.isNested;
      unsaved.push({ stored: call, name, repeat, position, origin, isOuter, error: copy });
    },
    hasUnsaved,
    async save(): Promise<void> {
      if (saved.length + unsaved.length <= MAX_FAILURES) return save();
      const limit = `a Job can go on after ${MAX_FAILURES} failed steps`;
      throw fatal(new PermanentError(`${limit}: repeat the work inside one step, or use retries`));
    },
    /**
     * Forgets the failures that caused the handler's `error`, so that their calls run again. A rate
     * limit does not end the round, so it also forgets the failures without a later success.
     */
    forget(error: unknown, isRateLimit: boolean): Promise<void> {
      const causes = causesOf(error);
      const isCause = (order: number): boolean =>
        thrown.has(order) && causes.has(thrown.get(order));
      for (const { stored: call, origin } of isRateLimit ? [...saved, ...unsaved] : [])
        if (origin) addOvertaker({ ...origin, call });
      unsaved.length = 0;
      const unhandled = isRateLimit ? saved.filter((one) => !isHandled(one)).map(orderOf) : [];
      const handled = [...thrown.keys()].filter((order) => journal.isFollowed(order, true));
      toForget.push(...unhandled, ...handled.filter(isCause));
      return save();
    },
  };
}
