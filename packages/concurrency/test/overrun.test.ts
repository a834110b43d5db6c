import { expect, it } from "vitest";
import { createSchedule, type ScheduleInput } from "../src/index.ts";
import { overrunAt, spreadOffsetMs } from "../src/internal.ts";

const MINUTE = 60_000;
const START = Date.UTC(2026, 10, 1);

const scheduleOf = (spec: Partial<ScheduleInput>) =>
  createSchedule({ name: "a", ...spec }, { uid: "u", now: START - MINUTE });

it.each([
  [{ everySeconds: 1 }, 5 + 1 / 60],
  [{ schedule: "* * * * *" }, 6],
  [{ schedule: "*/5 * * * *" }, 30],
  [{ schedule: "0 * * * *" }, 120],
  [{ schedule: "0 0 * * *" }, 25 * 60],
  [{ schedule: "0 0 1 * *" }, (30 * 24 + 1) * 60],
  [{ schedule: "* * * * *", suspended: true }, 6],
  [{ schedule: "* * * * *", endAt: START }, 6],
])("a run of %j has taken too long after %d minutes", (spec, minutes) => {
  expect(overrunAt(scheduleOf(spec), { startedAt: START })).toBe(START + minutes * MINUTE);
});

it.each([
  [0, 6],
  [600, 605],
])("a deadline after %i minutes allows %i minutes", (deadline, minutes) => {
  const run = { startedAt: START, deadlineAt: START + deadline * MINUTE };
  expect(overrunAt(scheduleOf({ schedule: "* * * * *" }), run)).toBe(START + minutes * MINUTE);
});

it("the successor of a spread run is as late as the run", () => {
  const schedule = scheduleOf({ schedule: "0 * * * *", spreadSeconds: 3_000 });
  const startedAt = START + spreadOffsetMs(schedule);
  expect(startedAt).toBeGreaterThan(START);
  expect(overrunAt(schedule, { startedAt })).toBe(startedAt + 120 * MINUTE);
});
