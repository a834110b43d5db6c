// `wrong-arguments.test.ts` of `@mesh/declaration` covers every export. These pin the messages.
import { expect, it } from "vitest";
import {
  createSchedule,
  decideSchedule,
  decideStarts,
  decideTurns,
  recoverClock,
} from "../src/index.ts";
import { debouncedDueAt } from "../src/internal.ts";
import { at, schedule } from "./example-schedule.ts";

const state = schedule({ schedule: "0 * * * *" });
const date = (time: string): number => new Date(at(time)) as never;

it("a ledger of Dates is refused, so that no run is created twice after a clock was ahead", () => {
  const ahead = decideSchedule(state, [], { now: at("13:00") }).schedule;
  expect(() => recoverClock(ahead, { now: at("12:10"), decided: [date("13:00")] })).toThrow(
    new TypeError("decided[0] must be epoch milliseconds, found a Date: pass decided[0].getTime()"),
  );
});

it("debounced requests with Dates are refused", () => {
  const requests = { firstAt: date("12:00"), lastAt: date("12:01") };
  expect(() => debouncedDueAt({ seconds: 30 }, requests)).toThrow(
    "requests.firstAt must be epoch milliseconds, found a Date",
  );
});

it("the error for a Temporal value says what to pass instead", () => {
  expect(() => decideSchedule(state, [], { now: { epochMilliseconds: 0 } as never })).toThrow(
    "found a Temporal value: pass now.epochMilliseconds",
  );
});

it("flow control accepts fractions of a millisecond and a pause without an end", () => {
  const handler = { running: 0, pausedUntil: Infinity };
  expect(decideStarts({ limits: {}, handler, now: 0.5 })).toEqual({ count: 0, reason: "paused" });
});

it("a uid that is not a string is refused", () => {
  expect(() => createSchedule(state.spec, { uid: 7 as never, now: 0 })).toThrow(
    "uid must be a non-empty string",
  );
});

it("a misspelled policy is refused, so that its runs do not take turns unnoticed", () => {
  expect(() => decideTurns("allow" as never, { active: [], waiting: [] })).toThrow(
    "policy must be one of Allow, Forbid, Replace, Skip, Queue, Supersede, found allow",
  );
});
