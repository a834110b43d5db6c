import { type JobManifest, type JobTemplate, parseImageReference } from "@mesh/declaration";
import { backoffLimitOf, withDefaultRequests } from "@mesh/jobs/internal";
import { checkMounts } from "./mounts.ts";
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

type Path = readonly (string | number)[];
type FailurePolicy = NonNullable<JobTemplate["failurePolicy"]>;
type FailureRule = FailurePolicy["rules"][number];

/** The Job that a template belongs to. */
interface Owner {
  readonly name: string;
  readonly user: PodUser | undefined;
}

/** The label that Mesh's agents set on their nodes. */
const ENGINE_LABEL = "mesh/engine";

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
  warnOfDelay(reporter, path, template);
  return {
    parallelism: 1,
    completions: 1,
    backoffLimit: backoffLimitOf(template),
    ...(activeDeadlineSeconds === undefined ? {} : { activeDeadlineSeconds }),
    ...(ttlSecondsAfterFinished === undefined ? {} : { ttlSecondsAfterFinished }),
    ...failurePolicy(reporter, [...path, "failurePolicy"], template.failurePolicy),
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

/** Warns that Kubernetes decides the delay before a retry. The number of retries is the same. */
function warnOfDelay(reporter: Reporter, path: Path, template: JobTemplate): void {
  const { backoff } = template;
  if (backoffLimitOf(template) === 0 && backoff === undefined) return;
  reporter.warn("kubernetes.delay", [...path, backoff === undefined ? "backoffLimit" : "backoff"], {
    message: "Kubernetes waits 10 s before the first retry, and then longer, up to 6 minutes",
    help: "the number of attempts stays the same, but you cannot choose the delay",
  });
}

function workOf(reporter: Reporter, path: Path, owner: Owner, template: JobTemplate): Work {
  const { name } = owner;
  const user = userOf(reporter, path, owner);
  reporter.warn("kubernetes.environment", path, {
    message: "MESH_ATTEMPT, MESH_SCHEDULED_AT and MESH_MISSED_* are not set in Kubernetes",
    help: "use MESH_RUN_ID, which is the same for every attempt of a run",
  });
  const { command, environment = {}, resources, placement } = template;
  if (template.entrypoint?.length === 0 && command === undefined) {
    reporter.refuse("kubernetes.command", [...path, "entrypoint"], {
      message: "Kubernetes can replace the entrypoint of an image, but cannot remove it",
      help: "write the program as entrypoint or command",
    });
  }
  if (template.waitForBackground) {
    reporter.warn("kubernetes.command", [...path, "waitForBackground"], {
      message: "Kubernetes kills background processes when the command ends",
      help: "run all work in the foreground, or end the command with wait",
    });
  }
  for (const field of ["hostFolders", "networks", "user"] as const) {
    if (!template[field]?.length) continue;
    const instead = field === "user" ? "runAsUser" : "a hostPath volume or a Service";
    reporter.refuse("kubernetes.no-equal", [...path, field], {
      message: `${field} names what a host's policy offers, and Kubernetes has no such policy`,
      help: `remove ${field}, and add ${instead} to the exported Job`,
    });
  }
  warnOfEngine(reporter, path, template);
  checkSecrets(reporter, path, template);
  const secretFiles = secretVolume(template);
  const storage = [secretFiles, ...claimVolumes(reporter, path, template)];
  const present = storage.filter((one) => one !== undefined);
  checkMounts(reporter, [...path, "volumeClaims"], present);
  return {
    name,
    image: parseImageReference(template.image).canonical,
    imagePullPolicy:
      template.imagePullPolicy ?? (isLatest(template.image) ? undefined : "IfNotPresent"),
    entrypoint: template.entrypoint,
    command,
    environment: [
      ...Object.entries(environment).map(([key, value]) => variable(key, value)),
      ...secretVariables(template),
      fieldVariable("MESH_RUN_ID", "metadata.labels['batch.kubernetes.io/job-name']"),
      fieldVariable("MESH_TASK_ID", "metadata.name"),
      fieldVariable("MESH_NAMESPACE", "metadata.namespace"),
      variable("MESH_NAME", name),
      ...(secretFiles === undefined ? [] : [variable("MESH_SECRETS", "/run/secrets")]),
    ],
    disconnectToleranceSeconds: template.disconnectToleranceSeconds,
    resources: withDefaultRequests(resources),
    volumes: present.flatMap(({ volume }) => volume ?? []),
    mounts: present.map(({ mount }) => mount),
    placement,
    user,
  };
}

function userOf(reporter: Reporter, path: Path, { user }: Owner): PodUser | undefined {
  if (user !== undefined) return user;
  reporter.warn("kubernetes.account", path, {
    message: "the pod runs as the image's user, often root, and a restricted namespace rejects it",
    help: "give a user id and group id: --user UID:GID",
  });
  return undefined;
}

function warnOfEngine(reporter: Reporter, path: Path, { placement = [] }: JobTemplate): void {
  placement.forEach(({ key, operator, value }, index) => {
    if (key !== ENGINE_LABEL || operator !== "equals") return;
    reporter.warn("kubernetes.placement", [...path, "placement", index], {
      message: `the pod stays Pending: only Mesh gives nodes the label ${key}`,
      help: `remove this rule, or run: kubectl label node NODE ${key}=${value}`,
    });
  });
}

/** A mount in a container. If several mounts use the same volume, only the first one has it. */
interface Storage {
  readonly volume?: object;
  readonly mount: { readonly name: string; readonly mountPath: string; readonly readOnly: boolean };
}

type WithSecrets = Pick<JobTemplate, "secrets">;

export function secretVariables({ secrets = [] }: WithSecrets): Work["environment"] {
  return secrets.flatMap(({ name, key = "value", env }) =>
    env === undefined ? [] : { name: env, valueFrom: { secretKeyRef: { name, key } } },
  );
}

export function checkSecrets(reporter: Reporter, path: Path, { secrets = [] }: WithSecrets): void {
  secrets.forEach(({ name, key = "value" }, index) => {
    const place = [...path, "secrets", index];
    checkSubdomain(reporter, [...place, "name"], name, "a Secret");
    reporter.warn("kubernetes.secret", place, {
      message: `a Secret ${name} with the key ${key} must exist in the namespace`,
      help: `kubectl create secret generic ${name} --from-file=${key}=<file>`,
    });
  });
}

/** The volume for the secrets that are files in `/run/secrets`. */
function secretVolume({ secrets = [] }: JobTemplate): Storage | undefined {
  const sources = secrets
    .filter(({ file, env }) => file !== undefined || env === undefined)
    .map(({ name, key = "value", file = name }) => ({
      secret: { name, items: [{ key, path: file }] },
    }));
  if (sources.length === 0) return undefined;
  return {
    volume: { name: "secrets", projected: { sources } },
    mount: { name: "secrets", mountPath: "/run/secrets", readOnly: true },
  };
}

/** The mounts of claims. Each claim is one volume, because two can keep a pod from starting. */
function claimVolumes(
  reporter: Reporter,
  path: Path,
  { volumeClaims = [] }: JobTemplate,
): readonly Storage[] {
  return volumeClaims.map(({ claim, target, readOnly = false }, index) => {
    const first = volumeClaims.findIndex((one) => one.claim === claim);
    const mount = { name: `claim-${first}`, mountPath: target, readOnly };
    if (first !== index) return { mount };
    reporter.warn("kubernetes.claim", [...path, "volumeClaims", index], {
      message: `a PersistentVolumeClaim ${claim} must exist in the namespace`,
      help: "create it first: Kubernetes does not create it on first use",
    });
    return { volume: { name: mount.name, persistentVolumeClaim: { claimName: claim } }, mount };
  });
}

export function checkSubdomain(reporter: Reporter, path: Path, name: string, what: string): void {
  if (/^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?$/.test(name)) return;
  reporter.fail("kubernetes.name", path, {
    message: `${what} in Kubernetes cannot have this name`,
    found: JSON.stringify(name),
    help: "use lower-case letters and digits, with hyphens and dots between them",
  });
}

function failurePolicy(
  reporter: Reporter,
  path: Path,
  policy: FailurePolicy | undefined,
): { podFailurePolicy?: object } {
  if (policy === undefined || policy.rules.length === 0) return {};
  const rules = policy.rules.flatMap((rule, index) =>
    failureRule(reporter, [...path, "rules", index], rule),
  );
  if (policy.rules.some(({ action }) => action === "Ignore")) {
    reporter.warn("kubernetes.failure-policy", [...path, "maxIgnored"], {
      message: "Kubernetes ignores any number of such failures",
      help: "set activeDeadlineSeconds to limit the time of the Job",
    });
  }
  if (policy.rules.length > 20) {
    reporter.fail("kubernetes.failure-policy", [...path, "rules"], {
      message: "Kubernetes allows at most 20 rules",
      found: String(policy.rules.length),
      help: "combine rules that have the same action",
    });
  }
  return rules.length === 0 ? {} : { podFailurePolicy: { rules } };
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
