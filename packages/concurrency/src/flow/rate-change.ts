import { checkNumber, checkTime, type Instant, toEpochMs } from "@mesh/input";
import { type GroupLimits, limitsOfGroup } from "./group-limits.ts";
import type { FlowLimits } from "./limits.ts";
import { checkStarts } from "./starts.ts";

/** How far in the future a start may be recorded, to cover the time until its handler is called. */
const LEAD_MS = 50;
const CLOCK_SKEW_MS = 1_000;

/** Starts that count against a rate limit until `expiresAt`. */
export interface CountedStarts {
  /** The group of the started Jobs. Empty if the starts count for the handler as a whole. */
  readonly groupKey: string;
  readonly count: number;
  readonly expiresAt: Instant;
}

/** A handler's rate limit before and after a change; `from` is undefined if it had none. */
export interface RateChange {
  readonly from: FlowLimits["rateLimit"];
  readonly to: NonNullable<FlowLimits["rateLimit"]>;
}

/**
 * Converts the recorded starts of a handler when its rate limit changes, so that they count against
 * the new limit. Each start then expires one new window (`to.perSeconds`) after it was made. The
 * result has one entry for each group and expiry, and omits expired starts.
 *
 * A limit for the whole handler counts the starts of all groups. A start that was recorded without
 * a group counts against no group's limit.
 *
 * @example
 * const change = { from: { starts: 9, perSeconds: 20 }, to: { starts: 9, perSeconds: 5 } };
 * carryStarts([{ groupKey: "", count: 1, expiresAt: 20_000 }], change, 0)[0].expiresAt; // 5000
 */
export function carryStarts(
  starts: readonly CountedStarts[],
  change: RateChange,
  now: Instant,
): readonly CountedStarts[] {
  checkStarts(starts);
  checkNumber(change?.to?.perSeconds, "change.to.perSeconds");
  if (change.from) checkNumber(change.from.perSeconds, "change.from.perSeconds");
  checkTime(now, "now");
  const carried = new Map<string, CountedStarts>();
  for (const start of starts) {
    const expiresAt = Math.ceil(newExpiry(toEpochMs(start.expiresAt), change, now));
    if (expiresAt <= now) continue;
    const groupKey = change.to.perGroup ? start.groupKey : "";
    const key = `${expiresAt} ${groupKey}`;
    carried.set(key, { groupKey, count: start.count + (carried.get(key)?.count ?? 0), expiresAt });
  }
  return [...carried.values()];
}

/**
 * Like `carryStarts`, for a queue in which some groups have their `own` limits, by group key. A
 * group with its own rate limit keeps its starts, and they count against a new total limit too.
 */
export function carryQueueStarts(
  starts: readonly CountedStarts[],
  change: RateChange,
  own: ReadonlyMap<string, GroupLimits>,
  now: Instant,
): readonly CountedStarts[] {
  const { from, to } = change;
  const rateOf = ({ groupKey }: CountedStarts) => own.get(groupKey)?.rateLimit;
  const kept = starts.filter(rateOf);
  const carried = carryStarts(
    starts.filter((start) => !rateOf(start)),
    change,
    now,
  );
  // An earlier total limit has counted the starts of every group already.
  if (to.perGroup || (from && !from.perGroup)) return [...kept, ...carried];
  const added = kept.flatMap((start) => carryStarts([start], { from: rateOf(start), to }, now));
  // Carrying them to the same limit merges the entries that expire together.
  return [...kept, ...carryStarts([...carried, ...added], { from: to, to }, now)];
}

/**
 * How a group's rate limit changes with its own limits, for `carryStarts`. Undefined if its starts
 * stay as they are: the window is the same, or the group has no rate limit any more.
 */
export function groupRateChange(
  limits: FlowLimits,
  own: Readonly<Record<"before" | "after", GroupLimits | undefined>>,
): RateChange | undefined {
  const from = limitsOfGroup(limits, own.before).rate;
  const to = limitsOfGroup(limits, own.after).rate;
  if (to === undefined || to.perSeconds === from?.perSeconds) return undefined;
  return { from, to: { ...to, perGroup: true } };
}

function newExpiry(expiresAt: Instant, { from, to }: RateChange, now: Instant): Instant {
  const [fromMs, toMs] = [(from?.perSeconds ?? 0) * 1000, to.perSeconds * 1000];
  // A start's time is its expiry minus the old window. If there was no old limit, or the expiry is
  // too far ahead for its window, the start was recorded under some other limit. Its time is then
  // unknown, so its expiry is not extended.
  const isExplained = from !== undefined && expiresAt <= now + 2 * fromMs + CLOCK_SKEW_MS;
  // Stored expiries are rounded up, so the computed time of a start can lie in the future. Cap the
  // result at one new window from now.
  return Math.min(isExplained ? expiresAt - fromMs + toMs : expiresAt, now + LEAD_MS + toMs);
}
