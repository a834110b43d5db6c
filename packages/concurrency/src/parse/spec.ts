import {
  admitSchedule,
  admitTimeZone,
  CRON_DIALECTS,
  type Recurrence,
  type ZoneSource,
} from "@mesh/cron";
import {
  type Check,
  type Diagnostic,
  flag,
  isInstant,
  isLabel,
  isPlainMap,
  later,
  listOf,
  mapOf,
  type Nullable,
  oneOf,
  parseInstant,
  problem,
  readPlain,
  text,
  toEpochMs,
  wholeNumber,
  withoutNulls,
} from "@mesh/input";
import { MAX_SCHEDULE_NAME } from "../model/names.ts";
import {
  DEFAULT_LIMIT,
  defaultMissed,
  MAX_COUNT,
  MAX_CYCLE,
  MAX_LIMIT,
  MAX_SPREAD_SECONDS,
  MISSED,
  POLICIES,
  type ScheduleInput,
  type ScheduleSpec,
} from "../model/spec.ts";
import { ScheduleSpecError } from "./errors.ts";
import { checkSettings } from "./settings.ts";

/**
 * A copy of the spec with its defaults filled in, so that stored evidence is complete. `suspended`
 * is the default of the field with that name. Throws a `ScheduleSpecError` that lists every
 * problem with its JSON pointer.
 */
export function admitSpec(
  spec: Nullable<ScheduleInput>,
  { zones, suspended }: { zones: ZoneSource | undefined; suspended: boolean },
): ScheduleSpec {
  const { copy, problems, recurrence } = inspectSpec(spec, zones);
  if (problems.length > 0) throw new ScheduleSpecError(problems);
  const dates = [...new Set(copy.excludedDates)].sort();
  return {
    name: copy.name,
    schedule: copy.schedule ?? "",
    ...defined("dialect", copy.dialect),
    ...defined("everySeconds", copy.everySeconds),
    ...defined("everyWeeks", copy.everyWeeks),
    ...defined("everyDays", copy.everyDays),
    ...defined("monthlyPosition", copy.monthlyPosition),
    ...defined("excludedDates", dates.length === 0 ? undefined : dates),
    ...defined("startAt", copy.startAt),
    ...defined("endAt", copy.endAt),
    ...defined("spreadSeconds", copy.spreadSeconds || undefined),
    timezone: copy.timezone ?? "UTC",
    ...defined("dst", copy.dst),
    concurrencyPolicy: copy.concurrencyPolicy ?? "Allow",
    missed: copy.missed ?? defaultMissed(copy.concurrencyPolicy, recurrence),
    missedScheduleLimit: copy.missedScheduleLimit ?? DEFAULT_LIMIT,
    ...defined("startingDeadlineSeconds", copy.startingDeadlineSeconds),
    suspended: copy.suspended ?? suspended,
    ...defined("successfulJobsHistoryLimit", copy.successfulJobsHistoryLimit),
    ...defined("failedJobsHistoryLimit", copy.failedJobsHistoryLimit),
  };
}

/**
 * A copy of the spec, with its errors and warnings. A field that is `null` is left out, and a valid
 * expression has its `dst` set.
 */
export function inspectSpec(
  spec: unknown,
  zones: ZoneSource | undefined,
  defaults?: Partial<ScheduleSpec>,
): {
  readonly copy: ScheduleSpec;
  readonly problems: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Absent for an interval, and if the expression is refused. */
  readonly recurrence: Recurrence | undefined;
} {
  const { copy, problems } = readPlain(normalizeBounds(spec), specShape, (plain) =>
    isPlainMap(plain) ? { ...defaults, ...withoutNulls(plain) } : plain,
  );
  const warnings: Diagnostic[] = [];
  // `Object` makes this safe for null and for numbers, which have no fields.
  const { schedule, dialect, timezone } = Object(copy) as Partial<ScheduleSpec>;
  let recurrence: Recurrence | undefined;
  // Do not parse the expression if the dialect is unknown. `specShape` has reported that error.
  const isReadable = dialect === undefined || CRON_DIALECTS.includes(dialect);
  if (typeof schedule === "string" && schedule !== "" && isReadable) {
    // This also refuses an expression that no date can match.
    const admitted = admitSchedule(schedule, { dialect });
    if (admitted.ok) recurrence = admitted.value;
    const found = admitted.ok ? admitted.warnings : admitted.diagnostics;
    (admitted.ok ? warnings : problems).push(...at("/schedule", found));
  }
  if (typeof timezone === "string" && timezone !== "") {
    const admitted = admitTimeZone(timezone, { zones });
    if (!admitted.ok) problems.push(...at("/timezone", admitted.diagnostics));
  }
  const given = copy as ScheduleSpec;
  if (problems.length > 0) return { copy: given, problems, warnings, recurrence };
  const timed = { ...given, dst: recurrence && (given.dst ?? "Once") };
  return { copy: timed, problems: checkSettings(given, zones), warnings, recurrence };
}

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

/** Checks the types and ranges of a spec's fields, not the expression and the zone. */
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
    everyWeeks: wholeNumber(1, MAX_CYCLE),
    everyDays: wholeNumber(1, MAX_CYCLE),
    monthlyPosition: wholeNumber(-31, 31),
    excludedDates: listOf(text),
    startAt: text,
    endAt: text,
    spreadSeconds: wholeNumber(0, MAX_SPREAD_SECONDS),
    dialect: oneOf(CRON_DIALECTS),
  };
  const anyString: Check = (value, pointer, problems) => {
    if (value !== "") text(value, pointer, problems);
  };
  // An unknown field is refused in a stored spec too. A newer release may have written it, and
  // ignoring it could start runs at the wrong times.
  const cron = mapOf({ name, schedule: text }, optional);
  const interval = mapOf({ name }, { schedule: anyString, ...optional });
  return (value, pointer, problems) =>
    (Object(value).everySeconds === undefined ? cron : interval)(value, pointer, problems);
});

/**
 * The spec with `startAt` and `endAt` as ISO strings in UTC. An invalid value is left for the
 * validation to report.
 */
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
  const at = toEpochMs(bound);
  if (typeof at !== "number") return bound;
  return isInstant(at) ? new Date(at).toISOString() : String(at);
}

function at(pointer: string, found: readonly Diagnostic[]): readonly Diagnostic[] {
  return found.map((diagnostic) => ({ ...diagnostic, pointer }));
}

/** An object with this field, or an empty one if the value is `undefined`. */
function defined<K extends string, V>(key: K, value: V | undefined): { [P in K]?: V } {
  return value === undefined ? {} : ({ [key]: value } as { [P in K]?: V });
}
