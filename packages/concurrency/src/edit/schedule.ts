import { checkTiming, type ZoneSource } from "@mesh/cron";
import {
  checkId,
  checkInstant,
  checkMisplaced,
  type Diagnostic,
  type Instant,
  type Nullable,
  problem,
  type When,
} from "@mesh/input";
import type { Interval } from "../model/interval.ts";
import type { ScheduleInput, ScheduleSpec } from "../model/spec.ts";
import { baseOf, type ScheduleState } from "../model/state.ts";
import { adoptDefaults } from "../parse/adopt-defaults.ts";
import { checkState } from "../parse/arguments.ts";
import { ScheduleSpecError } from "../parse/errors.ts";
import { admitSpec } from "../parse/spec.ts";
import { closeSpread, closeTiming, passOver, withBacklog } from "./backlog.ts";
import { calendarWarnings, withoutStaleCheckpoint } from "./calendar-warnings.ts";
import { asWritten, cycleStart } from "./ineffective-settings.ts";
import { decideStartAt } from "./moving-start.ts";

/** The fields of a spec that decide when it has occurrences. */
const TIMING = [
  "schedule",
  "dialect",
  "timezone",
  "dst",
  "everySeconds",
  "everyWeeks",
  "everyDays",
  "monthlyPosition",
  "excludedDates",
  "startAt",
  "endAt",
] as const;

/** The result of an edit. Store the schedule and what was skipped in one transaction. */
export interface ScheduleEdit {
  readonly schedule: ScheduleState;
  /** Occurrences that came due during a suspension, or before a restore, and are never started. */
  readonly passedOver?: Interval;
  /** Why the occurrences in `passedOver` are not started. Present only together with that field. */
  readonly reason?: "suspended" | "restored";
  /**
   * Present if the edit makes a month lose its run or get a second one, or if its `startAt`
   * is not applied.
   */
  readonly warnings?: readonly Diagnostic[];
}

/**
 * A new schedule. Its first occurrence is the first one after `now`. The state holds a copy of the
 * spec with its defaults filled in. `uid` is an id that no other schedule has or had; a number is
 * stored as its text. `zones` is where time zones are looked up; the engine's data if absent.
 * Throws a `ScheduleSpecError` that lists every problem of the spec with its JSON pointer.
 * A schedule without an occurrence after `now` is refused, unless `allowEnded` is set and it had
 * one before.
 *
 * @example
 * createSchedule({ name: "report", schedule: "0 9 * * 1-5" }, { uid: "s1", now: 1791882000000 });
 */
export function createSchedule(
  spec: Nullable<ScheduleInput>,
  options: {
    uid: string | number | bigint;
    now: When;
    zones?: ZoneSource | null | undefined;
    allowEnded?: boolean | null | undefined;
  },
): ScheduleState {
  const createdAt = checkInstant(options?.now, "now");
  const uid = checkId(options.uid, "uid");
  const zones = options.zones ?? undefined;
  checkMisplaced(spec, options, ["timezone", "timeZone", "dst", "dialect", "concurrencyPolicy"]);
  const admitted = admitSpec(spec, { zones, suspended: false });
  refuseUnclearCycle(asWritten(admitted, spec), zones);
  if (!options.allowEnded) {
    const problems = checkTiming(admitted, { after: createdAt, zones });
    if (problems.length > 0) throw new ScheduleSpecError(problems);
  }
  const state = { v: 2, uid, spec: admitted, generation: 1, createdAt } as const;
  return admitted.suspended ? { ...state, suspendedBy: "spec" } : state;
}

/**
 * The schedule with another spec. A new timing applies only after `now`, and what is due under the
 * old one stays due. A `startAt` that has moved as far as the clock since it was set is not applied
 * (`timing.start-kept`). `warnings` also names each month that loses the run of `monthlyPosition`
 * (`timing.run-lost`) or gets a second one (`timing.run-repeated`).
 * A spec without `suspended` ends the suspension of an earlier spec, but not that of
 * {@link suspendSchedule}; `false` ends both, as {@link resumeSchedule} does. An equal spec changes
 * nothing.
 * Throws a `ScheduleSpecError` that lists every problem. The name cannot change, because the names
 * of the runs begin with it.
 */
