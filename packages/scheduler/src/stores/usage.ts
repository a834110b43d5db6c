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
  /**
   * Reads each group's running Jobs, counted starts and pause. `NO_GROUP` gets undefined, or in an
   * ordered queue only its running Jobs.
   */
  groups(keys: readonly string[]): Promise<readonly (FlowUsage | undefined)[]>;
}

/** The reads that cover all handlers of the queue. */
export const readsOf = (
  tx: FlowTransaction,
  { isShared }: Pick<QueueEntry, "isShared">,
): QueueReads => (isShared ? tx.ofSharedQueue() : tx);

/**
 * Reads a queue's limits and their usage at the time `at`, as the input of `decideStarts`. Both a
 * claim and `whyJob` use it. Leases are counted only if a limit needs them.
 */
export async function readUsage(
  tx: Pick<FlowTransaction, "countLeases" | "pauses" | "starts">,
  work: string,
  state: HandlerState,
  at: Instant,
): Promise<Usage> {
  const limits = JSON.parse(state.limits ?? "{}") as FlowLimits;
  const { rateLimit } = limits;
  // Starts that expire after `through` are ignored: they were counted under a longer rate window,
  // or by a clock that was ahead.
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
      const ordersUngrouped = limits.ordered && keys.includes(NO_GROUP);
      const leases = ordersUngrouped ? (all ?? (await tx.countLeases(work))) : undefined;
      const ungrouped = leases && { running: leases.get(NO_GROUP) ?? 0 };
      return usages.map((usage, i) => (keys[i] === NO_GROUP ? ungrouped : usage));
    },
  };
}
