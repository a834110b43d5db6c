import type { JobTemplate } from "@mesh/declaration";
import { KUBERNETES_BACKOFF, UNREACHABLE } from "@mesh/kubernetes";
import type { Draft, Work } from "../model/draft.ts";
import type { Placement } from "../model/entry.ts";
import type { Subject } from "./bundle.ts";
import { containerOf } from "./container.ts";
import { type FieldReader, leaveOutAt } from "./field-reader.ts";

type FailurePolicy = NonNullable<JobTemplate["failurePolicy"]>;
type FailureRule = FailurePolicy["rules"][number];

/** Kubernetes tries failed pods again six times, unless the Job says another number. */
const RETRIES = 6;

/** The work for the `spec` of a `batch/v1` Job. `canOverlap` says that two can run at once. */
export function workOf(spec: FieldReader, subject: Subject, canOverlap: boolean): Work {
  const { draft } = subject;
  for (const field of ["completions", "parallelism"]) {
    const count = spec.number(field) ?? 1;
    if (count === 1) continue;
    leaveOutAt(draft, [...spec.path, field], {
      message: `the Job needs ${count} pods, and a Job is one container here`,
      help: "let one container do all of the work, or write several Jobs",
    });
  }
  spec.skip("selector", "manualSelector", "podReplacementPolicy");
  spec.skipIf("completionMode", "NonIndexed");
  if (spec.flag("suspend")) {
    leaveOutAt(draft, [...spec.path, "suspend"], {
      message: "the Job is suspended, and a Job starts as soon as it is created here",
      help: "remove suspend when it is ready to run",
    });
  }
  const backoffLimit = spec.number("backoffLimit") ?? RETRIES;
  const template = spec.map("template");
  const isExported = readMetadata(template.map("metadata"), draft);
  const pod = template.map("spec");
  readPodSettings(pod, draft);
  const work = containerOf(pod, subject, { canOverlap, isExported });
  const placement = placementOf(draft, pod);
  const failurePolicy = failurePolicyOf(draft, spec.map("podFailurePolicy"));
  const fields = withoutAbsent({
    placement: placement.length === 0 ? undefined : placement,
    backoffLimit: backoffLimit === 0 ? undefined : backoffLimit,
    backoff: backoffLimit === 0 ? undefined : KUBERNETES_BACKOFF,
    activeDeadlineSeconds: spec.number("activeDeadlineSeconds"),
    attemptDeadlineSeconds: pod.number("activeDeadlineSeconds"),
    disconnectToleranceSeconds: toleranceOf(pod),
    ttlSecondsAfterFinished: spec.number("ttlSecondsAfterFinished"),
    failurePolicy: failurePolicy.rules.length === 0 ? undefined : failurePolicy,
  });
  return { ...work, template: { ...work.template, ...fields } };
}

/** Annotations with which a cluster adds containers, secrets, roles or networks to a pod. */
const INJECTS = /inject|vault|iam|role|identity|\/networks$|dapr/i;

/** Checks the annotations of a pod, and returns whether Mesh has exported it. */
function readMetadata(metadata: FieldReader, draft: Draft): boolean {
  metadata.skip("name", "namespace", "creationTimestamp");
  const annotations = metadata.map("annotations");
  for (const [key, value] of annotations.entries()) {
    if (INJECTS.test(key) && !/^(?:false|disabled)$/.test(value)) {
      const message = `the annotation ${key} lets the cluster add something to the pod`;
      leaveOutAt(draft, annotations.path, { message, accept: key });
    } else {
      draft.notes.push(`the annotation ${key} is ignored`);
    }
  }
  return new Map(metadata.map("labels").entries()).get("app.kubernetes.io/managed-by") === "mesh";
}

/** Fields of a pod that only guide the cluster's scheduler, or give it what has no use here. */
const IRRELEVANT = [
  "restartPolicy",
  "automountServiceAccountToken",
  "enableServiceLinks",
  "schedulerName",
  "os",
  "priority",
  "priorityClassName",
  "preemptionPolicy",
  "topologySpreadConstraints",
];

