import { engineZones } from "@mesh/cron";
import { expect, it } from "vitest";
import { cronJob, errorsOf, only, reported, said } from "./manifests.ts";

const options = { now: Date.parse("2026-10-13T12:00Z"), zones: engineZones() };
const BELGRADE = "Europe/Belgrade";

it.each([
  [{ schedule: "30 2 * * *", timezone: BELGRADE }, "repeats on 2026-10-25"],
  [{ schedule: "0 2 * 3 0", timezone: BELGRADE, dst: "Once" }, "skips on 2027-03-28"],
  [{ schedule: "30 2 31 3 *", timezone: BELGRADE }, "skips on 2030-03-31"],
  [{ schedule: "59 1 * * *", timezone: "America/New_York" }, "repeats on 2026-11-01"],
  [{ schedule: "45 1 * * *", timezone: "Australia/Lord_Howe" }, "repeats on 2027-04-04"],
  [{ schedule: "0 */15 2 * * ?", timezone: BELGRADE, dialect: "quartz" }, "repeats on 2026-10-25"],
])("%j is refused: it has a time that its zone %s", (fields, change) => {
  const manifest = cronJob(fields);
  expect(errorsOf(manifest, options)).toEqual(["error kubernetes.daylight-saving /schedule"]);
  expect(said(manifest, options)).toMatch(new RegExp(`${change}.*write dst: Literal`));
  expect(errorsOf(cronJob({ ...fields, dst: "Literal" }), options)).toEqual([]);
  expect(only(manifest, { ...options, accept: ["kubernetes.daylight-saving"] })).toBeDefined();
});

it.each([
  { schedule: "0 3 * * *", timezone: BELGRADE },
  { schedule: "59 1 * * *", timezone: BELGRADE },
  { schedule: "30 2 * * 1-5", timezone: BELGRADE },
  { schedule: "30 2 1 * *", timezone: BELGRADE },
  { schedule: "30 2 * * *", timezone: BELGRADE, dst: "Literal" },
  { schedule: "* * * * *", timezone: BELGRADE },
  { schedule: "30 * * * *", timezone: BELGRADE },
  { schedule: "30 2 * * *", timezone: "Asia/Tokyo" },
  { schedule: "30 2 * * *" },
])("%j runs at the same times in Kubernetes", (fields) => {
  expect(reported(cronJob(fields), options).join()).not.toContain("daylight-saving");
});
