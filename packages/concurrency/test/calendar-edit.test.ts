import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  createSchedule,
  decideSchedule,
  restoreSchedule,
  type ScheduleInput,
  type ScheduleState,
  updateSchedule,
} from "../src/index.ts";
import { spreadOffsetMs } from "../src/internal.ts";

type Fields = Omit<ScheduleInput, "name">;

const HOUR = 3_600_000;
const at = (time: string) => Date.parse(`2027-${time}Z`);
const create = (fields: Fields, now = at("11-30T23:00")) =>
  createSchedule({ name: "pay", ...fields }, { uid: "s1", now });
const last = { schedule: "0 9 * * 1-5", monthlyPosition: -1 };
const without = (...days: number[]) => days.map((day) => `2027-12-${String(day).padStart(2, "0")}`);

/** Decides what is due, and then edits the schedule. */
function edit(state: ScheduleState, fields: Fields, now: number) {
  const { schedule, evidence } = decideSchedule(state, [], { now });
  return { ran: evidence.due, ...updateSchedule(schedule, { name: "pay", ...fields }, { now }) };
}

it("warns exactly if the edit changes the number of runs in the month", async () => {
  const calendar = fc.record({
    schedule: fc.constantFrom("0 9 * * 1-5", "0 17 * * 1-5"),
    monthlyPosition: fc.constantFrom(1, 2, -1, -2),
    excludedDates: fc.subarray(without(1, 2, 29, 30, 31)),
  });
  const day = fc.constantFrom("01", "02", "03", "28", "29", "30", "31");
  const spread = fc.constantFrom(0, 20_000);
  const law = fc.property(calendar, calendar, day, fc.nat(23), spread, (a, b, d, hour, seconds) => {
    const now = at(`12-${d}T00:30`) + hour * HOUR;
    const state = create({ ...a, spreadSeconds: seconds });
    const { ran, schedule, warnings = [] } = edit(state, { ...b, spreadSeconds: seconds }, now);
    const { due } = decideSchedule(schedule, [], { now: Date.UTC(2028, 0, 2) }).evidence;
    const expected = [["timing.run-lost"], [], ["timing.run-repeated"]][ran.length + due.length];
    expect(warnings.map(({ code }) => code)).toEqual(expected);
  });
  await fc.assert(law, { numRuns: 300 });
});

it.each<[string, Fields, Fields, string[]]>([
  [
    "says which run is lost",
    last,
    { ...last, excludedDates: without(31) },
    ["/excludedDates 2027-12 loses its run: it moves to 2027-12-30T09:00, which has passed"],
  ],
  [
    "says which run is repeated, also after a fixed day",
    { schedule: "0 9 28 * *" },
    last,
    ["/monthlyPosition 2027-12 gets a second run at 2027-12-31T09:00: one has already come due"],
  ],
  [
    "finds a later month that is left with too few days",
    { schedule: "0 9 * * 5", monthlyPosition: 4 },
    { schedule: "0 9 * * 5", monthlyPosition: 4, excludedDates: ["2028-02-11"] },
    ["/excludedDates 2028-02 loses its run at 2028-02-25T09:00: no other day takes its place"],
  ],
  [
    "finds one of a day's runs, in the schedule's zone",
    { ...last, schedule: "0 9,17 * * 1-5", timezone: "America/New_York" },
    { schedule: "0 9,17 * * 1-5", monthlyPosition: -2, timezone: "America/New_York" },
    ["/monthlyPosition 2027-12 loses its run: it moves to 2027-12-30T09:00, which has passed"],
  ],
  ["accepts an earlier end", last, { ...last, endAt: at("12-30T00:00") }, []],
  ["accepts a daily schedule that becomes monthly", { schedule: last.schedule }, last, []],
  ["accepts a monthly schedule that becomes daily", last, { schedule: last.schedule }, []],
])("%s", (_, before, after, expected) => {
  const { warnings = [] } = edit(create(before), after, at("12-30T15:00"));
  expect(warnings.map(({ pointer, message }) => `${pointer} ${message}`)).toEqual(expected);
});

it("undoing an edit that lost or repeated a run needs no warning", () => {
  const [now, holiday] = [at("12-30T15:00"), { ...last, excludedDates: without(31) }];
  for (const [first, second] of [
    [last, holiday],
    [holiday, last],
  ] as const) {
    const edited = edit(create(first), second, now);
    expect(edited.warnings).toHaveLength(1);
    expect(edit(edited.schedule, first, now + HOUR).warnings).toBeUndefined();
  }
});

it("an edit or a restore keeps a run that waits for its delayed start", () => {
  const daily = { schedule: "0 8 * * *", spreadSeconds: 86_400 };
  const state = create(daily);
  const occurrence = at("12-01T08:00");
  const now = occurrence + 1;
  const dueAfter = ({ schedule }: { schedule: ScheduleState }) =>
    decideSchedule(schedule, [], { now: occurrence + spreadOffsetMs(state) }).evidence.due;
  expect(dueAfter(restoreSchedule(state, { now }))).toEqual([occurrence]);
  expect(dueAfter(edit(state, { ...daily, schedule: "0 8,20 * * *" }, now))).toEqual([occurrence]);
  const moved = edit(state, { ...daily, schedule: "0 7 * * *" }, now);
  expect([dueAfter(moved), moved.passedOver]).toEqual([[occurrence], undefined]);
});

it.each([
  ["11-30T23:00", "12-30T10:00", { schedule: "0 9 * * *", monthlyPosition: -2 }, "12-29T09:00"],
  ["12-29T12:00", "12-30T10:00", { schedule: "0 9 * * *", monthlyPosition: -2 }, undefined],
])("created at %s, a second edit takes no excluded date for a run", (created, time, rule, ran) => {
  const now = at(time);
  const state = create({ ...rule, excludedDates: without(30) }, at(created));
  const { schedule } = edit(state, { ...rule, monthlyPosition: -1 }, now);
  expect(schedule.lastScheduleAt).toBe(ran && at(ran));
  const { ran: due, warnings = [] } = edit(schedule, { ...rule, monthlyPosition: -3 }, now);
  expect([due, warnings.map(({ code }) => code)]).toEqual([[], ran ? [] : ["timing.run-lost"]]);
});
