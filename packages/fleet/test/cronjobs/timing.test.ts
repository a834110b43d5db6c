import { expect, it } from "vitest";
import { NOON, startBench } from "../support/harness.ts";
import { created, minutely } from "../support/schedules.ts";

it("runs an interval, and sees no change in a manifest that it has normalized", async () => {
  const bench = await startBench();
  const { mesh } = bench;
  const manifest = {
    ...minutely,
    schedule: "",
    everySeconds: 15,
    startAt: "2020-01-01T01:00:05+01:00",
    excludedDates: ["2040-02-01", "2040-01-01"],
    spreadSeconds: 0,
  };
  const { next } = await mesh.applyCronJob("default", manifest);
  expect(next).toEqual({ after: [NOON + 5000, NOON + 20_000, NOON + 35_000] });
  expect((await mesh.applyCronJob("default", manifest)).outcome).toBe("unchanged");
  await bench.advance(5000);
  await bench.advance(15_000);
  expect(await created(bench)).toEqual([NOON + 5000, NOON + 20_000]);
  expect((await mesh.cronJob("default", "report")).nextAt).toBe(NOON + 35_000);
  expect((await mesh.applyCronJob("default", minutely)).outcome).toBe("updated");
});

it("runs a schedule in its dialect, and compares manifests by that dialect's defaults", async () => {
  const bench = await startBench();
  const { mesh } = bench;
  const apply = (fields: object) => mesh.applyCronJob("default", { ...minutely, ...fields });
  const typed = { schedule: "5/20 * * * JAN-DEC ?", dialect: "cron-parser" };
  expect((await apply(typed)).next?.after).toEqual([NOON + 5000, NOON + 25_000, NOON + 45_000]);
  expect((await apply(typed)).outcome).toBe("unchanged");
  await bench.advance(5000);
  expect(await created(bench)).toEqual([NOON + 5000]);
  expect((await mesh.cronJob("default", "report")).schedule.spec).toMatchObject(typed);

  // The strict grammar reads these two alike.
  await apply({ schedule: "30 2 * * 0", dialect: "cron-parser" });
  const daily = { schedule: "30 2 1-31 * 0", dialect: "cron-parser" };
  expect((await apply(daily)).outcome).toBe("updated");
  const { warnings } = await apply({ ...daily, timezone: "Europe/Belgrade" });
  expect(warnings.map(({ code }) => code)).toContain("schedule.dialect-clock-change");
  await expect(apply({ schedule: "@daily" })).rejects.toMatchObject({
    error: { diagnostics: [{ advice: expect.stringContaining("set dialect to") }] },
  });
});

it("previews a schedule with years as it is stored, however far ahead they are", async () => {
  const { mesh } = await startBench();
  const apply = (schedule: string) =>
    mesh.applyCronJob("default", {
      ...minutely,
      schedule,
      dialect: "eventbridge",
      timezone: "Europe/Belgrade",
    });
  await expect(apply("0 9 * * ? 2020")).rejects.toMatchObject({
    error: { diagnostics: [{ code: "timing.never", pointer: "/schedule" }] },
  });
  // The clock skips its only occurrence.
  expect((await apply("30 2 28 3 ? 2027")).next?.after).toEqual([Date.parse("2027-03-28T01:00Z")]);
  expect((await apply("30 2 28 3 ? 2027")).outcome).toBe("unchanged");
  expect((await apply("0 9 1 1 ? 2099")).next?.after).toEqual([Date.parse("2099-01-01T08:00Z")]);
});
