import { type Diagnostic, problem } from "@mesh/input";
import { checkLimitChanges, type FlowLimits, type LimitChanges } from "./limits.ts";

/** At most `starts` attempts start in any window of `perSeconds`. */
export type Rate = Omit<NonNullable<FlowLimits["rateLimit"]>, "perGroup">;

/** The limits of one group. Each takes the place of its queue's limit per group of that kind. */
export interface GroupLimits {
  readonly concurrency?: { readonly perGroup: number } | undefined;
  readonly rateLimit?: { readonly starts: number; readonly perSeconds: number } | undefined;
}

/**
 * Changes to a group's own limits. `null` removes one, so that the queue's applies again, and
 * `undefined` keeps it. The limits of the whole queue are not allowed.
 */
export interface GroupLimitChanges {
  readonly concurrency?:
    | {
        readonly perGroup?: number | null | undefined;
        readonly global?: undefined;
        readonly perProcess?: undefined;
      }
    | null
    | undefined;
  readonly rateLimit?:
    | { readonly starts: number; readonly perSeconds: number; readonly perGroup?: true | undefined }
    | null
    | undefined;
  readonly ordered?: undefined;
}

/**
 * The limits in force for a group: its `own`, or else those that its queue has per group. In an
 * ordered queue, one Job runs at a time in any case.
 */
export function limitsOfGroup(
  { concurrency, rateLimit, ordered }: FlowLimits,
  own: GroupLimits | undefined,
): { readonly slots: number | undefined; readonly rate: Rate | undefined } {
  return {
    slots: ordered ? 1 : (own?.concurrency?.perGroup ?? concurrency?.perGroup),
    rate: own?.rateLimit ?? (rateLimit?.perGroup ? rateLimit : undefined),
  };
}

/** The rate limit that counts the starts of the whole queue, if it has one. */
export const totalRateOf = ({ rateLimit }: FlowLimits): Rate | undefined =>
  rateLimit?.perGroup ? undefined : rateLimit;

/** A group's own limits after the changes, or undefined if none is left. `null` removes all. */
export function changeGroupLimits(
  own: GroupLimits | undefined,
  changes: GroupLimitChanges | null,
): GroupLimits | undefined {
  if (changes === null) return undefined;
  const named = changes.concurrency === null ? null : changes.concurrency?.perGroup;
  const perGroup = named === undefined ? own?.concurrency?.perGroup : named;
  const rate = changes.rateLimit === undefined ? own?.rateLimit : changes.rateLimit;
  if (!perGroup && !rate) return undefined;
  return {
    ...(perGroup && { concurrency: { perGroup } }),
    ...(rate && { rateLimit: { starts: rate.starts, perSeconds: rate.perSeconds } }),
  };
}

/** Validates untyped data as `GroupLimitChanges`, and returns the errors: none if it is valid. */
export function checkGroupLimitChanges(value: unknown): readonly Diagnostic[] {
  const { concurrency, rateLimit, ordered }: LimitChanges = Object(value);
  const isOfQueue = {
    "/concurrency/global": concurrency?.global !== undefined,
    "/concurrency/perProcess": concurrency?.perProcess !== undefined,
    "/rateLimit/perGroup": rateLimit?.perGroup === false,
    "/ordered": ordered !== undefined,
  };
  const help = "set it without group; a group has only concurrency.perGroup and rateLimit";
  const problems = Object.entries(isOfQueue)
    .filter(([, isGiven]) => isGiven)
    .map(([pointer]) => problem("limit.range", pointer, "applies to the whole queue", { help }));
  return problems.length > 0 ? problems : checkLimitChanges(value);
}
