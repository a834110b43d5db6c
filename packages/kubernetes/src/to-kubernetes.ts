import type { Diagnostic, Manifest } from "@mesh/declaration";
import type { Calendar } from "./clock-changes.ts";
import { cronJobObject } from "./cron-job.ts";
import { jobObject } from "./job.ts";
import { moduleObjects } from "./module.ts";
import { checkNamespace } from "./names.ts";
import type { PodUser } from "./pod.ts";
import { createReporter, type Reporter } from "./reporter.ts";

/** Facts about the cluster, and the differences that the caller accepts. */
export interface KubernetesOptions extends Calendar {
  /** The namespace of all objects. If absent, the objects have none. */
  readonly namespace?: string | undefined;
  /** The ids that pods run as, also for a manifest's `user`. Both are 65532 by default. */
  readonly user?: PodUser | undefined;
  /** The name of a PersistentVolumeClaim for each directory of a module, by its path. */
  readonly claims?: Readonly<Record<string, string>> | undefined;
  /** Codes of errors that you accept, such as `kubernetes.and-days`. They become warnings. */
  readonly accept?: readonly string[] | undefined;
}

/** A Kubernetes object as plain data. */
export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels: Readonly<Record<string, string>>;
  };
  readonly [field: string]: unknown;
}

/** The objects of a manifest, none if a diagnostic is an error. */
export interface KubernetesExport {
  readonly objects: readonly KubernetesObject[];
  readonly diagnostics: readonly Diagnostic[];
}

/**
 * The Kubernetes objects for a manifest. There is an error where Kubernetes would do something
 * else, and a warning for each difference that changes no result or that the caller accepts.
 * A Job becomes a `batch/v1` Job, and a CronJob becomes a `batch/v1` CronJob. A module becomes a
 * ConfigMap with its files and, for each container, a Deployment, CronJob or Job.
 * Throws a `RangeError` if an id in `user` is not a whole number from 0 to 2^31 - 1.
 */
export function toKubernetes(
  manifest: Manifest,
  options: KubernetesOptions = {},
): KubernetesExport {
  checkUser(options.user);
  const reporter = createReporter(options.accept ?? []);
  checkNamespace(reporter, options.namespace);
  const objects = objectsOf(reporter, manifest, options);
  const { diagnostics } = reporter;
  if (diagnostics.some(({ severity }) => severity === "error")) return { objects: [], diagnostics };
  const { namespace } = options;
  const placed = (objects as readonly KubernetesObject[]).map((object) =>
    namespace === undefined ? object : { ...object, metadata: { ...object.metadata, namespace } },
  );
  return { objects: placed, diagnostics };
}

function checkUser(user: PodUser | undefined): void {
  for (const field of ["uid", "gid"] as const) {
    const id = user?.[field] ?? 0;
    if (Number.isInteger(id) && id >= 0 && id <= 0x7fff_ffff) continue;
    throw new RangeError(`user.${field} must be a whole number from 0 to 2147483647, found ${id}`);
  }
}

function objectsOf(
  reporter: Reporter,
  manifest: Manifest,
  { user, claims = {}, now, zones }: KubernetesOptions,
): readonly object[] {
  switch (manifest.kind) {
    case "Job":
      return [jobObject(reporter, manifest, user)];
    case "CronJob":
      return [cronJobObject(reporter, manifest, user, { now, zones })];
    case "Module":
      return moduleObjects(reporter, manifest, { user, claims });
  }
}
