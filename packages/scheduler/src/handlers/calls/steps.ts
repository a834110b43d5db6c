import { type Instant, mapOf, quote } from "@mesh/input";
import { decodeValue } from "../../model/encoder.ts";
import { PermanentError } from "../../model/errors.ts";
import type { StepOptions } from "../../model/handler.ts";
import { callName, type Entry, withLosses } from "../../model/journal-entries.ts";
import { decodeOutcome, encodeOutcome } from "../../model/values.ts";
import { duration, oneStart, startAtOf } from "../../validation/durations.ts";
import { anyValue, check } from "../../validation/input.ts";
import { fatal, SNOOZE } from "../attempt/attempt.ts";
import { currentTime } from "../attempt/outage.ts";
import { type Call, checkCallName, RANK, type Ready } from "./call.ts";
import type { CallState } from "./call-state.ts";
import { dueTime } from "./journal.ts";

const MAX_STEP_BYTES = 8 * 2 ** 20;

/** The call for `step`. It runs `body`, after waiting for the due time if the step is delayed. */
export function stepCall(
  { handle, isCompleting }: CallState,
  name: string,
  body: () => unknown,
  options: StepOptions = {},
): Call {
  checkCallName("step", name, options);
  if (typeof body !== "function") {
    throw new PermanentError(`the step ${quote(name)} needs a function, found ${quote(body)}`);
  }
  const { key, delaySeconds, startAt } = options;
  const stored = callName("step", name, key);
  const mayWait = (delaySeconds ?? startAt) !== undefined;
  const subject = `the result of the step ${quote(name)}`;
  const resultOf = ({ error, losses, origin, ...encoded }: Partial<Entry>): unknown => {
    if (error === undefined) return decodeValue(withLosses(encoded, losses), subject);
    const what = `the step ${quote(stored)} finished, but its result was not stored`;
    const refusal = new PermanentError(`${what}: ${error}`);
    // Up to format 8 a handler could catch this, and a Job that waits may have done so.
    throw origin ? fatal(refusal) : refusal;
  };
  return {
    kind: "step",
    name,
    key,
    stored,
    mayWait,
    async open(journal) {
      const entry = journal.get(stored);
      if (entry) return { position: entry.position, read: () => resultOf(entry) };
      const run: Ready["run"] = async ({ enter, end }) => {
        const value = await enter(body);
        if (value === SNOOZE) throw value;
        const encoded = encodeOutcome(value, { maxBytes: MAX_STEP_BYTES, allowsLosses: true });
        const json = journal.admitResult(encoded);
        const fields = { position: end() };
        // After `complete`, store no step: the handler's transaction decides whether this work
        // counts.
        if (!isCompleting()) await journal.save(stored, json, fields);
        return resultOf(decodeOutcome(json));
      };
      const now = await currentTime(handle);
      const due = dueTime(journal, stored, now, () => requestedStart(name, options, now));
      const { at, since, persist } = due;
      // Only a step without a delay runs at once. An overdue one is still checked, so it can lose a
      // race.
      if (due.isNew && !mayWait) return { run };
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
    return startAtOf(options, now) ?? now;
  } catch (error) {
    throw new PermanentError(`the step ${quote(name)} cannot start: ${(error as Error).message}`);
  }
}