function readPodSettings(pod: FieldReader, draft: Draft): void {
  pod.skip(...IRRELEVANT);
  for (const field of ["hostNetwork", "hostPID", "hostIPC"]) pod.skipIf(field, false);
  for (const policy of ["ClusterFirst", "Default"]) pod.skipIf("dnsPolicy", policy);
  const [account = "default"] = ["serviceAccountName", "serviceAccount"].flatMap(
    (field) => pod.text(field) || [],
  );
  if (account !== "default") {
    leaveOutAt(draft, pod.path, {
      message: `it has the rights of its serviceAccountName ${account} only in the cluster`,
      accept: "serviceAccountName",
    });
  }
  const pullSecrets = pod.maps("imagePullSecrets").map((one) => one.text("name"));
  if (pullSecrets.length > 0) {
    draft.steps.push("put its imagePullSecrets into the agent's file, as registryCredentials");
  }
  if ((pod.number("terminationGracePeriodSeconds") ?? 30) !== 30) {
    draft.notes.push("the agent's stopGraceSeconds replaces terminationGracePeriodSeconds");
  }
}

const MAX_TOLERANCE_SECONDS = 86_400;

/** How long the pod tolerates an unreachable node. Nodes have no other taints here. */
function toleranceOf(pod: FieldReader): number | undefined {
  let tolerance: number | undefined;
  for (const toleration of pod.maps("tolerations")) {
    const seconds = toleration.number("tolerationSeconds") ?? 0;
    const isUsable = seconds >= 1 && seconds <= MAX_TOLERANCE_SECONDS;
    if (toleration.text("key") === UNREACHABLE && isUsable) tolerance = seconds;
    toleration.skip("operator", "effect", "value");
  }
  return tolerance;
}

/** The value without fields that are `undefined`, since they are left out of a manifest. */
export function withoutAbsent<T extends object>(value: T): T {
  const present = Object.entries(value).filter(([, one]) => one !== undefined);
  return Object.fromEntries(present) as T;
}

/** The labels that a node must have: `nodeSelector`, and what a node affinity requires. */
function placementOf(draft: Draft, pod: FieldReader): Placement {
  const selector = pod.map("nodeSelector");
  for (const key of ["kubernetes.io/os", "beta.kubernetes.io/os"]) selector.skipIf(key, "linux");
  const nodeName = pod.text("nodeName");
  const selected = [
    ...selector.entries(),
    ...(nodeName ? [["kubernetes.io/hostname", nodeName] as const] : []),
  ].map(([key, value]) => ({ key, operator: "equals", value }) as const);
  const affinities = pod.map("affinity");
  const [affinity, ...others] = [
    affinities.map("nodeAffinity"),
    ...["podAffinity", "podAntiAffinity"].map((field) => affinities.map(field)),
  ];
  for (const one of [affinity, ...others])
    one.skip("preferredDuringSchedulingIgnoredDuringExecution");
  const required = affinity.map("requiredDuringSchedulingIgnoredDuringExecution");
  const terms = required.maps("nodeSelectorTerms");
  if (terms.length > 1) {
    leaveOutAt(draft, required.path, {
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
    leaveOutAt(draft, expression.path, {
      accept: "affinity",
      message: `placement has no condition such as ${operator} with ${values.length} values`,
      help: "use a label that has one value on all of these nodes",
    });
    return [];
  });
  const placement = [...selected, ...matched];
  for (const { key, operator, value } of placement)
    if (operator === "equals") draft.steps.push(`give its nodes the label ${key}: ${value}`);
  return placement;
}

const ACTIONS = { FailJob: "Fail", Ignore: "Ignore", Count: "Count" } as const;

function failurePolicyOf(draft: Draft, policy: FieldReader): FailurePolicy {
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
    leaveOutAt(draft, rule.path, {
      code: "kubernetes.failure-policy",
      message: "Mesh has no such rule for failures",
      help: "use exit codes, or DisruptionTarget alone",
    });
    return [];
  });
  return { rules };
}
