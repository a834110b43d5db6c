// The errors that a handler has got from its calls. They are stored only when the Job is suspended,
// and hold until the handler itself fails or snoozes, because such a handler wants another try.

import { quote } from "@mesh/input";
import {
  decodeError,
  type Encoded,
  encodeError,
  errorClasses,
  unknownClassOf,
} from "../../model/replayed-error.ts";
import type { AttemptHandle } from "../attempt/attempt.ts";
import { RetryAfterError } from "../attempt/retry-after.ts";
import type { Warn } from "../attempt/warnings.ts";
import type { Call, Replayed } from "./call.ts";
import {
  isCurrentRound,
  type Journal,
  type Position,
  type Round,
  roundOf,
  storedName,
} from "./journal.ts";

const MAX_ERROR_BYTES = 256 * 1024;
/** Of one run. A handler can repeat a failed step without end. */
const MAX_FAILURES = 1_000;

/** The failures that one run has added. */
interface Segment extends Round {
  readonly failures: readonly Failure[];
}

interface Failure {
  readonly stored: string;
  /** Counts the calls with that name, because a handler may repeat a failed one. */
  readonly repeat: number;
  readonly position: Position;
  readonly error: Encoded;
}

export interface Failures {
  /** The error that this call got in an earlier run. Ask once for each call. */
  replay(call: Call): Replayed | undefined;
  add(call: Call, position: Position, error: unknown): void;
  save(): Promise<void>;
  readonly lastOrder: number;
}

const segmentName = (index: number): string => storedName("error", "errors", `${index}`);

export function failuresOf(handle: AttemptHandle, journal: Journal, warn: Warn): Failures {
  const { runtime, attempt } = handle;
  const classes = () =>
    errorClasses(
      { RetryAfterError },
      runtime.definitions?.definitionOf(attempt.record.work)?.errors,
    );
  const segments: Segment[] = [];
  for (;;) {
    const segment = journal.get(segmentName(segments.length))?.value as Segment | undefined;
    if (segment === undefined || !isCurrentRound(handle, segment)) break;
    segments.push(segment);
  }
  const stored = segments.flatMap(({ failures }) => failures);
  const earlier = new Map(stored.map((one) => [`${one.repeat} ${one.stored}`, one]));
  const repeats = new Map<string, number>();
  const added: Failure[] = [];
  /** Why an error cannot be stored, with the first step that threw such a one. */
  const refused = new Map<string, string>();
  /** Returns the reason and the fix if it cannot. It is copied now, before the handler edits it. */
  const copy = (call: Call, position: Position, thrown: unknown): string | undefined => {
    if (added.length >= MAX_FAILURES) return `${MAX_FAILURES} have failed before it: use a retry`;
    const type = unknownClassOf(thrown, classes());
    if (type) return `its error has the class ${type}: add errors: [${type}] to defineWork`;
    const error = encodeError(thrown, classes());
    if (JSON.stringify(error).length > MAX_ERROR_BYTES) {
      return `its error has over ${MAX_ERROR_BYTES / 1024} KiB: throw a smaller one`;
    }
    added.push({ stored: call.stored, repeat: repeats.get(call.stored) ?? 0, position, error });
    return undefined;
  };
  return {
    lastOrder: stored.reduce((last, { position }) => Math.max(last, position.order), 0),
    replay({ stored: name }) {
      const repeat = (repeats.get(name) ?? -1) + 1;
      repeats.set(name, repeat);
      const failure = earlier.get(`${repeat} ${name}`);
      if (failure === undefined) return undefined;
      try {
        const error = decodeError(failure.error, classes());
        return { position: failure.position, read: () => Promise.reject(error) };
      } catch {
        // A deploy has taken its class out of `errors`.
        return undefined;
      }
    },
    add(call, position, thrown) {
      let reason: string | undefined = "its error cannot be read: throw an Error";
      try {
        reason = copy(call, position, thrown);
      } catch {
        // A handler can throw any value, such as a revoked proxy.
      }
      if (reason !== undefined && !refused.has(reason)) refused.set(reason, call.name);
    },
    async save() {
      for (const [reason, name] of refused) {
        const what = `the step ${quote(name)} has failed, and runs again after the wait`;
        warn("errorNotReplayed", `${what}, because ${reason}`, reason);
      }
      if (added.length === 0) return;
      const value: Segment = { ...roundOf(handle), failures: added };
      await journal.save(segmentName(segments.length), JSON.stringify({ value }));
    },
  };
}