export function updateSchedule(
  state: ScheduleState,
  spec: Nullable<ScheduleInput>,
  options: { now: When; zones?: ZoneSource | null | undefined },
): ScheduleEdit {
  checkState(state);
  const at = { now: checkInstant(options?.now, "now"), zones: options.zones ?? undefined };
  const known = adoptDefaults(state);
  // A stored suspension without `suspendedBy` may be a person's, so it stays.
  const suspended = known.spec.suspended === true && known.suspendedBy === undefined;
  const admitted = admitSpec(spec, { zones: at.zones, suspended });
  if (admitted.name !== known.spec.name) throw renamed(known.spec.name, admitted.name);
  const { spec: next, start, warnings: ofStart } = decideStartAt(known, admitted, at);
  const hadCycle = (known.spec.everyWeeks ?? known.spec.everyDays ?? 1) > 1;
  const keepsCycle = hadCycle && hasSame(["startAt", "timezone"], known.spec, next);
  if (!keepsCycle) refuseUnclearCycle(asWritten(admitted, spec), at.zones);
  const fields = Object.keys({ ...known.spec, ...next }) as (keyof ScheduleSpec)[];
  if (hasSame(fields, known.spec, next)) {
    return withWarnings(
      { schedule: start && start !== known.start ? { ...known, start } : known },
      ofStart,
    );
  }
  const edit = next.suspended ? suspendBySpec(known, at) : resumeSchedule(known, at);
  const changes = { spec: next, generation: known.generation + 1, ...(start && { start }) };
  const hasSameSpread = known.spec.spreadSeconds === next.spreadSeconds;
  const old = hasSameSpread ? edit.schedule : closeSpread(edit.schedule, at.now);
  if (hasSame(TIMING, known.spec, next)) {
    return withWarnings({ ...edit, schedule: { ...old, ...changes } }, ofStart);
  }
  const closed = closeTiming(old, at);
  const ofMonths = calendarWarnings({
    ...at,
    before: known.spec,
    after: next,
    createdAt: known.createdAt,
    lastScheduleAt: closed.backlog?.at(-1)?.through ?? known.lastScheduleAt,
    effectiveFrom: closed.effectiveFrom as Instant,
  });
  const schedule = withoutStaleCheckpoint({ ...closed, ...changes }, known.spec, at.zones);
  return withWarnings({ ...edit, schedule }, [...ofStart, ...ofMonths]);
}

/**
 * The schedule, suspended: nothing is due until it is resumed, also if a later spec omits
 * `suspended`. Idempotent.
 */
export function suspendSchedule(state: ScheduleState, options: { now: When }): ScheduleEdit {
  checkState(state);
  const suspendedAt = checkInstant(options?.now, "now");
  if (!state.spec.suspended) return { schedule: { ...withSuspended(state, true), suspendedAt } };
  const { suspendedBy, ...schedule } = state;
  return { schedule: suspendedBy === undefined ? state : schedule };
}

/**
 * The schedule, resumed. What came due while it was suspended is not started, and `passedOver`
 * lists it; with `catchUp` it stays due instead. What was due or held before stays due. With
 * `spreadSeconds`, an occurrence comes due at its delayed start. A schedule that is not suspended
 * is returned unchanged.
 */
export function resumeSchedule(
  state: ScheduleState,
  options: {
    now: When;
    zones?: ZoneSource | null | undefined;
    catchUp?: boolean | null | undefined;
  },
): ScheduleEdit {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  if (!state.spec.suspended) return { schedule: state };
  const { suspendedAt: since = -Infinity, ...resumed } = withSuspended(state, false);
  if (options.catchUp) return { schedule: resumed };
  const edit = passOver(resumed, { since, now, zones: options.zones ?? undefined });
  return edit.passedOver === undefined ? edit : { ...edit, reason: "suspended" };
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
  // The whole backlog is later than `at`, so the present spec covers its time again.
  return { schedule: withBacklog(schedule, [], Math.min(effectiveFrom, at)) };
}

/**
 * The schedule after its state was restored from a backup. What came due up to `now` is not
 * started, because nobody knows how much of it ran since the backup, and `passedOver` lists it.
 */
export function restoreSchedule(
  state: ScheduleState,
  options: { now: When; zones?: ZoneSource | null | undefined },
): ScheduleEdit {
  checkState(state);
  const now = checkInstant(options?.now, "now");
  const edit = passOver(state, { since: -Infinity, now, zones: options.zones ?? undefined });
  return edit.passedOver === undefined ? edit : { ...edit, reason: "restored" };
}

function suspendBySpec(state: ScheduleState, options: { now: Instant }): ScheduleEdit {
  if (state.spec.suspended) return { schedule: state };
  return { schedule: { ...suspendSchedule(state, options).schedule, suspendedBy: "spec" } };
}

function withSuspended(
  { suspendedBy: _, ...state }: ScheduleState,
  suspended: boolean,
): ScheduleState {
  return { ...state, spec: { ...state.spec, suspended }, generation: state.generation + 1 };
}

const withWarnings = (edit: ScheduleEdit, warnings: readonly Diagnostic[]): ScheduleEdit =>
  warnings.length === 0 ? edit : { ...edit, warnings };

/** Whether two specs with their defaults filled in agree in these fields. */
const hasSame = (
  fields: readonly (keyof ScheduleSpec)[],
  a: ScheduleSpec,
  b: ScheduleSpec,
): boolean => fields.every((field) => String(a[field]) === String(b[field]));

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

/** Throws for a new cycle that would start on another date than its `startAt` shows. */
function refuseUnclearCycle(written: ScheduleSpec, zones: ZoneSource | undefined): void {
  const found = cycleStart(written, zones);
  if (found !== undefined) throw new ScheduleSpecError([found]);
}
