import type { FlowLimits, FlowUsage, GroupLimits } from "@mesh/concurrency";
import { limitsOfGroup, type Rate, totalRateOf } from "@mesh/concurrency/internal";
import type { Instant } from "@mesh/input";
import { FOREVER } from "@mesh/views";
import { sumOf } from "../model/collections.ts";
import { NO_GROUP } from "../model/flow-keys.ts";
import type { FlowTransaction, HandlerState, QueueReads } from "./flow.ts";
import type { QueueEntry } from "./queue-directory.ts";

const CLOCK_SKEW_MS = 1_000;
const NO_OWN_LIMITS: ReadonlyMap<string, GroupLimits> = new Map();

export interface Usage {
  readonly limits: FlowLimits;
  readonly handler: FlowUsage;
  /**
   * Reads each group's running Jobs, counted starts, pause and own limits. `NO_GROUP` gets
   * undefined, or in an ordered queue only its running Jobs.
   */
  groups(keys: readonly string[]): Promise<readonly (FlowUsage | undefined)[]>;
  /** Reads the own limits of those groups that have some. */
  ownLimits(keys: readonly string[]): Promise<ReadonlyMap<string, GroupLimits>>;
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
  tx: Pick<FlowTransaction, "countLeases" | "pauses" | "groupLimits" | "starts">,
  work: string,
  state: HandlerState,
  at: Instant,
): Promise<Usage> {
  const limits = JSON.parse(state.limits ?? "{}") as FlowLimits;
  const all = limits.concurrency?.global === undefined ? undefined : await tx.countLeases(work);
  const ownLimits: Usage["ownLimits"] = async (keys) =>
    state.hasGroupLimits ? tx.groupLimits(work, keys) : NO_OWN_LIMITS;
  const read = async (
    keys: readonly string[],
    rates: readonly (Rate | undefined)[],
    own = NO_OWN_LIMITS,
  ): Promise<readonly FlowUsage[]> => {
    const groups = keys.filter(
      (key) => key !== NO_GROUP && limitsOfGroup(limits, own.get(key)).slots !== undefined,
    );
    const seconds = Math.max(0, ...rates.map((rate) => rate?.perSeconds ?? 0));
    // Starts that expire after `through` are ignored: they were counted under a longer rate window,
    // or by a clock that was ahead.
    const through = Math.ceil(at + 2 * seconds * 1000 + CLOCK_SKEW_MS);
    const leases = all ?? (groups.length > 0 ? await tx.countLeases(work, groups) : undefined);
    const pauses = state.hasPauses ? await tx.pauses(work, keys) : undefined;
    const starts = Map.groupBy(
      seconds > 0 ? await tx.starts(work, keys, { after: at, through }) : [],
      ({ groupKey }) => groupKey,
    );
    return keys.map((key) => {
      const until = pauses?.get(key)?.until;
      const pausedUntil = until === FOREVER ? Infinity : until;
      return {
        running: leases?.get(key) ?? 0,
        starts: starts.get(key),
        pausedUntil,
        ownLimits: own.get(key),
      };
    });
  };
  const [whole] = await read([NO_GROUP], [totalRateOf(limits)]);
  return {
    limits,
    handler: { ...whole, running: sumOf([...(all ?? [])], ([, count]) => count) },
    ownLimits,
    async groups(keys) {
      const own = await ownLimits(keys);
      const rates = keys.map((key) => limitsOfGroup(limits, own.get(key)).rate);
      const usages = await read(keys, rates, own);
      const ordersUngrouped = limits.ordered && keys.includes(NO_GROUP);
      const leases = ordersUngrouped ? (all ?? (await tx.countLeases(work))) : undefined;
      const ungrouped = leases && { running: leases.get(NO_GROUP) ?? 0 };
      return usages.map((usage, i) => (keys[i] === NO_GROUP ? ungrouped : usage));
    },
  };
}
