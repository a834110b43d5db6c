import type { JobTemplate } from "@mesh/declaration";
import type { FieldReader } from "./field-reader.ts";
import { containerOf } from "./from-container.ts";
import type { FindConfigMap } from "./from-environment.ts";
import { UNREACHABLE } from "./pod.ts";
import type { Reporter } from "./reporter.ts";

type FailurePolicy = NonNullable<JobTemplate["failurePolicy"]>;
type FailureRule = FailurePolicy["rules"][number];
type Placement = NonNullable<JobTemplate["placement"]>;

/** Kubernetes tries failed pods again six times, unless the Job says another number. */
const RETRIES = 6;
/** How long Kubernetes waits before it does. */
const BACKOFF = { kind: "Exponential", delaySeconds: 10, factor: 2, maxSeconds: 360 } as const;

/** The template of a Job for the `spec` of a `batch/v1` Job. */
export function templateOf(
  reporter: Reporter,
  spec: FieldReader,
  find: FindConfigMap,
): JobTemplate {
  for (const field of ["completions", "parallelism"]) {
    const count = spec.number(field) ?? 1;
    if (count === 1) continue;
    reporter.fail("kubernetes.no-equal", [...spec.path, field], {
      message: `the Job needs ${count} pods, and a Job is one container here`,
      found: String(count),
      help: "let one container do all of the work, or write several Jobs",
    });
  }
  spec.skip("selector", "manualSelector", "podReplacementPolicy");
  spec.skipIf("completionMode", "NonIndexed");
  if (spec.flag("suspend")) {
    reporter.fail("kubernetes.no-equal", [...spec.path, "suspend"], {
      message: "the Job is suspended, and a Job starts as soon as it is created here",
      help: "remove suspend when it is ready to run",
    });
  }
  const backoffLimit = spec.number("backoffLimit") ?? RETRIES;
  const template = spec.map("template");
  // Annotations of a pod are reported: they can inject sidecars and secrets.
  template.map("metadata").skip("name", "namespace", "labels", "creationTimestamp");
  const pod = template.map("spec");
  pod.skip("restartPolicy");
  pod.skipIf("automountServiceAccountToken", false);
  pod.skipIf("enableServiceLinks", false);
  pod.skipIf("dnsPolicy", "ClusterFirst");
  pod.skipIf("schedulerName", "default-scheduler");
  pod.skipIf("terminationGracePeriodSeconds", 30);
  pod.skipIf("serviceAccountName", "default");
  pod.skipIf("serviceAccount", "default");
  const container = containerOf(reporter, pod, find);
  const placement = placementOf(reporter, pod);
  const failurePolicy = failurePolicyOf(reporter, spec.map("podFailurePolicy"));
  return withoutAbsent({
    ...container,
    placement: placement.length === 0 ? undefined : placement,
    backoffLimit: backoffLimit === 0 ? undefined : backoffLimit,
    backoff: backoffLimit === 0 ? undefined : BACKOFF,
    activeDeadlineSeconds: spec.number("activeDeadlineSeconds"),
    attemptDeadlineSeconds: pod.number("activeDeadlineSeconds"),
    disconnectToleranceSeconds: toleranceOf(reporter, pod),
    ttlSecondsAfterFinished: spec.number("ttlSecondsAfterFinished"),
    failurePolicy: failurePolicy.rules.length === 0 ? undefined : failurePolicy,
  });
}

const MAX_TOLERANCE_SECONDS = 86_400;

/** How long the pod tolerates an unreachable node. Other tolerations are reported. */
function toleranceOf(reporter: Reporter, pod: FieldReader): number | undefined {
  let tolerance: number | undefined;
  for (const toleration of pod.maps("tolerations")) {
    const key = toleration.text("key") ?? "any taint";
    const seconds = toleration.number("tolerationSeconds") ?? 0;
    toleration.skip("operator", "effect", "value");
    if (key === UNREACHABLE && seconds >= 1 && seconds <= MAX_TOLERANCE_SECONDS) {
      tolerance = seconds;
      continue;
    }
    reporter.warn("kubernetes.no-equal", toleration.path, {
      message: `tolerations: ${key} is left out, since nodes have no taints here`,
      help: "choose nodes with placement; for unreachable ones, set disconnectToleranceSeconds",
    });
  }
  return tolerance;
}

/** The value without fields that are `undefined`, since they are left out of a manifest. */
export function withoutAbsent<T extends object>(value: T): T {
  const present = Object.entries(value).filter(([, one]) => one !== undefined);
  return Object.fromEntries(present) as T;
}

/** The labels that a node must have: `nodeSelector`, and what a node affinity requires. */
function placementOf(reporter: Reporter, pod: FieldReader): Placement {
  const selected = pod
    .map("nodeSelector")
    .entries()
    .map(([key, value]) => ({ key, operator: "equals", value }) as const);
  const affinity = pod.map("affinity").map("nodeAffinity");
  const required = affinity.map("requiredDuringSchedulingIgnoredDuringExecution");
  const terms = required.maps("nodeSelectorTerms");
  if (terms.length > 1) {
    reporter.fail("kubernetes.no-equal", required.path, {
      message: "a node may satisfy any of several terms there; here it must have all labels",
      help: "give the nodes a label in common, and require that",
    });
  }
  const expressions = terms.flatMap((term) => term.maps("matchExpressions"));
  const matched = expressions.flatMap((expression): Placement => {
    const operator = expression.text("operator");
    const key = expression.text("key") ?? "";
    const values = expression.strings("values") ?? [];
    if (operator === "NotIn") {
      return values.map((value) => ({ key, operator: "not_equals", value }));
    }
    const [value] = values;
    if (operator === "In" && value !== undefined && values.length === 1) {
      return [{ key, operator: "equals", value }];
    }
    reporter.fail("kubernetes.no-equal", expression.path, {
      message: `placement has no condition such as ${operator} with ${values.length} values`,
      help: "use a label that has one value on all of these nodes",
    });
    return [];
  });
  if (selected.length + matched.length > 0) {
    reporter.warn("kubernetes.placement", pod.path, {
      message: "the labels must be set in each node's host file",
      help: "add them as labels in host.yaml, or remove placement",
    });
  }
  return [...selected, ...matched];
}

const ACTIONS = { FailJob: "Fail", Ignore: "Ignore", Count: "Count" } as const;

function failurePolicyOf(reporter: Reporter, policy: FieldReader): FailurePolicy {
  const rules = policy.maps("rules").flatMap((rule): readonly FailureRule[] => {
    const action = ACTIONS[rule.text("action") as keyof typeof ACTIONS];
    const onExitCodes = rule.map("onExitCodes");
    onExitCodes.skip("containerName");
    const operator = onExitCodes.text("operator");
    const values = [...(onExitCodes.numbers("values") ?? [])];
    const conditions = rule.maps("onPodConditions").map((one) => {
      one.skipIf("status", true);
      return one.text("type");
    });
    if (action !== undefined && /^(Not)?In$/.test(operator ?? "") && conditions.length === 0) {
      return [{ action, onExitCodes: operator === "In" ? { in: values } : { notIn: values } }];
    }
    if (action !== undefined && conditions.join() === "DisruptionTarget") {
      return [{ action, onReasons: ["nodeLost"] }];
    }
    reporter.fail("kubernetes.failure-policy", rule.path, {
      message: "Mesh has no such rule for failures",
      help: "use exit codes, or DisruptionTarget alone",
    });
    return [];
  });
  return { rules };
}
