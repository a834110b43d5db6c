import type { FlowLimits, LimitChanges } from "./limits.ts";

/**
 * The limits that an operator has set over the declared ones. A null field removes that limit, and
 * an absent one leaves it to the declaration. The fields are flat, so patches combine by spreading.
 */
export interface LimitPatch {
  readonly global?: number | null;
  readonly perProcess?: number | null;
  readonly perGroup?: number | null;
  readonly rate?: { readonly starts: number; readonly perSeconds: number } | null;
  readonly isRatePerGroup?: boolean | null;
  readonly ordered?: boolean | null;
}

const REMOVES_ALL: Required<LimitPatch> = {
  global: null,
  perProcess: null,
  perGroup: null,
  rate: null,
  isRatePerGroup: null,
  ordered: null,
};

/** The patch that has exactly the fields which `changes` names. */
export function patchOf({ concurrency, rateLimit, ordered }: LimitChanges): LimitPatch {
  const { global, perProcess, perGroup } = concurrency === null ? REMOVES_ALL : (concurrency ?? {});
  const rate = rateLimit && { starts: rateLimit.starts, perSeconds: rateLimit.perSeconds };
  const isRatePerGroup = rateLimit === null ? null : rateLimit?.perGroup;
  const fields = { global, perProcess, perGroup, rate, isRatePerGroup, ordered };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

/** The patch that yields `limits`, whatever is declared. */
export const replacingPatch = (limits: FlowLimits): LimitPatch => ({
  ...REMOVES_ALL,
  ...patchOf(limits),
});

/**
 * The limits in force under a patch. The result may have a `global` below `perProcess` or
 * `perGroup`, or `perGroup` beside `ordered`; the stricter limit then decides.
 *
 * @example
 * applyPatch({ concurrency: { global: 5 }, ordered: true }, { global: null }); // { ordered: true }
 */
export function applyPatch(declared: FlowLimits, patch: LimitPatch): FlowLimits {
  const { rate, isRatePerGroup, ordered, ...counts } = { ...patchOf(declared), ...patch };
  const concurrency = Object.entries(counts).filter(([, count]) => count !== null);
  return {
    ...(concurrency.length > 0 && { concurrency: Object.fromEntries(concurrency) }),
    ...(rate && { rateLimit: { ...rate, ...(isRatePerGroup && { perGroup: true }) } }),
    ...(ordered && { ordered }),
  };
}
