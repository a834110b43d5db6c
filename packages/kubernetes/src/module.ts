import {
  type ContainerResource,
  containerKind,
  type FileResource,
  type HostContainer,
  type ModuleManifest,
  renderDeclaration,
} from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { utf8Length } from "@mesh/input";
import { skippingRuns } from "./late-runs.ts";
import { checkModulePaths } from "./module-paths.ts";
import { type MountedFile, mountedFiles, mountsOf } from "./module-storage.ts";
import type { Storage } from "./mounts.ts";
import { LABELS, type PodUser, podSpec, variable, type Work } from "./pod.ts";
import type { Reporter } from "./reporter.ts";
import { commandLineWith, jobNameVariable } from "./run-variables.ts";
import { cronText } from "./schedule.ts";
import { checkSecrets, secretVariables } from "./secrets.ts";

/** What must be known about the cluster to export a module. */
export interface ModuleOptions {
  readonly user?: PodUser | undefined;
  /** The PersistentVolumeClaim for each directory, by the path of the directory. */
  readonly claims: Readonly<Record<string, string>>;
}

/** The labels by which a Deployment finds its pods. */
interface Labels {
  readonly [label: string]: string;
}

/** A container of a module, with everything that its Kubernetes object needs. */
interface Part {
  readonly module: string;
  readonly path: Path;
  readonly container: HostContainer;
  readonly name: string;
  readonly labels: Labels;
  readonly storage: readonly Storage[];
  readonly files: readonly (MountedFile & { readonly hash: string })[];
  readonly user: PodUser | undefined;
}

const MAX_CRON_JOB_NAME = 52;
const MAX_LABEL = 63;
const MAX_CONFIG_BYTES = 1_048_576;

/** The ConfigMap of a module, then an object for each container, in the order of its resources. */
export function moduleObjects(
  reporter: Reporter,
  manifest: ModuleManifest,
  options: ModuleOptions,
): readonly object[] {
  const { module, resources } = manifest;
  const files = resources.filter((one) => one.type === "file");
  const objects = files.length === 0 ? [] : [configMap(reporter, module, files)];
  const host = renderDeclaration([manifest], { node: module, generation: 0 }).modules[0];
  const hashes = host?.resources.map(({ hash }) => hash) ?? [];
  const containers = resources.flatMap((resource, index) => {
    const rendered = host?.resources[index];
    if (resource.type !== "container" || rendered?.type !== "container") return [];
    return [partOf(reporter, manifest, { resource, rendered, index, hashes }, options)];
  });
  checkModulePaths(reporter, manifest);
  refuseSharedNames(reporter, containers);
  refuseGates(reporter, resources);
  return [...objects, ...containers.map((part) => partObject(reporter, part))];
}

interface Found {
  readonly resource: ContainerResource;
  readonly rendered: HostContainer;
  readonly index: number;
  /** The content hash of each of the module's resources. */
  readonly hashes: readonly string[];
}

function partOf(
  reporter: Reporter,
  manifest: ModuleManifest,
  { resource, rendered, index, hashes }: Found,
  { claims, user }: ModuleOptions,
): Part {
  const path = ["resources", index];
  const { module } = manifest;
  const scheduled = containerKind(resource) === "scheduled";
  const name = objectName(reporter, [...path, "name"], module, resource, scheduled);
  const labels = {
    ...LABELS,
    "app.kubernetes.io/name": resource.name,
    "app.kubernetes.io/part-of": module,
  };
  checkSecrets(reporter, path, resource);
  const storage = mountsOf(reporter, path, manifest, resource, claims);
  const files = mountedFiles(manifest, resource).map((file) => ({
    ...file,
    hash: hashes[file.index] ?? "",
  }));
  return { module, path, container: rendered, name, labels, storage, files, user };
}

function partObject(reporter: Reporter, part: Part): object {
  switch (containerKind(part.container)) {
    case "service":
      return deployment(reporter, part);
    case "runOnce":
      return runOnceJob(reporter, part);
    case "scheduled":
      return scheduledJob(reporter, part);
  }
}

/** The name of a container's object. It begins with the module's name, to be unique. */
function objectName(
  reporter: Reporter,
  path: Path,
  module: string,
  { name: own }: ContainerResource,
  scheduled: boolean,
): string {
  const name = own === module || own.startsWith(`${module}-`) ? own : `${module}-${own}`;
  const most = scheduled ? MAX_CRON_JOB_NAME : MAX_LABEL - 9;
  if (name.length > most) {
    reporter.fail("kubernetes.name", path, {
      message: `the object's name has ${name.length} characters, but at most ${most} are allowed`,
      found: name,
      help: "use a shorter name for the container",
    });
  }
  return name;
}

/** In a module `kometa`, containers `sync` and `kometa-sync` would get the same object name. */
function refuseSharedNames(reporter: Reporter, parts: readonly Part[]): void {
  const seen = new Set<string>();
  for (const { name, path } of parts) {
    if (seen.has(name)) {
      reporter.fail("kubernetes.name", [...path, "name"], {
        message: "two containers of the module would get the same object name",
        found: name,
        help: "rename one of the two",
      });
    }
    seen.add(name);
  }
}

