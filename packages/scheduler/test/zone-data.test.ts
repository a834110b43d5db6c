import { engineZones } from "@mesh/cron";
import { expect, it } from "vitest";
import { createScheduler } from "../src/index.ts";
import { createTestScheduler, memoryStore } from "../src/testing.ts";

const now = Date.UTC(2027, 0, 1);
const work = { report() {} };
const yearly = { name: "yearly", schedule: "0 9 15 2 *", jobTemplate: { work: "report" } };

// The rules of these zones changed after release 2025c of the tz database.
it.each([
  ["America/Vancouver", "2027-02-15T16:00Z"],
  ["America/Edmonton", "2027-02-15T15:00Z"],
  ["America/Winnipeg", "2027-02-15T14:00Z"],
])("by default, 09:00 in %s is %s", async (timezone, expected) => {
  const scheduler = createScheduler({ store: memoryStore(() => now), work });
  for (const one of [scheduler, createTestScheduler({ now, work })]) {
    await one.apply({ ...yearly, timezone });
    expect(await one.schedules()).toMatchObject([{ nextRunAt: new Date(expected) }]);
  }
  await scheduler.stop();
});

it("the option zones replaces the default data", async () => {
  const zoneOffsets = (_: string, { from }: { from: number }) => [{ at: from, offsetSeconds: 60 }];
  const test = createTestScheduler({ now, work, zones: { ...engineZones(), zoneOffsets } });
  await test.apply({ ...yearly, timezone: "America/Vancouver" });
  expect(await test.schedules()).toMatchObject([{ nextRunAt: new Date("2027-02-15T08:59Z") }]);
});
