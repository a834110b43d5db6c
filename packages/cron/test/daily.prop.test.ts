import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  engineZones,
  matchesCron,
  nextOccurrence,
  occurrencesBetween,
  parseCron,
  parseSchedule,
  previousOccurrence,
  timetable,
} from "../src/index.ts";
import { wallClock } from "./support/stepping.ts";
import { ODD_TRANSITIONS, ZONES } from "./support/transitions.ts";

// Numbers are minutes since the epoch, unless their name ends in `Ms`.

const MINUTE = 60_000;
const DAY = 1440;
const YEARS = { from: Date.UTC(2005, 0), through: Date.UTC(2030, 0) };

/** A clock change of any zone, or an ordinary minute if the zone has no change. */
const clockChange = fc.oneof(
  fc
    .constantFrom(...ODD_TRANSITIONS)
    .map(([timeZone, at]) => ({ timeZone, change: Date.parse(at) / MINUTE })),
  fc.tuple(fc.constantFrom(...ZONES), fc.nat()).map(([timeZone, nth]) => {
    const offsets = engineZones().zoneOffsets(timeZone, YEARS);
    return { timeZone, change: Math.ceil((offsets[nth % offsets.length]?.at ?? 0) / MINUTE) };
  }),
);

/** How far the daily time is from the clock's time at the change. Most are skipped or repeated. */
const distance = fc.oneof(
  fc.constantFrom(-61, -60, -1, 0, 59, 60),
  fc.integer({ min: -60, max: 60 }),
  fc.nat(DAY),
);

const dailyForm = fc.constantFrom(
  (time: string) => ({ schedule: `${time} * * *`, dialect: undefined }),
  (time: string) => ({ schedule: `${time} * * *`, dialect: "vixie" as const }),
  (time: string) => ({ schedule: `${time} * * *`, dialect: "kubernetes" as const }),
  (time: string) => ({ schedule: `${time} * * *`, dialect: "cron-parser" as const }),
  (time: string) => ({ schedule: `${time} * * *`, dialect: "cloudflare" as const }),
  (time: string) => ({ schedule: `${time} * * ? *`, dialect: "eventbridge" as const }),
  (time: string) => ({ schedule: `0 ${time} * * ?`, dialect: "quartz" as const }),
  (time: string) => ({ schedule: `0 ${time} * * *`, dialect: "spring" as const }),
);

it("C9 by default, a daily time occurs once for each local day, when the clock first reaches it", async () => {
  await fc.assert(
    fc.property(clockChange, distance, dailyForm, ({ timeZone, change }, by, form) => {
      const local = wallClock(change - 1, timeZone).local + 1 + by;
      const time = new Date(local * MINUTE);
      const { schedule, dialect } = form(`${time.getUTCMinutes()} ${time.getUTCHours()}`);
      const cron = dialect ? parseSchedule(schedule, { dialect }) : parseCron(schedule);
      const options = { timeZone };

      // Two days share an occurrence only if a zone skips a whole day, and this time ends the gap.
      const days = [-2, -1, 0, 1, 2].map((day) => firstReaching(local + day * DAY, timeZone));
      const expectedMs = [...new Set(days)].map((minute) => minute * MINUTE);
      const after = Math.min(...expectedMs) - 1;
      const through = Math.max(...expectedMs);

      expect(occurrencesBetween(cron, { after, through }, options)).toEqual(expectedMs);
      expect(timetable({ schedule, dialect, timeZone }).between(after, through)).toEqual(
        expectedMs,
      );
      const [earlier, later] = [expectedMs.slice(0, -1), expectedMs.slice(1)];
      expect(earlier.map((at) => nextOccurrence(cron, at, options))).toEqual(later);
      expect(later.map((at) => previousOccurrence(cron, at, options))).toEqual(earlier);
      const matchingMs: number[] = [];
      for (let at = after + 1; at <= through; at += MINUTE) {
        if (matchesCron(cron, at, options)) matchingMs.push(at);
      }
      expect(matchingMs).toEqual(expectedMs);
    }),
  );
});

/**
 * The first minute at which the wall clock shows `local` or a later time. For a skipped time this
 * is the end of the gap, which is on the next date if the gap reaches midnight.
 */
function firstReaching(local: number, timeZone: string): number {
  let minute = local - DAY;
  while (wallClock(minute, timeZone).local < local) minute++;
  return minute;
}
