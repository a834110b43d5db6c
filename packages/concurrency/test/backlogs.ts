// A random expression is seldom due at a random time. This generates schedules whose occurrences
// are known by arithmetic, and puts the clock at or beside an edge of one of the rules.
import * as fc from "fast-check";
import type { ConcurrencyPolicy, Interval, ScheduleSpec, ScheduleState } from "../src/index.ts";
import { spreadOffsetMs } from "../src/internal.ts";
import { runNameOf } from "./reference-decision.ts";

const HOUR = 3_600_000;
const ORIGIN = Date.UTC(2026, 9, 13);

export interface Backlog {
  readonly state: ScheduleState;
  readonly now: number;
  readonly namesInUse: readonly string[];
  readonly decided: readonly (number | Interval)[];
  readonly isDecided: (at: number) => boolean;
  readonly baseAt: number;
  /** `now` without the schedule's spread: occurrences up to this instant have come due. */
  readonly through: number;
  readonly limit: number;
  /** All occurrences from the base to the schedule's end, by whether their date is excluded. */
  readonly included: readonly number[];
  readonly excluded: readonly number[];
}

export const dateOf = (at: number): string => new Date(at).toISOString().slice(0, 10);

const optional = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined, freq: 2 });
const rarely = <T>(usual: T, values: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: fc.constant(usual), weight: 2 }, { arbitrary: values, weight: 1 });

const rhythms = fc.constantFrom(
  { stepMs: 60_000, timing: { schedule: "* * * * *" } },
  { stepMs: 300_000, timing: { schedule: "*/5 * * * *" } },
  { stepMs: 8 * HOUR, timing: { schedule: "0 */8 * * *" } },
  { stepMs: 12 * HOUR, timing: { schedule: "", everySeconds: 43_200 } },
  { stepMs: 20_000, timing: { schedule: "", everySeconds: 20 } },
);

/** Positions count occurrences from `ORIGIN`, which is occurrence 0 and the base or beside it. */
const plans = fc.record({
  rhythm: rhythms,
  reached: fc.oneof(
    { arbitrary: fc.integer({ min: 1, max: 8 }), weight: 12 },
    { arbitrary: fc.constantFrom(-2, 0), weight: 2 },
    { arbitrary: fc.constantFrom(100, 101), weight: 1 },
  ),
  edge: fc.constantFrom("occurrence", "minute", "deadline"),
  besideMs: fc.constantFrom(0, -1, 1),
  remaining: fc.constantFrom(9, 9, 4, 1, 0),
  base: fc.constantFrom("createdAt", "lastScheduleAt", "effectiveFrom"),
  baseBesideMs: fc.constantFrom(0, 0, -1, 1),
  missed: fc.constantFrom(undefined, "All", "Latest", "None" as const),
  limit: optional(fc.constantFrom(1, 2, 3, 0, -1)),
  deadlineSteps: optional(fc.nat(3)),
  spreadSeconds: rarely(0, fc.constantFrom(50, 86_400)),
  suspended: fc.constantFrom(false, false, false, false, false, false, false, true),
  excludedDays: optional(fc.subarray([0, 1, 2, 3], { minLength: 1 })),
  taken: rarely([], fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { maxLength: 5 })),
  ranges: rarely([], fc.array(fc.tuple(fc.nat(9), fc.nat(3)), { minLength: 1, maxLength: 4 })),
  wasHeld: fc.boolean(),
  passedOverIsExact: optional(fc.boolean()),
});

export function backlogs(policy: ConcurrencyPolicy | undefined): fc.Arbitrary<Backlog> {
  return plans.map((plan) => {
    const { rhythm, reached, missed, limit, deadlineSteps, passedOverIsExact } = plan;
    const nth = (position: number) => ORIGIN + position * rhythm.stepMs;
    const last = Math.max(reached, 0) + plan.remaining;
    const deadlineMs = (deadlineSteps ?? 0) * rhythm.stepMs;
    const excludedDates = plan.excludedDays?.map((day) => dateOf(ORIGIN + day * 24 * HOUR));
    const spec: ScheduleSpec = {
      name: "report",
      ...rhythm.timing,
      endAt: new Date(nth(last)).toISOString(),
      spreadSeconds: plan.spreadSeconds,
      suspended: plan.suspended,
      ...(policy && { concurrencyPolicy: policy }),
      ...(missed && { missed }),
      ...(limit !== undefined && { missedScheduleLimit: limit }),
      ...(deadlineSteps !== undefined && { startingDeadlineSeconds: deadlineMs / 1000 }),
      // Only a slow rhythm has occurrences on several dates.
      ...(excludedDates && rhythm.stepMs > HOUR && { excludedDates }),
    };
    const baseAt = ORIGIN + plan.baseBesideMs;
    const state: ScheduleState = {
      v: 1,
      uid: "generated",
      generation: 1,
      spec,
      createdAt: nth(-9),
      [plan.base]: baseAt,
      ...(plan.wasHeld && { heldAt: nth(1) }),
      ...(passedOverIsExact !== undefined && {
        passedOver: {
          firstAt: nth(-3),
          lastAt: nth(-1),
          count: 3,
          countIsExact: passedOverIsExact,
        },
      }),
    };
    const edgeMs = { occurrence: 0, minute: 60_000, deadline: deadlineMs }[plan.edge];
    const through = nth(reached) + edgeMs + plan.besideMs;
    const all = Array.from({ length: last + 1 }, (_, position) => nth(position));
    const isExcluded = (at: number) => spec.excludedDates?.includes(dateOf(at)) ?? false;
    return {
      state,
      now: through + spreadOffsetMs(state),
      namesInUse: plan.taken.map((position) => runNameOf(state, nth(position))),
      decided: plan.ranges.map(([from, more]) =>
        more === 0
          ? nth(from)
          : { firstAt: nth(from), lastAt: nth(from + more), count: more + 1, countIsExact: true },
      ),
      isDecided: (at) =>
        plan.ranges.some(([from, more]) => nth(from) <= at && at <= nth(from + more)),
      baseAt,
      through,
      limit: limit !== undefined && limit > 0 ? limit : 100,
      included: all.filter((at) => !isExcluded(at)),
      excluded: all.filter(isExcluded),
    };
  });
}
