import type { FailurePolicy, JobPolicy } from "../model/spec.ts";

/** The settings of a queued Job that defaults can supply. */
interface Settings extends Omit<JobPolicy, "name"> {
  /** Whether a lost attempt that matches no rule counts against `backoffLimit`. */
  readonly countsLost?: boolean | undefined;
}

/**
 * The Job with the defaults in the fields that it leaves out, except where a default would overrule
 * another field of the Job. The Job need not be valid: `createJob` checks the result.
 */
export function mergeDefaults<T extends object>(job: T, defaults: Settings): T {
  const missing = Object.entries({ ...defaults, ...overlapsOf(job, defaults) }).filter(
    ([field, value]) => value !== undefined && Reflect.get(job, field) === undefined,
  );
  return Object.assign({}, job, Object.fromEntries(missing));
}

/**
 * Changes to the defaults that would overrule a different field of the Job, as a default
 * `ttlSecondsAfterFailed` would overrule the Job's `ttlSecondsAfterFinished`. A field that is
 * `undefined` in the result removes that default.
 */
function overlapsOf(job: Settings, defaults: Settings): Settings {
  const { ttlSecondsAfterFinished, attemptDeadlineSeconds: timeout, countsLost } = job;
  const { activeDeadlineSeconds = Infinity, failurePolicy } = defaults;
  const changed: { -readonly [Field in keyof Settings]: Settings[Field] } = {};
  if (ttlSecondsAfterFinished !== undefined) {
    changed.ttlSecondsAfterSucceeded = undefined;
    changed.ttlSecondsAfterFailed = undefined;
  }
  if (typeof timeout === "number" && timeout > activeDeadlineSeconds) {
    changed.activeDeadlineSeconds = undefined;
  }
  if (countsLost !== undefined && failurePolicy !== undefined) {
    changed.failurePolicy = withLostRule(failurePolicy, countsLost);
  }
  if (limitsLostAttempts(job.failurePolicy)) changed.countsLost = undefined;
  return changed;
}

/**
 * The failure policy with a first rule that counts or ignores lost attempts (`nodeLost`). The
 * existing rules still decide all other failures.
 */
function withLostRule({ rules, maxIgnored }: FailurePolicy, countsLost: boolean): FailurePolicy {
  const first = { action: countsLost ? "Count" : "Ignore", onReasons: ["nodeLost"] } as const;
  if (countsLost || maxIgnored !== 0) return { rules: [first, ...rules], maxIgnored };
  // `maxIgnored: 0` would disable the new `Ignore` rule too. So drop that limit, and keep its
  // effect by turning the existing `Ignore` rules into `Count`.
  const counting = rules.map((rule) =>
    rule.action === "Ignore" ? { ...rule, action: "Count" as const } : rule,
  );
  return { rules: [first, ...counting] };
}

/**
 * Whether the policy has `maxIgnored` but no `Ignore` rule. Its `maxIgnored` can then only mean how
 * many lost attempts are ignored.
 */
function limitsLostAttempts(policy: FailurePolicy | undefined): boolean {
  if (policy?.maxIgnored === undefined || !Array.isArray(policy.rules)) return false;
  return policy.rules.every((rule) => rule?.action !== "Ignore");
}
