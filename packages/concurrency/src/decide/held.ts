import { timetable, type ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { Interval } from "../model/interval.ts";
import { baseOf, type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { timesOf } from "../model/window.ts";

/** The most occurrences that are counted. */
const MAX_COUNTED = 10_000;

/**
 * The occurrences that are due and have not started: those whose runs wait for their turn, and then
 * the undecided ones. `blocked` is the oldest of those runs. What comes due during a suspension is
 * left out, because a resume skips it.
 */
export function heldOccurrences(
  state: ScheduleState,
  facts: {
    readonly now: Instant;
    readonly blocked?: { readonly occurrenceAt: Instant; readonly createdAt: Instant } | undefined;
    readonly zones?: ZoneSource | undefined;
  },
): Interval | undefined {
  const { now, blocked, zones } = facts;
  const { spec, suspendedAt = now } = state;
  const { concurrencyPolicy = "Allow", missed = "All" } = spec;
  const baseAt = baseOf(state);
  // Under `Allow`, only the runs that caught up together wait.
  const createdThrough =
    concurrencyPolicy === "Allow" ? Math.min(baseAt, blocked?.createdAt ?? baseAt) : baseAt;
  const created = (at: Instant): readonly Instant[] => [
    at,
    ...timetable(spec, { zones }).between(at, createdThrough, MAX_COUNTED),
  ];
  const through = Math.max(baseAt, suspendedAt - spreadOffsetMs(state));
  const times = timesOf(state, zones);
  const runsAll = missed === "All" && concurrencyPolicy !== "Supersede";
  const due = runsAll ? times.between(baseAt, through, MAX_COUNTED + 1) : [];
  const newestAt = through > baseAt ? times.last(baseAt, through) : undefined;
  const all = [
    ...(blocked ? created(blocked.occurrenceAt) : []),
    ...(runsAll || newestAt === undefined ? due : [newestAt]),
  ];
  const [firstAt, lastAt] = [all[0], newestAt ?? all.at(-1)];
  if (firstAt === undefined || lastAt === undefined) return undefined;
  const count = Math.min(all.length, MAX_COUNTED);
  return { firstAt, lastAt, count, countIsExact: count === all.length };
}
