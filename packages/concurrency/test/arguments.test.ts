// `wrong-arguments.test.ts` of `@mesh/declaration` covers every export. These pin the messages.
import { expect, it } from "vitest";
import { createSchedule, decideSchedule, decideStarts, decideTurns } from "../src/index.ts";
import { debouncedDueAt } from "../src/internal.ts";
import { at, schedule } from "./example-schedule.ts";

const state = schedule({ schedule: "0 * * * *" });
const date = (time: string): number => new Date(at(time)) as never;

it("debounced requests with Dates are refused", () => {
  const requests = { firstAt: date("12:00"), lastAt: date("12:01") };
  expect(() => debouncedDueAt({ seconds: 30 }, requests)).toThrow(
    "requests.firstAt must be epoch milliseconds, found an instance of Date",
  );
});

it("the error for a text says what a time can be", () => {
  expect(() => decideSchedule(state, [], { now: "12:00" as never })).toThrow(
    'now must be epoch milliseconds, a Date, an Instant or a ZonedDateTime, found "12:00"',
  );
});

it("flow control accepts fractions of a millisecond and a pause without an end", () => {
  const handler = { running: 0, pausedUntil: Infinity };
  expect(decideStarts({ limits: {}, handler, now: 0.5 })).toEqual({ count: 0, reason: "paused" });
});

it("a uid that is neither a string nor a number is refused", () => {
  expect(() => createSchedule(state.spec, { uid: Number.NaN, now: 0 })).toThrow(
    "uid must be a non-empty string",
  );
});

it("a misspelled policy is refused, so that its runs do not take turns unnoticed", () => {
  expect(() => decideTurns("allow" as never, { active: [], waiting: [] })).toThrow(
    "policy must be one of Allow, Forbid, Replace, Skip, Queue, Supersede, found allow",
  );
});
