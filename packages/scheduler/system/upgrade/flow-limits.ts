import type { LimitsByWork } from "../../chaos/flow-laws.ts";

/** The handlers of `flow-service.ts`, which its test checks. Both releases declare the same. */
export const LIMITS = {
  limited: { concurrency: { global: 4, perGroup: 2 } },
  ordered: { ordered: true },
  metered: { rateLimit: { starts: 10, perSeconds: 1 }, concurrency: { global: 2 } },
  ranked: { concurrency: { perGroup: 1 } },
  debounced: {},
} as const satisfies LimitsByWork;
