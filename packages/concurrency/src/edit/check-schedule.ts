import {
  type CronDialect,
  checkTiming,
  engineZones,
  type Recurrence,
  timetable,
  type ZoneSource,
} from "@mesh/cron";
import {
  checkInstant,
  checkOptions,
  type Diagnostic,
  type Instant,
  type Nullable,
  type When,
} from "@mesh/input";
import type { ScheduleInput, ScheduleSpec } from "../model/spec.ts";
import { MINUTE } from "../model/window.ts";
import { inspectSpec } from "../parse/spec.ts";
import { asWritten, ineffectiveSettings } from "./ineffective-settings.ts";

const YEAR = 366 * 1440 * MINUTE;

/**
 * The errors and warnings for a spec, so that you can show them before you store it. Errors come
 * first: `createSchedule` throws for them. An empty list means that there are none.
 * The spec needs no `name`, so that a form can check its timing alone.
 *
 * Beside the warnings about the expression, there is one for each of these:
 * - an `everySeconds` of whole days with a `timezone`;
 * - `everyWeeks` or `everyDays` with a midnight as `startAt` that is another date in `timezone`.
 *   Only a schedule that already has this cycle can keep it.
 *
 * With `now`, a clock change of the next 366 days that skips or repeats a fixed time gets a warning
 * if `dst` is `Literal`, or if the dialect's program has a rule that no `dst` reproduces.
 * A schedule without an occurrence after `now` gets a warning too: it can be updated, but
 * created only with `allowEnded`.
 *
 * @example
 * checkSchedule({ schedule: "0 0 1 * 1" }, { now }).map(({ code }) => code);
 */
export function checkSchedule(
  spec: Nullable<Partial<ScheduleInput>>,
  options: {
    readonly now?: When | null | undefined;
    readonly zones?: ZoneSource | null | undefined;
  } = {},
): readonly Diagnostic[] {
  const { now: given = null } = checkOptions(options, "now");
  const now = given === null ? undefined : checkInstant(given, "now");
  const zones = options.zones ?? engineZones();
  const { copy, problems, warnings, recurrence } = inspectSpec(spec, zones, { name: "unnamed" });
  if (problems.length > 0) return [...problems, ...warnings];
  const settings = [...warnings, ...ineffectiveSettings(asWritten(copy, spec), zones)];
  if (now === undefined) return settings;
  const ended = checkTiming(copy, { after: now, zones }).map(
    (found): Diagnostic => ({ ...found, severity: "warning" }),
  );
  const isUtc = (copy.timezone ?? "UTC") === "UTC";
  if (recurrence === undefined || isUtc) return [...settings, ...ended];
  const never = ended.length > 0 ? ended : alwaysSkipped(copy, now, zones);
  return [...settings, ...never, ...clockChanges(copy, recurrence, { now, zones })];
}

const CHOOSE_ANOTHER_TIME = "choose a time that no clock change skips or repeats";

/** A warning if the schedule occurs in UTC but not in its zone. Calendars repeat after 28 years. */
function alwaysSkipped(spec: ScheduleSpec, now: Instant, zones: ZoneSource): Diagnostic[] {
  const occursIn = (timezone: string | undefined): boolean =>
    timetable({ ...spec, timezone }, { zones }).first(now, now + 28 * YEAR) !== undefined;
  if (occursIn(spec.timezone) || !occursIn("UTC")) return [];
  const message = "the schedule can never run: a clock change skips each of its times";
  return [warning(spec, { code: "timing.never", message, help: CHOOSE_ANOTHER_TIME })];
}

/** What happens to a fixed time that a clock change skips, and to one that it repeats. */
interface Outcomes {
  readonly skipped: string;
  readonly repeated?: string;
}

const WITH_LITERAL: Outcomes = {
  skipped: "with dst Literal, a run in that time is left out",
  repeated: "with dst Literal, a run in that time starts twice",
};

/** The programs whose rule is neither `Once` nor `Literal`, and how each differs from `Once`. */
const IN_DIALECT: Partial<Record<CronDialect, Outcomes>> = {
  "cron-parser": {
    skipped: "a run in that time starts at its end; cron-parser keeps its minute in the next hour",
  },
  quartz: {
    skipped: "a run in that time starts at its end; Quartz leaves it out",
    repeated: "a run in that time starts the first time; Quartz starts it the second time",
  },
  eventbridge: { skipped: "a run in that time starts at its end; EventBridge leaves it out" },
};

function clockChanges(
  spec: ScheduleSpec,
  { expressions: [rule] }: Recurrence,
  { now, zones }: { readonly now: Instant; readonly zones: ZoneSource },
): readonly Diagnostic[] {
  const { timezone = "UTC", dialect, dst } = spec;
  const outcomes = dst === "Literal" ? WITH_LITERAL : dialect && IN_DIALECT[dialect];
  // A schedule that runs every hour is expected to follow the clock.
  if (outcomes === undefined || rule?.cron.hour.length === 24) return [];
  const [code, help] =
    dst === "Literal"
      ? ["schedule.clock-change", "remove dst to run it once"]
      : ["schedule.dialect-clock-change", `if that matters, ${CHOOSE_ANOTHER_TIME}`];
  const literal = timetable({ ...spec, dst: "Literal" }, { zones });
  const once = timetable({ ...spec, dst: "Once" }, { zones });
  const offsets = zones.zoneOffsets(timezone, { from: now, through: now + YEAR });
  return offsets.slice(1).flatMap(({ at, offsetSeconds }, i) => {
    const jumpMs = (offsetSeconds - (offsets[i]?.offsetSeconds ?? offsetSeconds)) * 1000;
    const outcome = jumpMs > 0 ? outcomes.skipped : outcomes.repeated;
    // The two rules can differ only in the minute after a gap, and while times are repeated.
    const through = at + Math.max(MINUTE, -jumpMs) - 1;
    if (!outcome || literal.first(at - 1, through) === once.first(at - 1, through)) return [];
    const change = describeChange(at + offsetSeconds * 1000, jumpMs);
    return [warning(spec, { code, message: `${timezone} ${change}: ${outcome}`, help })];
  });
}

/** Describes a jump of the wall clock to `local`, which is encoded as if it were UTC. */
function describeChange(local: number, jumpMs: number): string {
  const from = new Date(Math.min(local, local - jumpMs)).toISOString();
  const to = new Date(Math.max(local, local - jumpMs)).toISOString();
  const times = `${from.slice(11, 16)} to ${to.slice(11, 16)}`;
  return `${jumpMs > 0 ? "skips" : "repeats"} ${times} on ${from.slice(0, 10)}`;
}

const warning = (
  { schedule }: ScheduleSpec,
  text: { readonly code: string; readonly message: string; readonly help: string },
): Diagnostic => ({ ...text, severity: "warning", pointer: "/schedule", found: schedule });
