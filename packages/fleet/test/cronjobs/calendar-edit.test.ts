import { expect, it } from "vitest";
import { IMAGE, startBench } from "../support/harness.ts";

it("an apply warns of the monthly run that a new holiday moves into the past", async () => {
  const { mesh } = await startBench({ now: Date.parse("2026-10-29T15:00Z") });
  const monthly = {
    kind: "CronJob",
    name: "pay",
    schedule: "0 9 * * 1-5",
    monthlyPosition: -1,
    jobTemplate: { image: IMAGE },
  } as const;
  async function warningsOf(fields: object) {
    const { warnings } = await mesh.applyCronJob("default", { ...monthly, ...fields });
    return warnings.map(({ code }) => code);
  }
  expect(await warningsOf({})).toEqual([]);
  expect(await warningsOf({ excludedDates: ["2026-10-30"] })).toEqual(["timing.run-lost"]);
});
