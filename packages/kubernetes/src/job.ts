import {
  type CronJobManifest,
  type JobManifest,
  type JobTemplate,
  parseImageReference,
} from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { backoffLimitOf, withDefaultRequests } from "@mesh/jobs/internal";
import { failurePolicy, ignoresFailures } from "./failure-policy.ts";
import { jobStorage, SECRETS } from "./job-storage.ts";
import {
  fieldVariable,
  isLatest,
  LABELS,
  type PodUser,
  podSpec,
  variable,
  type Work,
} from "./pod.ts";
import type { Reporter } from "./reporter.ts";
import { checkDelays } from "./retry-delays.ts";
import { commandLineWith, jobNameVariable, type UnavailableVariable } from "./run-variables.ts";
import { checkSecrets, secretVariables } from "./secrets.ts";

/** The Job that a template belongs to. */
interface Owner {
  readonly name: string;
  readonly user: PodUser | undefined;
  /** The schedule that creates the Job; absent for a one-off Job. */
  readonly schedule?: Pick<CronJobManifest, "missed">;
}

/** The label that Mesh's agents set on their nodes. */
export const ENGINE_LABEL = "mesh/engine";

/** A `batch/v1` Job. */
export function jobObject(
  reporter: Reporter,
  manifest: JobManifest,
  user: PodUser | undefined,
): object {
  const { name } = manifest;
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name, labels: { ...LABELS, "app.kubernetes.io/name": name } },
    spec: jobSpec(reporter, [], { name, user }, manifest),
  };
}

/** The spec of a Job, also for the template of a CronJob. All defaults are written out. */
export function jobSpec(
  reporter: Reporter,
  path: Path,
  owner: Owner,
  template: JobTemplate,
): object {
  const { name } = owner;
  const { activeDeadlineSeconds, ttlSecondsAfterFinished } = template;
  checkDelays(reporter, path, template);
  return {
    parallelism: 1,
    completions: 1,
    backoffLimit: backoffLimitOf(template),
    ...(activeDeadlineSeconds === undefined ? {} : { activeDeadlineSeconds }),
    ...(ttlSecondsAfterFinished === undefined ? {} : { ttlSecondsAfterFinished }),
    ...failurePolicy(reporter, [...path, "failurePolicy"], template),
    template: {
      metadata: { labels: { ...LABELS, "app.kubernetes.io/name": name } },
      spec: {
        ...podSpec(workOf(reporter, path, owner, template), "Never"),
        ...attemptDeadline(reporter, path, template),
      },
    },
  };
}

/** The deadline of a pod. A pod is one attempt, so this is the deadline of the attempt. */
function attemptDeadline(
  reporter: Reporter,
  path: Path,
  { attemptDeadlineSeconds }: JobTemplate,
): { activeDeadlineSeconds?: number } {
  if (attemptDeadlineSeconds === undefined) return {};
  reporter.warn("kubernetes.deadline", [...path, "attemptDeadlineSeconds"], {
    message: "in Kubernetes, the time of an attempt includes pulling the image",
    help: "add some time for that",
  });
  return { activeDeadlineSeconds: attemptDeadlineSeconds };
}

function workOf(reporter: Reporter, path: Path, owner: Owner, template: JobTemplate): Work {
  const { name, user } = owner;
  const { environment = {}, resources } = template;
  checkCommand(reporter, path, template);
  checkOffers(reporter, path, owner, template);
  checkSecrets(reporter, path, template);
  const storage = jobStorage(reporter, path, template);
  const hasSecretFiles = storage.some(({ mount }) => mount.name === SECRETS.name);
  return {
    name,
    image: parseImageReference(template.image).canonical,
    imagePullPolicy:
      template.imagePullPolicy ?? (isLatest(template.image) ? undefined : "IfNotPresent"),
    ...commandLineWith(reporter, path, template, unavailableVariables(owner, template)),
    environment: [
      ...Object.entries(environment).map(([key, value]) => variable(key, value)),
      ...secretVariables(template),
      ...runVariables(owner, template),
      ...(hasSecretFiles ? [variable("MESH_SECRETS", SECRETS.mountPath)] : []),
    ],
    disconnectToleranceSeconds: template.disconnectToleranceSeconds,
    resources: withDefaultRequests(resources),
    volumes: storage.flatMap(({ volume }) => volume ?? []),
    mounts: storage.map(({ mount }) => mount),
    placement: placementOf(reporter, path, template),
    user,
  };
}