/** The Deployment of a service: one pod, and never two at the same time. */
function deployment(reporter: Reporter, part: Part): object {
  const { name, labels } = part;
  // A running pod never sees a changed file, so a change must give the template another value.
  const hashes = [...new Set(part.files.map(({ hash }) => hash.slice(0, 12)))].join(",");
  const annotations = hashes === "" ? {} : { annotations: { "mesh/file-hashes": hashes } };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, labels },
    spec: {
      replicas: 1,
      strategy: { type: "Recreate" },
      selector: { matchLabels: labels },
      template: {
        metadata: { labels, ...annotations },
        spec: podSpec(workOf(reporter, part), "Always"),
      },
    },
  };
}

/** The Job of a run-once container. With new content it gets a new name, and so runs again. */
function runOnceJob(reporter: Reporter, part: Part): object {
  reporter.warn("kubernetes.run-once", [...part.path, "run-once"], {
    message: "the container runs again if it is applied after its finished Job was deleted",
    help: "do not delete the finished Job",
  });
  const name = `${part.name}-${part.container.hash.slice(0, 8)}`;
  // The name hashes only the container, while the mounts also depend on the module's files.
  if (part.container.volumes.length > 0) {
    reporter.warn("kubernetes.run-once", [...part.path, "volumes"], {
      message: 'after you add, remove or move a file, apply can fail with "field is immutable"',
      help: `then leave this Job out, or run the step again: kubectl delete job ${name}`,
    });
  }
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name, labels: part.labels },
    spec: singleRun(reporter, part),
  };
}

/** The CronJob of a scheduled container. Runs are skipped and not started late, if possible. */
function scheduledJob(reporter: Reporter, part: Part): object {
  const { name, labels, path, container } = part;
  return {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { name, labels },
    spec: {
      schedule: cronText(reporter, [...path, "schedule"], container.schedule ?? ""),
      timeZone: "UTC",
      ...skippingRuns(reporter, [...path, "schedule"]),
      suspend: false,
      successfulJobsHistoryLimit: 3,
      failedJobsHistoryLimit: 1,
      jobTemplate: { metadata: { labels }, spec: singleRun(reporter, part) },
    },
  };
}

/** The spec of a Job that runs a container once, without a retry. */
function singleRun(reporter: Reporter, part: Part): object {
  return {
    parallelism: 1,
    completions: 1,
    backoffLimit: 0,
    template: {
      metadata: { labels: part.labels },
      spec: podSpec(workOf(reporter, part), "Never"),
    },
  };
}

function workOf(reporter: Reporter, part: Part): Work {
  const { module, path, container, storage, files, user } = part;
  const kind = containerKind(container);
  const unavailable = kind === "scheduled" ? (["MESH_SCHEDULED_AT"] as const) : [];
  return {
    name: container.name,
    image: container.image,
    imagePullPolicy: "IfNotPresent",
    ...commandLineWith(reporter, path, { ...container, files }, unavailable),
    environment: [
      ...Object.entries(container.environment).map(([key, value]) => variable(key, value)),
      ...secretVariables(container),
      variable("MESH_MODULE", module),
      variable("MESH_NAME", container.name),
      variable("MESH_ATTEMPT", "1"),
      ...(kind === "service" ? [] : [jobNameVariable("MESH_RUN_ID")]),
    ],
    resources: container.resources,
    volumes: storage.flatMap(({ volume }) => (volume === undefined ? [] : [volume])),
    mounts: storage.map(({ mount }) => mount),
    user,
  };
}

function configMap(reporter: Reporter, module: string, files: readonly FileResource[]): object {
  const bytes = files.reduce((sum, { content }) => sum + utf8Length(content), 0);
  if (bytes > MAX_CONFIG_BYTES) {
    reporter.fail("kubernetes.config-size", ["resources"], {
      message: "the files of the module are too large for a ConfigMap, which can have 1 MiB",
      found: `${bytes} bytes`,
      help: "put large files into the image",
    });
  }
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: {
      name: `${module}-files`,
      labels: { ...LABELS, "app.kubernetes.io/part-of": module },
    },
    data: Object.fromEntries(files.map(({ content }, index) => [`file-${index}`, content])),
  };
}

/** Refuses a run-once container before others: Kubernetes starts them all at the same time. */
function refuseGates(reporter: Reporter, resources: ModuleManifest["resources"]): void {
  resources.forEach((resource, index) => {
    if (resource.type !== "container" || containerKind(resource) !== "runOnce") return;
    if (!resources.slice(index + 1).some(({ type }) => type === "container")) return;
    reporter.refuse("kubernetes.gate", ["resources", index, "run-once"], {
      message: "in Kubernetes, the containers after a run-once container do not wait for it",
      help: "apply its Job first, wait until it has succeeded, and then apply the rest",
    });
  });
}
