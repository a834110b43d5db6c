import fc, { type Arbitrary } from "fast-check";
import type { JobTemplate } from "./model/manifest.ts";

// Arbitraries for the retry settings of a Job. Only `testing.ts` imports them.

export const seconds = () => fc.integer({ min: 1, max: 1_000_000 });

export const backoffs = (): Arbitrary<NonNullable<JobTemplate["backoff"]>> => {
  const jitter = fc.constantFrom(0, 0.25, 1);
  return fc.oneof(
    fc.constant({ kind: "None" as const }),
    fc.record(
      { kind: fc.constant("Constant" as const), delaySeconds: seconds(), jitter },
      { requiredKeys: ["kind", "delaySeconds"] },
    ),
    fc.record(
      {
        kind: fc.constant("Exponential" as const),
        delaySeconds: seconds(),
        factor: fc.constantFrom(1, 1.5, 2),
        maxSeconds: seconds(),
        jitter,
      },
      { requiredKeys: ["kind", "delaySeconds"] },
    ),
  );
};

export const failurePolicies = (): Arbitrary<NonNullable<JobTemplate["failurePolicy"]>> => {
  const action = fc.constantFrom("Fail" as const, "Ignore" as const, "Count" as const);
  const codes = fc.array(fc.integer({ min: 1, max: 255 }), { minLength: 1, maxLength: 3 });
  const onExitCodes = fc.oneof(
    codes.map((list) => ({ in: list })),
    codes.map((list) => ({ notIn: list })),
  );
  const onReasons = fc.subarray(["nodeLost", "outOfMemory", "neverStarted"] as const, {
    minLength: 1,
  });
  const rule = fc.oneof(
    fc.record({ action, onExitCodes }),
    fc.record({ action, onReasons }),
    fc.record({ action, onExitCodes, onReasons }),
  );
  return fc.record(
    { rules: fc.array(rule, { maxLength: 3 }), maxIgnored: fc.nat(10_000) },
    { requiredKeys: ["rules"] },
  );
};