/** The variables that describe a run, as far as Kubernetes has their values. */
function runVariables({ name, schedule }: Owner, template: JobTemplate): Work["environment"] {
  // The name of a one-off Job can be used again, so only its uid identifies the run.
  const uid = "metadata.labels['batch.kubernetes.io/controller-uid']";
  return [
    ...(schedule === undefined
      ? [variable("MESH_NAME", name), fieldVariable("MESH_RUN_ID", uid)]
      : [jobNameVariable("MESH_NAME"), jobNameVariable("MESH_RUN_ID")]),
    fieldVariable("MESH_TASK_ID", "metadata.name"),
    fieldVariable("MESH_NAMESPACE", "metadata.namespace"),
    ...(mayRetry(template) ? [] : [variable("MESH_ATTEMPT", "1")]),
  ];
}

/** The other variables that Mesh would set. */
function unavailableVariables(
  { schedule }: Owner,
  template: JobTemplate,
): readonly UnavailableVariable[] {
  const names: UnavailableVariable[] = [];
  if (mayRetry(template)) names.push("MESH_ATTEMPT");
  if (schedule !== undefined) names.push("MESH_SCHEDULED_AT");
  if (schedule?.missed === "Latest") names.push("MESH_MISSED_SINCE", "MESH_MISSED_COUNT");
  return names;
}

function mayRetry(template: JobTemplate): boolean {
  return backoffLimitOf(template) > 0 || ignoresFailures(template.failurePolicy);
}

/** Refuses the fields that name what a host's policy offers. */
function checkOffers(reporter: Reporter, path: Path, owner: Owner, template: JobTemplate): void {
  for (const field of ["hostFolders", "networks"] as const) {
    if (!template[field]?.length) continue;
    const instead = field === "hostFolders" ? "use volumeClaims" : "connect through a Service";
    reporter.refuse("kubernetes.no-equal", [...path, field], {
      message: `${field} names what a host's policy offers, and Kubernetes has no such policy`,
      help: `remove ${field}, and ${instead} instead`,
    });
  }
  if (template.user === undefined || owner.user !== undefined) return;
  reporter.refuse("kubernetes.account", [...path, "user"], {
    message: `only a host's policy has the ids of the user ${template.user}`,
    help: "give them with --user UID:GID",
  });
}

function checkCommand(reporter: Reporter, path: Path, template: JobTemplate): void {
  if (template.entrypoint?.length === 0 && template.command === undefined) {
    reporter.refuse("kubernetes.command", [...path, "entrypoint"], {
      message: "Kubernetes can replace the entrypoint of an image, but cannot remove it",
      help: "write the program as entrypoint or command",
    });
  }
  if (template.waitForBackground) {
    reporter.refuse("kubernetes.command", [...path, "waitForBackground"], {
      message: "Kubernetes kills background processes when the command ends",
      help: "remove waitForBackground, and end the script with wait if it starts any",
    });
  }
}

/** The placement without its rules on the engine: no node of a cluster has that label. */
function placementOf(
  reporter: Reporter,
  path: Path,
  { placement = [] }: JobTemplate,
): Work["placement"] {
  placement.forEach(({ key, operator, value }, index) => {
    if (key !== ENGINE_LABEL || operator !== "equals" || value !== "raw-exec") return;
    reporter.refuse("kubernetes.placement", [...path, "placement", index], {
      message: "the command runs on a host, and Kubernetes would run it in the image",
      help: "remove this rule, and use an image that has the command's programs and files",
    });
  });
  return placement.filter(({ key }) => key !== ENGINE_LABEL);
}
