import type { ScheduleSpec } from "@mesh/concurrency";
import { argumentTypeError, checkObject, checkString } from "@mesh/input";
import type { JobSpec } from "@mesh/jobs";

/** A directory of a module, for its data or configuration. */
export interface DirectoryResource {
  readonly type: "directory";
  readonly path: string;
  /** Four octal digits as a string, the first one 0. The default is `0750`. */
  readonly mode?: string | undefined;
  /** Must be the module's name, which is also the default. */
  readonly owner?: string | undefined;
}

/** A file of a module, with its content. */
export interface FileResource {
  readonly type: "file";
  readonly path: string;
  /** Four octal digits as a string, the first one 0. The default is `0640`. */
  readonly mode?: string | undefined;
  readonly content: string;
  /** Must be the module's name, which is also the default. */
  readonly owner?: string | undefined;
}

/** A directory of the module that is mounted in a container. */
export interface Volume {
  /** A directory that the same module declares, or a path in it. */
  readonly source: string;
  /** The absolute path in the container. */
  readonly target: string;
  readonly readOnly?: boolean | undefined;
}

/** The resources of a container. Each value is both what it requests and its limit. */
export interface ContainerResources {
  readonly cpu?: string | undefined;
  readonly memory?: string | undefined;
}

/**
 * A container of a module. With `schedule` it runs at the times of a cron expression, with
 * `run-once: true` it runs once before the resources after it, and otherwise it is a service.
 */
export interface ContainerResource {
  readonly type: "container";
  readonly name: string;
  /** The image, which must be pinned by its sha256 digest. */
  readonly image: string;
  /** The arguments for the container, instead of those in the image. */
  readonly command?: readonly string[] | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  /**
   * Environment variables that are read from secrets in the namespace `default`. `key` defaults to
   * `"value"`. Only a run-once or scheduled container can have secrets.
   */
  readonly secrets?:
    | readonly { readonly name: string; readonly key?: string | undefined; readonly env: string }[]
    | undefined;
  readonly volumes?: readonly Volume[] | undefined;
  readonly resources?: ContainerResources | undefined;
  readonly "run-once"?: boolean | undefined;
  /** A cron expression with five fields. Its time zone is UTC. */
  readonly schedule?: string | undefined;
}

export type ModuleResource = DirectoryResource | FileResource | ContainerResource;

/** A module: a list of resources that a node applies in this order, under one account. */
export interface ModuleManifest {
  readonly kind: "Module";
  readonly module: string;
  readonly version: 1;
  /** Must be the module's name, which is also the default. */
  readonly account?: string | undefined;
  readonly resources: readonly ModuleResource[];
}

/** A Job: a container that runs to completion, with its retries. */
export interface JobManifest extends JobSpec {
  readonly kind: "Job";
}

/** The Job that a schedule creates for each occurrence. Its name comes from the schedule. */
export type JobTemplate = Omit<JobSpec, "name">;

/** A CronJob: a schedule and the Job that it creates for each occurrence. */
export interface CronJobManifest extends ScheduleSpec {
  readonly kind: "CronJob";
  readonly jobTemplate: JobTemplate;
}

/** What a user writes: a module, a Job or a CronJob. */
export type Manifest = ModuleManifest | JobManifest | CronJobManifest;

/** A `service` stays up. `runOnce` runs once. `scheduled` runs at the times of its schedule. */
export type ContainerKind = "service" | "runOnce" | "scheduled";

/** The kind of a container, which its fields `run-once` and `schedule` decide. */
export function containerKind(
  container: Pick<ContainerResource, "run-once" | "schedule">,
): ContainerKind {
  checkObject(container, "container");
  if (container["run-once"] === true) return "runOnce";
  return container.schedule === undefined ? "service" : "scheduled";
}

/**
 * The two parts of a CronJob: the schedule, as `@mesh/concurrency` uses it, and the template for
 * its Jobs, which is a spec of `@mesh/jobs` without a name.
 */
export function scheduleFromManifest(cronJob: CronJobManifest): {
  schedule: ScheduleSpec;
  jobTemplate: JobTemplate;
} {
  checkParsed(cronJob, "cronJob");
  const { kind: _, jobTemplate, ...schedule } = cronJob;
  return { schedule, jobTemplate };
}

/**
 * Throws a `TypeError` for common mistakes in a manifest that was built in code and did not pass
 * through `parseManifest`: `timeZone` for `timezone`, or a `startAt` or `endAt` that is no string.
 */
export function checkParsed(manifest: Manifest, argument: string): void {
  checkObject(manifest, argument);
  if (manifest.kind !== "CronJob") return;
  if ("timeZone" in manifest)
    throw argumentTypeError(`write timezone, not timeZone, in ${argument}`);
  const { startAt = "", endAt = "" } = manifest;
  checkString(startAt, `${argument}.startAt`);
  checkString(endAt, `${argument}.endAt`);
}
