import { expect, it } from "vitest";
import { createSchedule, decideSchedule, parseScheduleState } from "../src/index.ts";

const spec = { name: "settle", schedule: "*/30 2 * * *", timezone: "Europe/Berlin" };
const utc = (time: string) => Date.parse(`2027-${time}Z`);

// Under the earlier rule, the night of 28 March had no run, and that of 31 October had four.
it.each([
  ["03-27T01:30", "03-29T00:00", ["03-28T01:00", "03-29T00:00"]],
  ["03-29T00:00", "03-29T12:00", ["03-29T00:30"]],
  ["10-31T00:00", "10-31T12:00", ["10-31T00:30"]],
  ["10-31T00:30", "11-01T01:00", ["11-01T01:00"]],
  ["10-31T01:00", "11-01T01:00", ["11-01T01:00"]],
])("a stored checkpoint at %s loses and repeats no run until %s", (checkpoint, now, wanted) => {
  const created = createSchedule(spec, { uid: "s1", now: utc("01-01T00:00") });
  const state = parseScheduleState({ ...created, lastScheduleAt: utc(checkpoint) });
  const { outcomes } = decideSchedule(state, [], { now: utc(now) });
  expect(outcomes).toMatchObject(wanted.map((time) => ({ outcome: "create", at: utc(time) })));
});
