import { timetable, type ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { Interval } from "./interval.ts";
import { limitOf } from "./spec.ts";
import { baseOf, type Period, type ScheduleState } from "./state.ts";

/** Milliseconds in a minute. */
export const MINUTE = 60_000;

/** The methods of a `Timetable`, for instants only. */
export interface Times {
  first(after: Instant, through?: Instant): Instant | undefined;
  last(after: Instant, through: Instant): Instant | undefined;
  between(after: Instant, through: Instant, limit: number): readonly Instant[];
  excluded(after: Instant, through: Instant): readonly Times[];
}

/** The occurrences of a schedule, without those that were decided before. */
export interface Window {
  readonly times: Times;
  /** The maximum number of occurrences in one decision. */
  readonly limit: number;
  /** What was decided before: ranges in order that do not overlap, with both ends included. */
  readonly decided: readonly (readonly [Instant, Instant])[];
}

export function openWindow(
  state: ScheduleState,
  zones: ZoneSource | undefined,
  decided: readonly (Instant | Interval)[] = [],
): Window {
  return {
    times: timesOf(state, zones),
    limit: limitOf(state.spec),
    decided: decided.length === 0 ? [] : mergeDecided(decided),
  };
}

/** The periods with a schedule's undecided occurrences: its backlog, and then its own spec. */
export function periodsOf(state: ScheduleState): readonly Period[] {
  const { backlog = [], effectiveFrom = -Infinity, spec } = state;
  const baseAt = baseOf(state);
  const periods = [...backlog, { after: effectiveFrom, through: Infinity, spec }];
  return periods.map((period) => ({ ...period, after: Math.max(period.after, baseAt) }));
}

/** The occurrences of a schedule after its base, also those that came due before an edit. */
export function timesOf(state: ScheduleState, zones: ZoneSource | undefined): Times {
  if (state.backlog === undefined) return timetable(state.spec, { zones });
  const parts = periodsOf(state).map((part) => ({
    ...part,
    times: timetable(part.spec, { zones }),
  }));
  const inParts = <T>(
    after: Instant,
    through: Instant,
    find: (times: Times, after: Instant, through: Instant) => T | readonly T[],
  ): readonly T[] =>
    parts.flatMap((part) => {
      const [from, until] = [Math.max(after, part.after), Math.min(through, part.through)];
      return from < until ? find(part.times, from, until) : [];
    });
  return {
    first: (after, through = Infinity) =>
      inParts(
        after,
        through,
        (times, from, until) => times.first(from, until === Infinity ? undefined : until) ?? [],
      )[0],
    last: (after, through) =>
      inParts(after, through, (times, from, until) => times.last(from, until) ?? []).at(-1),
    between: (after, through, limit) =>
      inParts(after, through, (times, from, until) => times.between(from, until, limit)).slice(
        0,
        limit,
      ),
    excluded: (after, through) =>
      inParts(after, through, (times, from, until) => times.excluded(from, until)),
  };
}

/**
 * The oldest occurrences after `after`, up to and including `through`. It returns at most `limit` +
 * 1, so that the caller can tell whether the limit cut the list short.
 */
export function earliest(window: Window, after: Instant, through: Instant): readonly Instant[] {
  const { times, limit, decided } = window;
  if (decided.length === 0) return times.between(after, through, limit + 1);
  const found: Instant[] = [];
  let from = after;
  for (const [first, final] of [...decided, [through + 1, through + 1] as const]) {
    const until = Math.min(first - 1, through);
    found.push(...times.between(from, until, limit + 1 - found.length));
    from = Math.max(from, final);
  }
  return found;
}

/** The newest occurrence after `after`, up to and including `through`. */
export function newest(window: Window, after: Instant, through: Instant): Instant | undefined {
  const { times, decided } = window;
  let before = through + 1;
  let last = decided.length - 1;
  while (before > after + 1) {
    const at = times.last(after, before - 1);
    if (at === undefined) return undefined;
    // Each result is earlier than the one before, so later ranges are not needed again.
    while (last >= 0 && (decided[last] as readonly [Instant, Instant])[0] > at) last--;
    const range = decided[last];
    if (range === undefined || range[1] < at) return at;
    before = range[0];
  }
  return undefined;
}

/** The first occurrence after an instant, up to the year 9999. */
export function following(window: Window, after: Instant): Instant | undefined {
  const { times, decided } = window;
  let at = times.first(after);
  for (const [first, final] of decided) {
    if (at !== undefined && first <= at && at <= final) at = times.first(final);
  }
  return at;
}

/** The occurrences after `after`, up to and including `through`, as one interval. */
export function intervalOf(window: Window, after: Instant, through: Instant): Interval | undefined {
  if (after >= through) return undefined;
  const { limit } = window;
  const found = earliest(window, after, through);
  const firstAt = found[0];
  if (firstAt === undefined) return undefined;
  const countIsExact = found.length <= limit;
  const lastAt = countIsExact ? found[found.length - 1] : newest(window, after, through);
  return {
    firstAt,
    lastAt: lastAt as Instant,
    count: countIsExact ? found.length : limit,
    countIsExact,
  };
}

/**
 * The occurrences on excluded dates after `after`, up to and including `through`, as one interval
 * for each date.
 */
export function excludedIn(window: Window, after: Instant, through: Instant): readonly Interval[] {
  return window.times
    .excluded(after, through)
    .flatMap((times) => intervalOf({ ...window, times }, after, through) ?? []);
}

function mergeDecided(
  decided: readonly (Instant | Interval)[],
): readonly (readonly [Instant, Instant])[] {
  const ranges = decided
    .map((entry): [Instant, Instant] =>
      typeof entry === "number" ? [entry, entry] : [entry.firstAt, entry.lastAt],
    )
    .sort((a, b) => a[0] - b[0]);
  const merged: [Instant, Instant][] = [];
  for (const range of ranges) {
    const previous = merged.at(-1);
    if (previous !== undefined && range[0] <= previous[1]) {
      previous[1] = Math.max(previous[1], range[1]);
    } else merged.push(range);
  }
  return merged;
}
