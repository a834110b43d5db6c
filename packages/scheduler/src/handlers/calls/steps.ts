import { type Instant, mapOf, quote } from "@mesh/input";
import { PermanentError } from "../../model/errors.ts";
import type { StepOptions } from "../../model/handler.ts";
import { decodeOutcome, encodeOutcome, type Outcome } from "../../model/values.ts";
import { duration, oneStart, startAtOf } from "../../validation/durations.ts";
import { anyValue, check } from "../../validation/input.ts";
import { type AttemptHandle, SNOOZE } from "../attempt/attempt.ts";
import { currentTime } from "../attempt/outage.ts";
import { type Call, checkCallName, RANK, type Ready } from "./call.ts";
import { dueTime, keyedName } from "./journal.ts";

const MAX_STEP_BYTES = 64 * 1024;

/** What a step needs to know of its attempt. */
interface StepHost {
  readonly handle: AttemptHandle;
  /** Whether the attempt has called `complete`. */
  isCompleting(): boolean;
}

/** A call that runs a function, with a time as its condition if it is delayed. */
export function stepCall(
  { handle, isCompleting }: StepHost,
  name: string,
  body: () => unknown,
  options: StepOptions = {},
): Call {
  checkCallName("step", name, options);
  if (typeof body !== "function") {
    throw new PermanentError(`the step ${quote(name)} needs a function, found ${quote(body)}`);
  }
  const { key, delaySeconds, startAt } = options;
  const stored = keyedName(name, key);
  const resultOf = ({ value, error }: Outcome): unknown => {
    if (error === undefined) return value;
    const what = `the step ${quote(stored)} finished, but its result was not stored`;
    throw new PermanentError(`${what}: ${error}`);
  };
  return {
    kind: "step",
    name,
    key,
    stored,
    mayWait: (delaySeconds ?? startAt) !== undefined,
    async open(journal) {
      const entry = journal.get(stored);
      if (entry) return { position: entry.position, read: () => resultOf(entry) };
      const run: Ready["run"] = async ({ enter, end }) => {
        const value = await enter(body);
        if (value === SNOOZE) throw value;
        const json = encodeOutcome(value, MAX_STEP_BYTES);
        const position = end();
        // After `complete`, its transaction decides whether this work counts.
        if (!isCompleting()) await journal.save(stored, json, { position });
        return resultOf(decodeOutcome(json));
      };
      const now = await currentTime(handle);
      const due = dueTime(journal, stored, now, () => requestedStart(name, options, now));
      const { at, since, persist } = due;
      if (due.isNew && at <= now) return { run };
      return {
        since,
        until: at,
        persist,
        check: async (poll) => (at <= poll.now ? { at, rank: RANK.first, run } : { until: at }),
      };
    },
  };
}

const optionsShape = /* @__PURE__ */ mapOf(
  {},
  { key: anyValue, delaySeconds: duration, startAt: anyValue },
);

/** When a step that is reached for the first time may start. Throws for invalid options. */
function requestedStart(name: string, options: StepOptions, now: Instant): Instant {
  try {
    for (const shape of [optionsShape, oneStart]) {
      check({ options }, mapOf({ options: shape }), "invalid options");
    }
    return startAtOf(options, now) ?? -Infinity;
  } catch (error) {
    throw new PermanentError(`the step ${quote(name)} cannot start: ${(error as Error).message}`);
  }
}
