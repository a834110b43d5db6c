import { describe, expect, it } from "vitest";
import { decideSchedule, simulate } from "../src/index.ts";
import { at, schedule } from "./example-schedule.ts";

const MINUTE = 60_000;
const LAST = 253_402_300_799_999;
const now = at("12:30");

describe("long lists", () => {
  const often = { schedule: "* * * * *", missedScheduleLimit: 10_000 } as const;

  it("thousands of decided instants, names in use and active runs do not reach the time limit", () => {
    const through = now + 10_000 * MINUTE;
    const { createdAt } = schedule();
    const decided = Array.from({ length: 20_000 }, (_, i) => createdAt + i * MINUTE);
    const latest = schedule({ ...often, missed: "Latest" });
    expect(decideSchedule(latest, [], { now: through, decided }).outcomes).toEqual([]);
    const namesInUse = Array.from({ length: 10_000 }, (_, i) => `other-${i}`);
    const many = decideSchedule(schedule(often), [], { now: through, namesInUse });
    expect(many.outcomes).toHaveLength(10_000);
    const steps = simulate(schedule(often), { through: LAST, runSeconds: 1e9 });
    expect(steps).toHaveLength(10_000);
  });
});
