import type { FlowLimits, FlowUsage } from "@mesh/concurrency";
import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import { groupBy, sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { FlowTransaction, HandlerState, QueueReads } from "./flow.ts";
import type { QueueEntry } from "./queue-directory.ts";

const CLOCK_SKEW_MS = 1_000;

export interface Usage {
  readonly limits: FlowLimits;
  readonly handler: FlowUsage;
  /** Reads the usage of groups; undefined for `NO_GROUP`. */
  groups(keys: readonly string[]): Promise<readonly (FlowUsage | undefined)[]>;
}

/** The reads that cover all handlers of the queue. */
export const readsOf = (
  tx: FlowTransaction,
  { isShared }: Pick<QueueEntry, "isShared">,
): QueueReads => (isShared && tx.ofSharedQueue?.()) || tx;

/**
 * The facts for `decideStarts` at the instant `at`, which a claim and `whyJob` share.
 * Leases are counted only where a limit needs them.
 */
export async function readUsage(
  tx: Pick<FlowTransaction, "countLeases" | "pauses" | "starts">,
  work: string,
  state: HandlerState,
  at: Instant,
): Promise<Usage> {
  const limits = JSON.parse(state.limits ?? "{}") as FlowLimits;
  const { rateLimit } = limits;
  // Starts that expire later were counted under a longer window, or by a clock that was ahead.
  const through = Math.ceil(at + 2 * (rateLimit?.perSeconds ?? 0) * 1000 + CLOCK_SKEW_MS);
  const all = limits.concurrency?.global === undefined ? undefined : await tx.countLeases(work);
  const isLimitedPerGroup = limits.ordered === true || limits.concurrency?.perGroup !== undefined;
  const read = async (
    keys: readonly string[],
    isMetered: boolean,
  ): Promise<readonly FlowUsage[]> => {
    const groups = isLimitedPerGroup ? keys.filter((key) => key !== NO_GROUP) : [];
    const leases = all ?? (groups.length > 0 ? await tx.countLeases(work, groups) : undefined);
    const pauses = state.hasPauses ? await tx.pauses(work, keys) : undefined;
    const starts = groupBy(
      isMetered ? await tx.starts(work, keys, { after: at, through }) : [],
      ({ groupKey }) => groupKey,
    );
    return keys.map((key) => {
      const until = pauses?.get(key)?.until;
      const pausedUntil = until === FOREVER ? Infinity : until;
      return { running: leases?.get(key) ?? 0, starts: starts.get(key), pausedUntil };
    });
  };
  const [whole] = await read([NO_GROUP], rateLimit !== undefined && !rateLimit.perGroup);
  return {
    limits,
    handler: { ...whole, running: sumOf([...(all ?? [])], ([, count]) => count) },
    async groups(keys) {
      const usages = await read(keys, rateLimit?.perGroup === true);
      return usages.map((usage, i) => (keys[i] === NO_GROUP ? undefined : usage));
    },
  };
}
