import { expect, it } from "vitest";
import {
  checkSchedule,
  createSchedule,
  decideSchedule,
  explainOccurrence,
  parseEvidence,
  replayDecision,
  type ScheduleInput,
  updateSchedule,
} from "../src/index.ts";

const at = (time: string) => Date.parse(`2027-${time}Z`);
const payroll = {
  name: "payroll",
  schedule: "30 10 * * 2",
  everyWeeks: 2,
  startAt: new Date(at("03-02T09:30")),
  timezone: "Europe/Berlin",
};
const create = (fields: Partial<ScheduleInput> = {}) =>
  createSchedule({ ...payroll, ...fields }, { uid: "s1", now: at("03-01T00:00") });

it.each([
  [{}, "everyWeeks 2 does not select this week"],
  [{ everyWeeks: undefined, everyDays: 14 }, "everyDays 14 does not select this day"],
])("a schedule with %j runs every other Tuesday, and explains the others", (fields, why) => {
  const decision = decideSchedule(create(fields), [], { now: at("04-01T00:00") });
  expect(decision.evidence.due).toEqual(["03-02T09:30", "03-16T09:30", "03-30T08:30"].map(at));
  expect(decision.wake).toEqual({ kind: "at", at: at("04-13T08:30") });
  const stored = parseEvidence(JSON.parse(JSON.stringify(decision.evidence)));
  expect(replayDecision(stored)).toEqual(decision);
  expect(explainOccurrence([decision], at("03-09T09:30"))).toContain(why);
});

it("an edit of the cycle applies only to the future", () => {
  const now = at("03-10T00:00");
  const { schedule } = decideSchedule(create(), [], { now });
  const edit = updateSchedule(schedule, { ...payroll, everyWeeks: 1 }, { now });
  expect(decideSchedule(edit.schedule, [], { now }).outcomes).toEqual([]);
});

it("a cycle can be replaced by a monthly position without startAt", () => {
  const monthly = { name: "payroll", schedule: "30 10 * * 2", monthlyPosition: -1 };
  const edit = updateSchedule(create(), monthly, { now: at("03-08T12:00") });
  expect(edit.schedule.spec).not.toHaveProperty("everyWeeks");
});

it.each([
  ["03-13T23:00", ["2027-03-28"]],
  ["03-20T23:00", ["2027-10-31"]],
])("from %s, only a clock change in a selected week gets a warning", (startAt, dates) => {
  const spec = {
    ...payroll,
    schedule: "30 2 * * 0",
    dst: "Literal" as const,
    startAt: at(startAt),
  };
  const warnings = checkSchedule(spec, { now: at("03-01T00:00") });
  expect(warnings.map(({ message }) => / on ([\d-]+):/.exec(message)?.[1])).toEqual(dates);
});
