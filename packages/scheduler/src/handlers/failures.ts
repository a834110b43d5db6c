// The errors that a handler has got from its calls. They are stored only when the Job is suspended,
// and hold until the handler itself fails or snoozes, because such a handler wants another try.

import { quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { readJob, taskAt } from "../model/job-state.ts";
import {
  decodeError,
  type Encoded,
  encodeError,
  errorClasses,
  unknownClassOf,
} from "../model/replayed-error.ts";
import type { AttemptHandle } from "./attempt.ts";
import type { Call, Replayed, Warn } from "./call.ts";
import { type Journal, type Place, storedName } from "./journal.ts";
import { RetryAfterError } from "./retry-after.ts";

const MAX_ERROR_BYTES = 256 * 1024;
/** Of one run. A handler can repeat a failed step without end. */
const MAX_FAILURES = 1_000;

/** The failures that one run has added. */
interface Segment {
  readonly restartCount: number;
  readonly snoozes: number;
  readonly failures: readonly Failure[];
}

interface Failure {
  readonly stored: string;
  /** Counts the calls with that name, because a handler may repeat a failed one. */
  readonly repeat: number;
  readonly place: Place;
  readonly error: Encoded;
}

export interface Failures {
  /** The error that this call got in an earlier run. Ask once for each call. */
  replay(call: Call): Replayed | undefined;
  add(call: Call, place: Place, error: unknown): void;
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
    if (segment === undefined || !stillHolds(handle, segment)) break;
    segments.push(segment);
  }
  const stored = segments.flatMap(({ failures }) => failures);
  const earlier = new Map(stored.map((one) => [`${one.repeat} ${one.stored}`, one]));
  const repeats = new Map<string, number>();
  const added: { call: Call; repeat: number; place: Place; thrown: unknown }[] = [];

  const encode = (
    { call, repeat, place, thrown }: (typeof added)[number],
    index: number,
  ): Failure[] => {
    const refuse = (reason: string, fix: string): Failure[] => {
      const what = `the step ${quote(call.name)} has failed, and runs again after the wait`;
      warn("errorNotReplayed", `${what}, because ${reason}: ${fix}`, reason);
      return [];
    };
    if (index === MAX_FAILURES) return refuse(`${index} have failed before it`, "use a retry");
    const type = unknownClassOf(thrown, classes());
    if (type !== undefined) {
      return refuse(`its error has the class ${type}`, `add errors: [${type}] to defineWork`);
    }
    const error = encodeError(thrown, classes());
    if (JSON.stringify(error).length <= MAX_ERROR_BYTES) {
      return [{ stored: call.stored, repeat, place, error }];
    }
    return refuse(`its error has over ${MAX_ERROR_BYTES / 1024} KiB`, "throw a smaller one");
  };
  return {
    lastOrder: stored.reduce((last, { place }) => Math.max(last, place.order), 0),
    replay({ stored: name }) {
      const repeat = (repeats.get(name) ?? -1) + 1;
      repeats.set(name, repeat);
      const failure = earlier.get(`${repeat} ${name}`);
      if (failure === undefined) return undefined;
      try {
        const error = decodeError(failure.error, classes());
        return { place: failure.place, read: () => Promise.reject(error) };
      } catch {
        // A deploy has taken its class out of `errors`.
        return undefined;
      }
    },
    add(call, place, thrown) {
      if (added.length > MAX_FAILURES) return;
      added.push({ call, repeat: repeats.get(call.stored) ?? 0, place, thrown });
    },
    async save() {
      const failures = added.splice(0).flatMap(encode);
      if (failures.length === 0) return;
      const state = readJob(attempt.record);
      const { restartCount } = currentTask(state);
      const value: Segment = { restartCount, snoozes: state.job.snooze?.count ?? 0, failures };
      await journal.save(segmentName(segments.length), JSON.stringify({ value }));
    },
  };
}

/** The loss of a worker is not the handler's wish to try again. */
function stillHolds({ attempt }: AttemptHandle, { restartCount, snoozes }: Segment): boolean {
  const state = readJob(attempt.record);
  if ((state.job.budget?.earlierTasks ?? 0) > restartCount) return false;
  for (let count = restartCount; count < currentTask(state).restartCount; count += 1) {
    if (taskAt(state, count)?.failureReason !== "nodeLost") return false;
  }
  return (state.job.snooze?.count ?? 0) === snoozes;
}
