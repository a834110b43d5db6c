import type { JobTemplate } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import type { Reporter } from "./reporter.ts";

type FailurePolicy = NonNullable<JobTemplate["failurePolicy"]>;
type FailureRule = FailurePolicy["rules"][number];

/** Whether a rule retries a failure without counting it. */
export function ignoresFailures(policy: FailurePolicy | undefined): boolean {
  return policy?.maxIgnored !== 0 && !!policy?.rules.some(({ action }) => action === "Ignore");
}

/** The `podFailurePolicy` of a Job, if its template has rules. */
export function failurePolicy(
  reporter: Reporter,
  path: Path,
  template: JobTemplate,
): { podFailurePolicy?: object } {
  const { failurePolicy: policy } = template;
  if (policy === undefined || policy.rules.length === 0) return {};
  const ignores = ignoresFailures(policy);
  const rules = policy.rules.flatMap((rule, index) => {
    const action = rule.action === "Ignore" && !ignores ? "Count" : rule.action;
    return failureRule(reporter, [...path, "rules", index], { ...rule, action });
  });
  if (ignores) checkIgnored(reporter, path, template);
  if (policy.rules.length > 20) {
    reporter.fail("kubernetes.failure-policy", [...path, "rules"], {
      message: "Kubernetes allows at most 20 rules",
      found: String(policy.rules.length),
      help: "combine rules that have the same action",
    });
  }
  return rules.length === 0 ? {} : { podFailurePolicy: { rules } };
}

/** Kubernetes has no `maxIgnored`, so only a deadline ends a Job that always exits that way. */
function checkIgnored(reporter: Reporter, path: Path, template: JobTemplate): void {
  const { failurePolicy: policy, activeDeadlineSeconds } = template;
  const index = (policy?.rules ?? []).findIndex(
    ({ action, onExitCodes }) => action === "Ignore" && onExitCodes !== undefined,
  );
  if (index !== -1 && activeDeadlineSeconds === undefined) {
    reporter.refuse("kubernetes.failure-policy", [...path, "rules", index], {
      message: "Kubernetes ignores any number of such failures, so the Job could retry for ever",
      help: "set activeDeadlineSeconds to limit the time of the Job",
    });
    return;
  }
  reporter.warn("kubernetes.failure-policy", [...path, "maxIgnored"], {
    message: "Kubernetes ignores any number of such failures",
    help: "only activeDeadlineSeconds limits them",
  });
}

const MAX_EXIT_CODE = 0x7fff_ffff;
const MAX_EXIT_CODES = 255;

/** Checks that Kubernetes allows these exit codes: at most 255, as signed 32-bit numbers. */
function checkExitCodes(reporter: Reporter, path: Path, values: readonly number[]): void {
  const large = values.find((code) => code > MAX_EXIT_CODE);
  if (large === undefined && values.length <= MAX_EXIT_CODES) return;
  reporter.fail("kubernetes.failure-policy", path, {
    message: `Kubernetes allows at most ${MAX_EXIT_CODES} codes, each up to ${MAX_EXIT_CODE}`,
    found: large === undefined ? `${values.length} codes` : String(large),
    help: "use fewer codes, for example with notIn instead of in",
  });
}

const ACTIONS = { Fail: "FailJob", Ignore: "Ignore", Count: "Count" } as const;

function failureRule(reporter: Reporter, path: Path, rule: FailureRule): readonly object[] {
  const action = ACTIONS[rule.action];
  const { onExitCodes, onReasons } = rule;
  if (onReasons === undefined) {
    if (onExitCodes === undefined) return [];
    const list = "in" in onExitCodes ? onExitCodes.in : onExitCodes.notIn;
    const operator = "in" in onExitCodes ? "In" : "NotIn";
    const nonZero = [...new Set(list)].filter((code) => code !== 0 || operator === "NotIn");
    const values = nonZero.sort((a, b) => a - b);
    checkExitCodes(reporter, [...path, "onExitCodes"], values);
    return values.length === 0 ? [] : [{ action, onExitCodes: { operator, values } }];
  }
  if (onExitCodes !== undefined || onReasons.some((reason) => reason !== "nodeLost")) {
    reporter.refuse("kubernetes.failure-policy", path, {
      message: "Kubernetes has no rule for reasons with exit codes, outOfMemory or neverStarted",
      help: "in one rule, use only exit codes or only nodeLost",
    });
    return [];
  }
  reporter.warn("kubernetes.failure-policy", path, {
    message: "nodeLost becomes DisruptionTarget, which also includes evictions",
    help: "if evictions can be treated the same, there is nothing to do",
  });
  return [{ action, onPodConditions: [{ type: "DisruptionTarget", status: "True" }] }];
}
