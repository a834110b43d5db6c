import {
  checkList,
  checkNumber,
  checkObject,
  checkWhen,
  type Instant,
  type Nullable,
  toEpochMs,
  type When,
} from "@mesh/input";
import { type GroupLimits, limitsOfGroup, type Rate, totalRateOf } from "./group-limits.ts";
import type { FlowLimits } from "./limits.ts";

/** How much of its limits a handler, or one of its groups, is using now. */
export interface FlowUsage<Time = Instant> {
  /** How many attempts are running: those that hold a lease. */
  readonly running: number;
  /** Starts that count against the rate limit, each until the end of its window. */
  readonly starts?: readonly { readonly count: number; readonly expiresAt: Time }[] | undefined;
  /** No Job may start before this instant. `Infinity` for a pause without an end. */
  readonly pausedUntil?: Time | undefined;
  /** A group's own limits. The limits of the whole handler apply too. */
  readonly ownLimits?: GroupLimits | undefined;
}

/** The arguments of `decideStarts`. */
export interface FlowFacts<Time = Instant> {
  readonly limits: FlowLimits;
  readonly handler: FlowUsage<Time>;
  /**
   * The usage of the Jobs' group. Omit it to check only the limits of the handler, and for Jobs
   * without a group unless the handler is `ordered`.
   */
  readonly group?: FlowUsage<Time> | undefined;
  /** How many of the handler's attempts run in this process, for the limit `perProcess`. */
  readonly runningInProcess?: number | undefined;
  readonly now: Time;
}

/** The facts as a caller passes them: with any times, and with `null` for what is absent. */
interface GivenFacts extends Nullable<Omit<FlowFacts<When>, "handler" | "group">> {
  readonly handler: GivenUsage;
  readonly group?: GivenUsage | null | undefined;
}

type GivenUsage = Nullable<FlowUsage<When>>;

/** How many Jobs may start. If none may, `reason` says why, and `until` when that ends. */
export interface StartDecision {
  /** How many Jobs may start now. `Infinity` if no limit applies. */
  readonly count: number;
  readonly reason?:
    | "paused"
    | "ordered"
    | "groupLimit"
    | "globalLimit"
    | "rateLimit"
    | "workersBusy";
  readonly until?: Instant;
}

/**
 * How many more Jobs the limits allow to start now. If several limits are exhausted, `reason` is
 * the first of `paused`, `ordered`, `groupLimit`, `globalLimit`, `rateLimit` and `workersBusy`.
 *
 * @example
 * const limits = { concurrency: { global: 3 } };
 * decideStarts({ limits, handler: { running: 1 }, now: 0 }).count; // 2
 */
export function decideStarts(facts: GivenFacts): StartDecision {
  checkFlowFacts(facts);
  const { limits, handler, group } = facts;
  const now = toEpochMs(facts.now);
  const { concurrency = {}, ordered } = limits;
  checkObject(concurrency, "limits.concurrency");
  const pausedUntil = Math.max(
    toEpochMs(handler.pausedUntil ?? now),
    toEpochMs(group?.pausedUntil ?? now),
  );
  if (pausedUntil === Infinity) return { count: 0, reason: "paused" };
  if (pausedUntil > now) return { count: 0, reason: "paused", until: pausedUntil };

  const ofGroup = limitsOfGroup(limits, group?.ownLimits ?? undefined);
  const inGroup = group ? (ofGroup.slots ?? Infinity) - group.running : Infinity;
  if (inGroup <= 0) return { count: 0, reason: ordered ? "ordered" : "groupLimit" };

  const inAll = (concurrency.global ?? Infinity) - handler.running;
  if (inAll <= 0) return { count: 0, reason: "globalLimit" };

  const rate = stricter(
    withinRate(totalRateOf(limits), handler, now),
    withinRate(group ? ofGroup.rate : undefined, group, now),
  );
  if (rate.count === 0) return rate;

  const inProcess = (concurrency.perProcess ?? Infinity) - (facts.runningInProcess ?? 0);
  if (inProcess <= 0) return { count: 0, reason: "workersBusy" };
  return { count: Math.min(inGroup, inAll, rate.count, inProcess) };
}

/** Throws a `TypeError` or `RangeError` for a fact that is missing or has a wrong type. */
export function checkFlowFacts(facts: GivenFacts): void {
  const { limits, handler, group, now } = checkObject(facts, "facts");
  const { rateLimit } = checkObject(limits, "limits");
  if (rateLimit) checkNumber(rateLimit.starts, "limits.rateLimit.starts");
  checkWhen(now, "now");
  checkUsage(handler, "handler");
  if (group) checkUsage(group, "group");
}

function checkUsage(usage: GivenUsage, argument: string): void {
  const { running, starts, pausedUntil } = checkObject(usage, argument);
  checkNumber(running, `${argument}.running`);
  checkWhen(pausedUntil ?? 0, `${argument}.pausedUntil`);
  checkStarts(starts ?? []);
  const { concurrency, rateLimit } = usage.ownLimits ?? {};
  if (concurrency) checkNumber(concurrency.perGroup, `${argument}.ownLimits.concurrency.perGroup`);
  if (rateLimit) checkNumber(rateLimit.starts, `${argument}.ownLimits.rateLimit.starts`);
}

export function checkStarts(starts: NonNullable<GivenUsage["starts"]>): void {
  for (const start of checkList(starts, "starts")) {
    checkWhen(start?.expiresAt, "starts[].expiresAt");
    checkNumber(start.count, "starts[].count");
  }
}

/**
 * How many more starts the rate limit allows, or until when it allows none. It counts from the
 * newest start, so that `until` is correct even if a lowered limit is already exceeded.
 */
function withinRate(
  rate: Rate | undefined,
  usage: GivenUsage | null | undefined,
  now: Instant,
): StartDecision {
  if (!rate) return { count: Infinity };
  // Each start is counted, because a token bucket would admit nearly twice the limit in one window.
  const starts = usage?.starts ?? [];
  let left = rate.starts;
  for (const start of starts.toSorted((a, b) => toEpochMs(b.expiresAt) - toEpochMs(a.expiresAt))) {
    const expiresAt = toEpochMs(start.expiresAt);
    if (expiresAt <= now) break;
    left -= start.count;
    if (left <= 0) return { count: 0, reason: "rateLimit", until: expiresAt };
  }
  return { count: left };
}

/** The decision that allows fewer starts or, if both allow none, the one that lasts longer. */
function stricter(a: StartDecision, b: StartDecision): StartDecision {
  if (a.count !== b.count) return a.count < b.count ? a : b;
  return (a.until ?? 0) > (b.until ?? 0) ? a : b;
}
