import { engineZones, type ZoneSource } from "@mesh/cron";
import { checkInstant, type Instant, type When } from "@mesh/input";
import type { Evidence } from "../model/decision.ts";
import type { Interval } from "../model/interval.ts";
import type { MissedRuns } from "../model/spec.ts";
import { baseOf, type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import {
  earliest,
  excludedIn,
  following,
  intervalOf,
  MINUTE,
  newest,
  openWindow,
  type Window,
} from "../model/window.ts";
import { checkState, copyDecided, copyNames, copyRuns, type GivenRun } from "../parse/arguments.ts";

/** The options of `decideSchedule`. */
export interface DecideOptions {
  readonly now: When;
  /** Where time zones are looked up; the data of the JavaScript engine if absent. */
  readonly zones?: ZoneSource | null | undefined;
  /** Names of active Jobs that this schedule did not create. A run that needs one has to wait. */
  readonly namesInUse?: readonly string[] | null | undefined;
  /** Occurrences that were decided before and are left out now; `recoverClock` finds them. */
  readonly decided?: readonly (When | Interval<When>)[] | null | undefined;
}

/**
 * The first occurrence that has not come due by `now`; `undefined` if the schedule is suspended or
 * has ended. With `spreadSeconds` it can be in the past while its run waits for its delayed start.
 * After a clock that was ahead, pass the `schedule` and `decided` that `recoverClock` returns.
 *
 * @example
 * nextOccurrenceOf(schedule, { now });
 */
export function nextOccurrenceOf(
  state: ScheduleState,
  options: Pick<DecideOptions, "now" | "zones" | "decided">,
): Instant | undefined {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  if (state.spec.suspended) return undefined;
  const after = Math.max(now - spreadOffsetMs(state), baseOf(state));
  const decided = decidedOf(options);
  return following(openWindow(state, options.zones ?? undefined, decided), after);
}

const decidedOf = ({
  decided = null,
}: Pick<DecideOptions, "decided">): readonly (Instant | Interval)[] =>
  decided === null ? [] : copyDecided(decided);

const ENGINE_ZONES: ZoneSource = /* @__PURE__ */ engineZones();

/** Evidence that is not complete yet. */
type Facts = { -readonly [K in keyof Evidence]: Evidence[K] };

/** Collects all facts that a decision needs. Only this step reads zone data. */
export function collectEvidence(
  state: ScheduleState,
  active: readonly GivenRun[],
  options: DecideOptions,
): Evidence {
  const now = checkInstant(options?.now, "now");
  const zones = options.zones ?? undefined;
  const { namesInUse = null } = options;
  checkState(state);
  const decided = decidedOf(options);
  const baseAt = baseOf(state);
  const facts: Facts = {
    v: 1,
    rules: 2,
    zoneData: (zones ?? ENGINE_ZONES).version,
    schedule: state,
    active: copyRuns(active),
    now,
    baseAt,
    due: [],
    truncated: false,
  };
  if (namesInUse !== null && namesInUse.length !== 0) {
    facts.namesInUse = copyNames(namesInUse);
  }
  if (decided.length > 0) facts.decided = decided;
  if (state.spec.suspended) return facts;
  const window = openWindow(state, zones, decided);
  const offsetMs = spreadOffsetMs(state);
  if (offsetMs > 0) facts.offsetMs = offsetMs;
  // `spreadSeconds` delays every run by `offsetMs`, so decide as if it were that much earlier.
  const through = now - offsetMs;
  const nextAt = following(window, Math.max(through, baseAt));
  if (nextAt !== undefined) facts.nextAt = nextAt + offsetMs;
  if (baseAt < through) addDue(facts, window, through);
  if (state.spec.excludedDates !== undefined) addExcluded(facts, window, through);
  return facts;
}

/**
 * Adds the occurrences that fell on excluded dates, and when to wake for the next such date. That
 * wake is at the date's last occurrence, so a frequent schedule wakes only once that day.
 */
function addExcluded(facts: Facts, window: Window, through: Instant): void {
  const { baseAt, due, truncated, nextAt = Infinity, offsetMs = 0 } = facts;
  const excluded = excludedIn(window, baseAt, truncated ? (due.at(-1) as Instant) : through);
  if (excluded.length > 0) facts.excluded = excluded;
  const [upcoming] = window.times.excluded(Math.max(through, baseAt), nextAt - offsetMs);
  const lastAt = upcoming?.last(through, nextAt);
  if (lastAt !== undefined) facts.nextExcludedAt = lastAt + offsetMs;
}

/**
 * Adds the due occurrences. First the deadline is applied, then `missed`, then the limit; the
 * concurrency policy follows later. `Supersede` needs only the newest occurrence, like `Latest`, so
 * both find it directly, however many are due.
 */
function addDue(facts: Facts, window: Window, now: Instant): void {
  const { schedule, baseAt } = facts;
  const { startingDeadlineSeconds, concurrencyPolicy } = schedule.spec;
  const missed = missedOf(schedule);
  // Occurrences after the base and up to `late` are too old to be started.
  const late =
    startingDeadlineSeconds === undefined
      ? baseAt
      : Math.max(baseAt, now - startingDeadlineSeconds * 1000 - 1);
  if (missed === "All" && concurrencyPolicy !== "Supersede") {
    addInterval(facts, "expired", intervalOf(window, baseAt, late));
    const found = earliest(window, late, now);
    facts.truncated = found.length > window.limit;
    facts.due = facts.truncated ? found.slice(0, window.limit) : found;
    return;
  }
  const last = newest(window, late, now);
  const starts = last !== undefined && (missed !== "None" || now - last < MINUTE);
  if (starts) facts.due = [last];
  const older = starts ? last - 1 : now;
  addInterval(facts, "expired", intervalOf(window, baseAt, missed === "All" ? late : older));
  if (missed === "All") addInterval(facts, "superseded", intervalOf(window, late, older));
}

function addInterval(
  facts: Facts,
  as: "expired" | "superseded",
  interval: Interval | undefined,
): void {
  if (interval !== undefined) facts[as] = interval;
}

/**
 * The `missed` setting that applies. While `Supersede` waits for the old run to stop, `None` counts
 * as `All`. Otherwise that wait would expire the occurrence that must replace the run.
 */
function missedOf({ spec, heldAt }: ScheduleState): MissedRuns {
  const waits = spec.concurrencyPolicy === "Supersede" && heldAt !== undefined;
  return waits && spec.missed === "None" ? "All" : (spec.missed ?? "All");
}
