import { admitSchedule, checkTiming, type ZoneSource } from "@mesh/cron";
import {
  checkInstant,
  checkMisplaced,
  checkText,
  type Diagnostic,
  type Instant,
  problem,
} from "@mesh/input";
import { MAX_LIMIT, type ScheduleInput, type ScheduleSpec } from "../model/spec.ts";
import { baseOf, type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { type Interval, intervalOf, openWindow } from "../model/window.ts";
import { checkState } from "../parse/arguments.ts";
import { ScheduleSpecError } from "../parse/errors.ts";
import { admitSpec } from "../parse/spec.ts";
import { calendarWarnings, withoutStaleCheckpoint } from "./calendar-warnings.ts";

/** The result of an edit. Store the schedule and what was skipped in one transaction. */
export interface ScheduleEdit {
  readonly schedule: ScheduleState;
  /** Occurrences that were due before the edit and are never started now. */
  readonly passedOver?: Interval;
  /** Why the occurrences in `passedOver` are not started. Present only together with that field. */
  readonly reason?: "suspended" | "edited" | "restored";
  /**
   * Present if the edit makes a month lose its run or get a second one, or changes which days
   * `everyWeeks` or `everyDays` selects.
   */
  readonly warnings?: readonly Diagnostic[];
}

/**
 * A new schedule. Its first occurrence is the first one after `now`. The state holds a copy of the
 * spec with its defaults filled in. `uid` is an id that no other schedule has or had. `zones` is
 * where time zones are looked up; the data of the JavaScript engine if absent.
 * Throws a `ScheduleSpecError` that lists every problem of the spec with its JSON pointer.
 * A schedule without an occurrence after `now` is refused, unless `allowEnded` is set and it had
 * one before.
 *
 * @example
 * createSchedule({ name: "report", schedule: "0 9 * * 1-5" }, { uid: "s1", now: 1791882000000 });
 */
export function createSchedule(
  spec: ScheduleInput,
  options: {
    uid: string;
    now: Instant;
    zones?: ZoneSource | undefined;
    allowEnded?: boolean | undefined;
  },
): ScheduleState {
  const createdAt = checkInstant(options?.now, "now");
  const uid = checkText(options.uid, "uid");
  checkMisplaced(spec, options, ["timezone", "timeZone", "dst", "dialect", "concurrencyPolicy"]);
  const admitted = admitSpec(spec, { zones: options.zones, suspended: false });
  if (!options.allowEnded) {
    const problems = checkTiming(admitted, { after: createdAt, zones: options.zones });
    if (problems.length > 0) throw new ScheduleSpecError(problems);
  }
  return { v: 1, uid, spec: admitted, generation: 1, createdAt };
}

/**
 * The schedule with another spec. If the expression, the zone or `dst` changes, or the schedule is
 * resumed, the new spec applies only after `now`: what was due until then is not started, and
 * `passedOver` lists it. After any other change it stays due.
 * `everySeconds`, `everyWeeks`, `everyDays`, `monthlyPosition` and `dialect` count as the
 * expression. Bounds and excluded dates do so only if they change what is due. `warnings` names
 * each month that loses the run of `monthlyPosition` (`timing.run-lost`) or gets a second one
 * (`timing.run-repeated`), and a `startAt` that selects other weeks or days (`timing.cycle-moved`).
 * If the new spec has no `suspended`, a suspended schedule stays suspended; `false` resumes it. An
 * equal spec changes nothing.
 * Throws a `ScheduleSpecError` that lists every problem. The name cannot change, because the names
 * of the runs begin with it.
 */
export function updateSchedule(
  state: ScheduleState,
  spec: ScheduleInput,
  options: { now: Instant; zones?: ZoneSource | undefined },
): ScheduleEdit {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  const { zones } = options;
  const suspended = state.spec.suspended === true;
  const next = admitSpec(spec, { zones, suspended });
  if (next.name !== state.spec.name) throw renamed(state.spec.name, next.name);
  if (sameSpec(state.spec, next)) return { schedule: state };
  const resumes = suspended && next.suspended !== true;
  const edited = { ...state, spec: next, generation: state.generation + 1 };
  const backlog = { after: baseOf(state), through: now, zones };
  // Version 0.2 stored `Literal` as the default of `quartz`. Applying the same spec after an
  // upgrade must not drop the runs that came due during the restart.
  const adoptsDefault = next.dialect === "quartz" && spec.dst === undefined;
  const stored = adoptsDefault ? { ...state.spec, dst: next.dst } : state.spec;
  const keepsBacklog =
    !resumes && sameTiming(stored, next) && sameOccurrences(state.spec, next, backlog);
  const moved = keepsBacklog ? { schedule: edited } : passOver(state, edited, now, zones);
  const edit = { ...moved, schedule: withoutStaleCheckpoint(moved.schedule, state.spec, zones) };
  const warnings = calendarWarnings({
    before: state.spec,
    after: next,
    createdAt: state.createdAt,
    lastScheduleAt: state.lastScheduleAt,
    oldBaseAt: baseOf(state),
    newBaseAt: baseOf(edit.schedule),
    now,
    zones,
  });
  return warnings.length === 0 ? edit : { ...edit, warnings };
}

/** The schedule, suspended: nothing is due until it is resumed. Idempotent. */
export function suspendSchedule(state: ScheduleState, options: { now: Instant }): ScheduleEdit {
  checkState(state);
  checkInstant(options?.now, "now");
  return { schedule: state.spec.suspended ? state : withSuspended(state, true) };
}

/**
 * The schedule, resumed. What came due up to `now` is not started, and `passedOver` lists it; with
 * `catchUp` it stays due instead. With `spreadSeconds`, an occurrence comes due at its delayed
 * start. A schedule that is not suspended is returned unchanged.
 */
export function resumeSchedule(
  state: ScheduleState,
  options: { now: Instant; zones?: ZoneSource | undefined; catchUp?: boolean | undefined },
): ScheduleEdit {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  if (!state.spec.suspended) return { schedule: state };
  const resumed = withSuspended(state, false);
  return options.catchUp ? { schedule: resumed } : passOver(state, resumed, now, options.zones);
}

/**
 * The schedule with its checkpoint moved back to `at`, so that later occurrences come due again.
 * Pass the ones that already ran to `decideSchedule` as `decided`; otherwise they run twice. If
 * `baseOf(state)` is not later than `at`, the schedule is returned unchanged.
 */
export function resetCheckpoint(state: ScheduleState, options: { at: Instant }): ScheduleEdit {
  checkState(state);
  const at = checkInstant(options?.at, "at");
  if (at >= baseOf(state)) return { schedule: state };
  const { effectiveFrom, heldAt: _, ...rest } = state;
  const lastScheduleAt = Math.min(state.lastScheduleAt ?? at, at);
  const schedule = { ...rest, lastScheduleAt };
  if (effectiveFrom === undefined) return { schedule };
  return { schedule: { ...schedule, effectiveFrom: Math.min(effectiveFrom, at) } };
}

/**
 * The schedule after its state was restored from a backup. What came due up to `now` is not
 * started, because nobody knows how much of it ran since the backup, and `passedOver` lists it.
 */
export function restoreSchedule(
  state: ScheduleState,
  options: { now: Instant; zones?: ZoneSource | undefined },
): ScheduleEdit {
  checkState(state);
  const edit = passOver(state, state, checkInstant(options?.now, "now"), options.zones);
  return edit.passedOver === undefined ? edit : { ...edit, reason: "restored" };
}

/** Whether both specs have the same occurrences in a range, as far as a bounded search shows. */
function sameOccurrences(
  a: ScheduleSpec,
  b: ScheduleSpec,
  { after, through, zones }: { after: Instant; through: Instant; zones: ZoneSource | undefined },
): boolean {
  const fields = ["startAt", "endAt", "excludedDates"] as const;
  if (sameTiming(a, b) && fields.every((field) => String(a[field]) === String(b[field]))) {
    return true;
  }
  const list = (spec: ScheduleSpec) =>
    openWindow(spec, zones).times.between(after, through, MAX_LIMIT);
  const before = list(a);
  return before.length < MAX_LIMIT && before.join() === list(b).join();
}

function withSuspended(state: ScheduleState, suspended: boolean): ScheduleState {
  return { ...state, spec: { ...state.spec, suspended }, generation: state.generation + 1 };
}

function passOver(
  before: ScheduleState,
  edited: ScheduleState,
  now: Instant,
  zones: ZoneSource | undefined,
): ScheduleEdit {
  const { heldAt: _, passedOver: __, ...rest } = edited;
  // An occurrence that `spreadSeconds` still delays is not due yet. Keep it if the edited spec has
  // the same occurrence.
  const after = Math.max(now - spreadOffsetMs(before), baseOf(before));
  const isKept =
    after < now && sameOccurrences(before.spec, edited.spec, { after, through: now, zones });
  const through = isKept ? after : now;
  const effectiveFrom = Math.max(before.effectiveFrom ?? through, through);
  const schedule = { ...rest, effectiveFrom };
  const passedOver = intervalOf(openWindow(before.spec, zones), baseOf(before), through);
  if (passedOver === undefined) return { schedule };
  return { schedule, passedOver, reason: before.spec.suspended ? "suspended" : "edited" };
}

/** Whether all fields are equal. Both specs have their defaults filled in. */
function sameSpec(a: ScheduleSpec, b: ScheduleSpec): boolean {
  const keys = new Set([...Object.keys(a), ...Object.keys(b)]) as Set<keyof ScheduleSpec>;
  return [...keys].every((key) => String(a[key]) === String(b[key]));
}

function renamed(from: string, to: string): ScheduleSpecError {
  const message = `"${from}" cannot become "${to}", because the names of the runs begin with it`;
  return new ScheduleSpecError([
    problem("name.fixed", "/name", message, {
      found: to,
      allowed: [from],
      help: "create a schedule with the new name and delete this one",
    }),
  ]);
}

/** Whether both specs recur alike, apart from their bounds and excluded dates. */
function sameTiming(a: ScheduleSpec, b: ScheduleSpec): boolean {
  return (
    a.everySeconds === b.everySeconds &&
    a.everyWeeks === b.everyWeeks &&
    a.everyDays === b.everyDays &&
    a.monthlyPosition === b.monthlyPosition &&
    (a.timezone ?? "UTC") === (b.timezone ?? "UTC") &&
    (a.dst ?? "Literal") === (b.dst ?? "Literal") &&
    ((a.schedule === b.schedule && a.dialect === b.dialect) || meaningOf(a) === meaningOf(b))
  );
}

/** A key that is equal for two expressions with the same values, in any spelling or dialect. */
function meaningOf({ schedule, dialect }: ScheduleSpec): string {
  const admitted = admitSchedule(schedule, { dialect });
  if (!admitted.ok) return schedule;
  const { expressions, seconds, years } = admitted.value;
  const values = expressions.map(({ cron, ...rule }) => ({ ...cron, ...rule, source: undefined }));
  return JSON.stringify([seconds, values, years]);
}
