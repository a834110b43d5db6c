import { checkNumber, checkTime, type Instant } from "@mesh/input";
import type { FlowLimits } from "./limits.ts";
import { checkStarts } from "./starts.ts";

/** A start may be dated this far ahead, to cover the time until its handler is called. */
const LEAD_MS = 50;
const CLOCK_SKEW_MS = 1_000;

/** Starts that count against a rate limit until `expiresAt`. */
export interface CountedStarts {
  /** Empty for those counted for the handler as a whole. */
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
 * The starts that count under a changed rate limit: each for the new window from when it was made,
 * with one entry for each group and expiry. A limit for the whole handler counts those of all
 * groups. Starts that were counted without a group stay so, and are charged to none.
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
    const expiresAt = Math.ceil(newExpiry(start.expiresAt, change, now));
    if (expiresAt <= now) continue;
    const groupKey = change.to.perGroup ? start.groupKey : "";
    const key = `${expiresAt} ${groupKey}`;
    carried.set(key, { groupKey, count: start.count + (carried.get(key)?.count ?? 0), expiresAt });
  }
  return [...carried.values()];
}

function newExpiry(expiresAt: Instant, { from, to }: RateChange, now: Instant): Instant {
  const [fromMs, toMs] = [(from?.perSeconds ?? 0) * 1000, to.perSeconds * 1000];
  // A start that `from` cannot explain was counted under an unknown window, and is not postponed.
  const isExplained = from !== undefined && expiresAt <= now + 2 * fromMs + CLOCK_SKEW_MS;
  // Expiries are rounded up, so that a start can seem to lie in the future.
  return Math.min(isExplained ? expiresAt - fromMs + toMs : expiresAt, now + LEAD_MS + toMs);
}
