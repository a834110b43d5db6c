import type { ZoneSource } from "@mesh/cron";
import type { Instant } from "@mesh/input";
import type { Interval } from "../model/interval.ts";
import { baseOf, type ScheduleState, spreadOffsetMs } from "../model/state.ts";
import { timesOf } from "../model/window.ts";

/**
 * The occurrences that are due and have not started: the `blocked` ones, whose runs wait for their
 * turn, and then the undecided ones. Counting stops at `limit`. What comes due during a suspension
 * is left out, because a resume skips it.
 */
export function heldOccurrences(
  state: ScheduleState,
  facts: {
    readonly now: Instant;
    readonly blocked: readonly Instant[];
    readonly limit: number;
    readonly zones?: ZoneSource | undefined;
  },
): Interval | undefined {
  const { now, blocked, limit, zones } = facts;
  const { spec, suspendedAt = -Infinity } = state;
  const baseAt = baseOf(state);
  const through = (spec.suspended ? suspendedAt : now) - spreadOffsetMs(state);
  const times = timesOf(state, zones);
  const newestAt = through > baseAt ? times.last(baseAt, through) : undefined;
  const runsAll = (spec.missed ?? "All") === "All" && spec.concurrencyPolicy !== "Supersede";
  const due =
    newestAt === undefined ? [] : runsAll ? times.between(baseAt, newestAt, limit + 1) : [newestAt];
  const all = [...blocked, ...due];
  if (all.length === 0) return undefined;
  return {
    firstAt: Math.min(...all),
    lastAt: Math.max(...all, newestAt ?? -Infinity),
    count: Math.min(all.length, limit),
    countIsExact: all.length <= limit,
  };
}
