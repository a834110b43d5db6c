import type { JobTemplate } from "@mesh/declaration";
import { limitOf } from "@mesh/jobs/internal";
import { escapeExpansion } from "./expansion.ts";

/** The user id and group id with which a pod runs. */
export interface PodUser {
  readonly uid: number;
  readonly gid: number;
}

/** What a pod runs: the common part of Jobs, schedules and services. */
export interface Work {
  readonly name: string;
  readonly image: string;
  readonly imagePullPolicy: JobTemplate["imagePullPolicy"];
  readonly entrypoint?: readonly string[] | undefined;
  readonly command?: readonly string[] | undefined;
  readonly environment: readonly EnvironmentEntry[];
  readonly resources: NonNullable<JobTemplate["resources"]>;
  readonly disconnectToleranceSeconds?: number | undefined;
  readonly volumes: readonly object[];
  readonly mounts: readonly object[];
  readonly user?: PodUser | undefined;
  readonly placement?:
    | readonly { key: string; operator: "equals" | "not_equals"; value: string }[]
    | undefined;
}

/** An environment variable with a value, or from a field of the pod or a key of a Secret. */
export type EnvironmentEntry =
  | { readonly name: string; readonly value: string }
  | { readonly name: string; readonly valueFrom: { fieldRef: { fieldPath: string } } }
  | { readonly name: string; readonly valueFrom: { secretKeyRef: { name: string; key: string } } };

/** The taint of a node that the control plane cannot reach. */
export const UNREACHABLE = "node.kubernetes.io/unreachable";

/** The ids of `nonroot` in distroless images. Like Mesh, an export ignores the image's user. */
export const DEFAULT_USER: PodUser = { uid: 65_532, gid: 65_532 };

export const LABELS = { "app.kubernetes.io/managed-by": "mesh" } as const;

/** Whether Mesh and Kubernetes pull the image again for every run if no policy is given. */
export function isLatest(image: string): boolean {
  return /(?:^|\/)[^/:@]+(?::latest)?$/.test(image);
}

/** A variable with a value that the process gets unchanged. */
export function variable(name: string, value: string): EnvironmentEntry {
  return { name, value: escapeExpansion(value) };
}

/** A variable whose value Kubernetes takes from a field of the pod. */
export function fieldVariable(name: string, fieldPath: string): EnvironmentEntry {
  return { name, valueFrom: { fieldRef: { fieldPath } } };
}

/**
 * The spec of a pod. `command` becomes `args`, because in a manifest it replaces the arguments of
 * the image. The limits that a Mesh host sets for every container are written out: no new
 * privileges, no capabilities, only the default system calls, and no token for the cluster.
 */
export function podSpec(work: Work, restartPolicy: "Never" | "Always"): object {
  const { name, image, imagePullPolicy, volumes, mounts, placement } = work;
  const { uid, gid } = work.user ?? DEFAULT_USER;
  return {
    restartPolicy,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: {
      runAsUser: uid,
      runAsGroup: gid,
      fsGroup: gid,
      ...(uid === 0 ? {} : { runAsNonRoot: true }),
      seccompProfile: { type: "RuntimeDefault" },
    },
    ...affinity(placement),
    ...tolerations(work.disconnectToleranceSeconds),
    containers: [
      {
        name,
        image,
        ...(imagePullPolicy === undefined ? {} : { imagePullPolicy }),
        ...commandLine(work),
        env: withHome(work),
        ...resourcesOf(work.resources),
        securityContext: {
          allowPrivilegeEscalation: false,
          capabilities: { drop: ["ALL"] },
        },
        ...(mounts.length === 0 ? {} : { volumeMounts: mounts }),
      },
    ],
    ...(volumes.length === 0 ? {} : { volumes }),
  };
}

/**
 * Mesh gives every container a writable home, and a uid without an account would get `/`. An image
 * may keep its home in a claim, so a pod with one keeps the image's.
 */
function withHome({ environment, volumes }: Work): Work["environment"] {
  const hasClaim = volumes.some((volume) => "persistentVolumeClaim" in volume);
  const hasHome = hasClaim || environment.some(({ name }) => name === "HOME");
  return hasHome ? environment : [variable("HOME", "/tmp"), ...environment];
}

/** Kubernetes ignores an empty `command`, so the arguments take an empty entrypoint's place. */
function commandLine({ entrypoint, command }: Work): object {
  const [program, args] = entrypoint?.length === 0 ? [command] : [entrypoint, command];
  return {
    ...(program === undefined ? {} : { command: program.map(escapeExpansion) }),
    ...(args === undefined ? {} : { args: args.map(escapeExpansion) }),
  };
}

/** An absent limit equals the request in Mesh, and means no limit in Kubernetes. */
function resourcesOf(resources: Work["resources"]): object {
  const requests: Record<string, string> = {};
  const limits: Record<string, string> = {};
  for (const kind of ["cpu", "memory"] as const) {
    const request = resources[kind];
    if (request === undefined) continue;
    requests[kind] = request;
    const limit = limitOf(resources, kind);
    if (limit !== "none") limits[kind] = limit;
  }
  if (Object.keys(requests).length === 0) return {};
  return { resources: Object.keys(limits).length === 0 ? { requests } : { requests, limits } };
}

function tolerations(tolerationSeconds: number | undefined): object {
  if (tolerationSeconds === undefined) return {};
  return {
    tolerations: [{ key: UNREACHABLE, operator: "Exists", effect: "NoExecute", tolerationSeconds }],
  };
}

/** The nodes on which a pod can run. Like `not_equals`, `NotIn` allows nodes without the label. */
function affinity(placement: Work["placement"]): object {
  if (placement === undefined || placement.length === 0) return {};
  const matchExpressions = placement.map(({ key, operator, value }) => ({
    key,
    operator: operator === "equals" ? "In" : "NotIn",
    values: [value],
  }));
  return {
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [{ matchExpressions }],
        },
      },
    },
  };
}
