import {
  admitCron,
  admitTimeZone,
  type CronExpression,
  checkTiming,
  parseCron,
  type Timing,
  type ZoneSource,
} from "@mesh/cron";
import {
  type Check,
  type Diagnostic,
  flag,
  type Instant,
  isInstant,
  isLabel,
  isPlainMap,
  later,
  listOf,
  mapOf,
  oneOf,
  parseInstant,
  problem,
  readPlain,
  text,
  wholeNumber,
} from "@mesh/input";
import { MAX_SCHEDULE_NAME } from "../model/names.ts";
import { ScheduleSpecError } from "./errors.ts";

/**
 * What to do if an occurrence comes due while a run is active. `Allow`: start the new run as well.
 * `Forbid`: wait until no run is active, then start all that are due. `Replace`: delete the active
 * runs and start the new one immediately. `Skip`: do not start the new run. `Queue`: start one run
 * after the other. `Supersede`: cancel the active run, wait until it has stopped, and start only
 * the newest one.
 */
export type ConcurrencyPolicy = "Allow" | "Forbid" | "Replace" | "Skip" | "Queue" | "Supersede";

/** Which missed occurrences are still started: all, only the newest, or none. */
export type MissedRuns = "All" | "Latest" | "None";

/**
 * What to do with a time that a clock change skips or repeats. `Literal`: a skipped time does not
 * occur, and a repeated one occurs twice. `Once`: each occurs once, a skipped one right after the
 * change.
 */
export type DaylightSaving = "Literal" | "Once";

/** When a schedule creates runs. What a run does is not part of it. */
export interface ScheduleSpec extends Timing {
  /** A DNS-1123 label of at most 40 characters. The names of the runs begin with it. */
  readonly name: string;
  /** A cron expression whose five fields must all match. Empty with `everySeconds`. */
  readonly schedule: string;
  /** An IANA name, such as `Europe/Belgrade`; `UTC` if absent. */
  readonly timezone?: string | undefined;
  /** `Literal` if absent. */
  readonly dst?: DaylightSaving | undefined;
  /** Delays every run by a stable offset of less than this, at most 86 400. */
  readonly spreadSeconds?: number | undefined;
  /** `Allow` if absent. */
  readonly concurrencyPolicy?: ConcurrencyPolicy | undefined;
  /** `All` if absent; `Latest` with `everySeconds`. */
  readonly missed?: MissedRuns | undefined;
  /** The maximum number of occurrences in one decision; 100 if absent or not positive. */
  readonly missedScheduleLimit?: number | undefined;
  /** An occurrence that came due longer ago than this is not started. */
  readonly startingDeadlineSeconds?: number | undefined;
  readonly suspended?: boolean | undefined;
  /** How many ended runs you want to keep. This package stores it and does not use it. */
  readonly successfulJobsHistoryLimit?: number | undefined;
  readonly failedJobsHistoryLimit?: number | undefined;
}

/** A spec as you write it: an interval needs no `schedule`, and a bound can be a `Date`. */
export interface ScheduleInput extends Omit<ScheduleSpec, "schedule" | "startAt" | "endAt"> {
  /** A cron expression. Set either this or `everySeconds`. */
  readonly schedule?: string | undefined;
  /** The inclusive lower bound of occurrences. A string needs a UTC offset. */
  readonly startAt?: Date | Instant | string | undefined;
  /** The inclusive upper bound of occurrences. A string needs a UTC offset. */
  readonly endAt?: Date | Instant | string | undefined;
}

export const POLICIES = ["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"] as const;
export const MISSED = ["All", "Latest", "None"] as const;

/** The default of `missedScheduleLimit`. */
const DEFAULT_LIMIT = 100;
export const MAX_LIMIT = 10_000;
export const MAX_SPREAD_SECONDS = 86_400;
export const MAX_COUNT = 1e9;

const name: Check = (value, pointer, problems) => {
  const before = problems.length;
  text(value, pointer, problems);
  if (problems.length > before || isLabel(value as string, MAX_SCHEDULE_NAME)) return;
  const message = `must be a DNS-1123 label of at most ${MAX_SCHEDULE_NAME} characters`;
  problems.push(
    problem("name.invalid", pointer, message, {
      found: JSON.stringify(value),
      help: "use lower-case letters, digits and inner hyphens only",
    }),
  );
};

/** Checks the types and ranges of a spec's members, not the expression and the zone. */
export const specShape: Check = /* @__PURE__ */ later(() => {
  const optional = {
    timezone: text,
    dst: oneOf(["Literal", "Once"]),
    concurrencyPolicy: oneOf(POLICIES),
    missed: oneOf(MISSED),
    missedScheduleLimit: wholeNumber(-MAX_COUNT, MAX_LIMIT),
    startingDeadlineSeconds: wholeNumber(0, MAX_COUNT),
    suspended: flag,
    successfulJobsHistoryLimit: wholeNumber(0, MAX_COUNT),
    failedJobsHistoryLimit: wholeNumber(0, MAX_COUNT),
    everySeconds: wholeNumber(1, MAX_COUNT),
    monthlyPosition: wholeNumber(-31, 31),
    excludedDates: listOf(text),
    startAt: text,
    endAt: text,
    spreadSeconds: wholeNumber(0, MAX_SPREAD_SECONDS),
  };
  const anyString: Check = (value, pointer, problems) => {
    if (value !== "") text(value, pointer, problems);
  };
  const cron = mapOf({ name, schedule: text }, optional);
  const interval = mapOf({ name }, { schedule: anyString, ...optional });
  return (value, pointer, problems) =>
    (Object(value).everySeconds === undefined ? cron : interval)(value, pointer, problems);
});

