import { localTime, parseSchedule } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import {
  clockChanges,
  nextTouches,
  type Reading,
  sayTouch,
} from "../../src/playground/clock-changes.ts";

const now = Date.parse("2026-12-17T18:00Z");
const once: Reading = { timeZone: "Europe/Belgrade" };
const literal: Reading = { ...once, dst: "Literal" };

function touches(text: string, reading: Reading) {
  const cron = parseSchedule(text);
  return nextTouches(cron, reading, clockChanges(reading.timeZone, now)).map((touch) => ({
    says: sayTouch(touch, cron, reading),
    runs: [touch.before, touch.after].map((at) => at && localTime(at, reading).local),
  }));
}

const says = (text: string, reading: Reading): readonly string[] =>
  touches(text, reading).map((touch) => touch.says);

describe("what a change of the clock does to an expression", () => {
  it("with Literal a skipped time does not run, and a repeated one runs twice (C8)", () => {
    expect(touches("30 2 * * *", literal)).toEqual([
      {
        says: "02:30 does not exist that night, so there is no run.",
        runs: ["2027-03-27T02:30", "2027-03-29T02:30"],
      },
      {
        says: "02:30 comes twice that night, and it runs both times.",
        runs: ["2027-10-31T02:30", "2027-10-31T02:30"],
      },
    ]);
  });

  it("by default it runs after the gap, and only the first time (C9)", () => {
    expect(touches("30 2 * * *", once)).toEqual([
      {
        says: "02:30 does not exist that night, so it runs at 03:00 instead.",
        runs: ["2027-03-27T02:30", "2027-03-28T03:00"],
      },
      {
        says: "02:30 comes twice that night, and it runs only the first time.",
        runs: ["2027-10-31T02:30", "2027-11-01T02:30"],
      },
    ]);
  });

  it.each([
    ["0,30 2 * * *", "02:00 and 02:30 do not exist that night, so there is no run."],
    [
      "*/5 2 * * *",
      "The 12 times from 02:00 to 02:55 do not exist that night, so there is no run.",
    ],
    ["30 2 29 3 *", "02:30 does not exist that night, so there is no run."],
  ])("%s: %s", (text, wanted) => {
    expect(says(text, literal)[0]).toBe(wanted);
  });

  it("Once means nothing for an expression with a * in the minute (C9)", () => {
    expect(says("*/5 2 * * *", once)).toEqual(says("*/5 2 * * *", literal));
  });

  it.each(["0 9 * * *", "*/5 * * * *", "0 * * * *"])("%s is not touched", (text) => {
    expect(touches(text, literal)).toEqual([]);
  });

  it("every hour by its numbers is a list of fixed times, which Once runs once (C9)", () => {
    expect(says("0 0-23 * * *", literal)).toEqual([]);
    expect(says("0 0-23 * * *", once)).toHaveLength(2);
  });

  it("a shift by half an hour is felt by what runs each hour, not by what runs each half", () => {
    const lordHowe: Reading = { timeZone: "Australia/Lord_Howe" };
    expect(says("15 * * * *", lordHowe)).toHaveLength(1);
    expect(says("15,45 * * * *", lordHowe)).toEqual([]);
  });

  it("a zone whose clock does not change touches nothing", () => {
    expect(clockChanges("Asia/Tokyo", now)).toEqual([]);
  });
});

it("a schedule with seconds and years is affected only in those years", () => {
  const schedule = parseSchedule("15,45 59 1,2 * * ? 2029", { dialect: "quartz" });
  const [spring] = nextTouches(schedule, once, clockChanges(once.timeZone, now));
  expect(spring).toMatchObject({
    times: ["02:59"],
    before: Date.parse("2029-03-25T00:59:45Z"),
    after: Date.parse("2029-03-25T01:00:15Z"),
  });
});
