import type { FlowLimits, RateChange } from "@mesh/concurrency";
import type { HandlerRecord } from "./flow.ts";

/**
 * The handlers whose counted starts must be converted when `after` replaces their records. Those of
 * a removed limit are left to expire, and count again if it returns before that.
 */
export function rateChanges({
  before,
  after,
}: {
  readonly before: readonly HandlerRecord[];
  readonly after: readonly HandlerRecord[];
}): readonly (RateChange & { readonly work: string })[] {
  const stored = new Map(before.map(({ work, limits }) => [work, limits]));
  return after.flatMap(({ work, limits }) => {
    const [from, to] = [rateLimitOf(stored.get(work)), rateLimitOf(limits)];
    if (to === undefined) return [];
    const isSame = from?.perSeconds === to.perSeconds && !from.perGroup === !to.perGroup;
    return isSame ? [] : { work, from, to };
  });
}

const rateLimitOf = (limits = "{}"): FlowLimits["rateLimit"] =>
  (JSON.parse(limits) as FlowLimits).rateLimit;