/** The spec with valid bounds as ISO strings in UTC. Validation reports everything else. */
function normalizeBounds(spec: unknown): unknown {
  try {
    if (!isPlainMap(spec) || !("startAt" in spec || "endAt" in spec)) return spec;
    return { ...spec, startAt: normalizeBound(spec.startAt), endAt: normalizeBound(spec.endAt) };
  } catch {
    // A getter threw, which `readPlain` reports with its pointer.
    return spec;
  }
}

function normalizeBound(bound: unknown): unknown {
  if (typeof bound === "string") {
    const parsed = parseInstant(bound);
    return parsed.ok ? new Date(parsed.value).toISOString() : bound;
  }
  const isDate = Object.prototype.toString.call(bound) === "[object Date]";
  if (!isDate && typeof bound !== "number") return bound;
  return isInstant(Number(bound)) ? new Date(Number(bound)).toISOString() : String(Number(bound));
}

/** A copy of the spec, with its errors and warnings. */
export function inspectSpec(
  spec: unknown,
  zones: ZoneSource | undefined,
): {
  readonly copy: ScheduleSpec;
  readonly problems: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
} {
  const { copy, problems } = readPlain(normalizeBounds(spec), specShape);
  const warnings: Diagnostic[] = [];
  // `Object` makes this safe for null and for numbers, which have no members.
  const { schedule, timezone } = Object(copy) as Partial<ScheduleSpec>;
  if (typeof schedule === "string" && schedule !== "") {
    // This also refuses an expression that no date can match.
    const admitted = admitCron(schedule);
    const found = admitted.ok ? admitted.warnings : admitted.diagnostics;
    (admitted.ok ? warnings : problems).push(...at("/schedule", found));
  }
  if (typeof timezone === "string" && timezone !== "") {
    const admitted = admitTimeZone(timezone, { zones });
    if (!admitted.ok) problems.push(...at("/timezone", admitted.diagnostics));
  }
  if (problems.length === 0) problems.push(...checkTiming(copy as Timing, { zones }));
  return { copy: copy as ScheduleSpec, problems, warnings };
}

function at(pointer: string, found: readonly Diagnostic[]): readonly Diagnostic[] {
  return found.map((diagnostic) => ({ ...diagnostic, pointer }));
}

/**
 * A copy of the spec with its defaults filled in, so that stored evidence is complete. `suspended`
 * is the default of the member with that name. Throws a `ScheduleSpecError` that lists every
 * problem with its JSON pointer.
 */
export function admitSpec(
  spec: ScheduleInput,
  { zones, suspended }: { zones: ZoneSource | undefined; suspended: boolean },
): ScheduleSpec {
  const { copy, problems } = inspectSpec(spec, zones);
  if (problems.length > 0) throw new ScheduleSpecError(problems);
  const dates = [...new Set(copy.excludedDates)].sort();
  return {
    name: copy.name,
    schedule: copy.schedule ?? "",
    ...defined("everySeconds", copy.everySeconds),
    ...defined("monthlyPosition", copy.monthlyPosition),
    ...defined("excludedDates", dates.length === 0 ? undefined : dates),
    ...defined("startAt", copy.startAt),
    ...defined("endAt", copy.endAt),
    ...defined("spreadSeconds", copy.spreadSeconds || undefined),
    timezone: copy.timezone ?? "UTC",
    dst: copy.dst ?? "Literal",
    concurrencyPolicy: copy.concurrencyPolicy ?? "Allow",
    missed: copy.missed ?? (copy.everySeconds === undefined ? "All" : "Latest"),
    missedScheduleLimit: copy.missedScheduleLimit ?? DEFAULT_LIMIT,
    ...defined("startingDeadlineSeconds", copy.startingDeadlineSeconds),
    suspended: copy.suspended ?? suspended,
    ...defined("successfulJobsHistoryLimit", copy.successfulJobsHistoryLimit),
    ...defined("failedJobsHistoryLimit", copy.failedJobsHistoryLimit),
  };
}

/** The maximum number of occurrences in one decision. */
export function limitOf(spec: ScheduleSpec): number {
  const limit = spec.missedScheduleLimit ?? DEFAULT_LIMIT;
  return limit > 0 ? limit : DEFAULT_LIMIT;
}

/** Whether both specs recur alike, apart from their bounds and excluded dates. */
export function sameTiming(a: ScheduleSpec, b: ScheduleSpec): boolean {
  return (
    a.everySeconds === b.everySeconds &&
    a.monthlyPosition === b.monthlyPosition &&
    (a.timezone ?? "UTC") === (b.timezone ?? "UTC") &&
    (a.dst ?? "Literal") === (b.dst ?? "Literal") &&
    (a.schedule === b.schedule || sameFields(parseCron(a.schedule), parseCron(b.schedule)))
  );
}

function sameFields(a: CronExpression, b: CronExpression): boolean {
  return (["minute", "hour", "dayOfMonth", "month", "dayOfWeek"] as const).every(
    (field) => a[field].join() === b[field].join(),
  );
}

/** An object with this member, or an empty one if the value is `undefined`. */
function defined<K extends string, V>(key: K, value: V | undefined): { [P in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { [P in K]?: V });
}
