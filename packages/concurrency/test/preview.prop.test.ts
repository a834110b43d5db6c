import {
  CRON_DIALECTS,
  type CronDialect,
  engineZones,
  localTime,
  occurrencesBetween,
  parseSchedule,
  timetable,
} from "@mesh/cron";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { createSchedule } from "../src/index.ts";
import { dueBy } from "./example-schedule.ts";

const HOUR = 3_600_000;
const YEARS = { from: Date.UTC(2027, 0), through: Date.UTC(2029, 0) };

/** The clocks change at 02:00, at midnight, before midnight, by half an hour and by two hours. */
const changes = [
  "Europe/Berlin",
  "America/New_York",
  "America/Santiago",
  "America/Nuuk",
  "Australia/Lord_Howe",
  "Antarctica/Troll",
].flatMap((timeZone) =>
  engineZones()
    .zoneOffsets(timeZone, YEARS)
    .slice(1)
    .map(({ at }) => ({ timeZone, at })),
);

/** A schedule for every day, from its minute and hour fields. */
const DAILY: Readonly<Record<CronDialect, string>> = {
  "cron-parser": "15 TIME * * *",
  vixie: "TIME * * *",
  kubernetes: "TIME * * *",
  quartz: "0,30 TIME * * ?",
  eventbridge: "cron(TIME * * ? *)",
  cloudflare: "TIME * * *",
  spring: "30 TIME * * *",
};

const minutes = fc.constantFrom("0", "15", "45", "10,50", "*/20");
/** `H` is an hour next to the clock change. */
const hours = fc.constantFrom("H", "H", "H,12", "0-H", "0-23", "*/2", "*");

it.each([undefined, ...CRON_DIALECTS])(
  "a search, a timetable and a stored schedule agree at a clock change in the dialect %s",
  async (dialect) => {
    const property = fc.property(
      fc.constantFrom(...changes),
      fc.record({ minute: minutes, hour: hours, shift: fc.constantFrom(0, 1) }),
      fc.constantFrom(undefined, undefined, "Literal" as const, "Once" as const),
      ({ timeZone, at }, { minute, hour, shift }, dst) => {
        const near = (Number(localTime(at - 1, { timeZone }).local.slice(11, 13)) + shift) % 24;
        const time = `${minute} ${hour.replace("H", `${near}`)}`;
        const schedule = (dialect ? DAILY[dialect] : "TIME * * *").replace("TIME", time);
        const [after, through] = [at - 4 * HOUR, at + 4 * HOUR];
        const spec = { name: "s", schedule, dialect, timezone: timeZone, dst };
        const stored = createSchedule({ ...spec, missed: "All" }, { uid: "u", now: after });
        const due = dueBy(stored, through);
        const parsed = parseSchedule(schedule, { dialect });
        expect(occurrencesBetween(parsed, { after, through }, { timeZone, dst })).toEqual(due);
        expect(timetable(spec).between(after, through)).toEqual(due);
      },
    );
    await fc.assert(property);
  },
);
