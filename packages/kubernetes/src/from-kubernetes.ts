import { convertTimings } from "@mesh/cron/crontab";
import type { CronJobManifest, Diagnostic, Manifest } from "@mesh/declaration";
import { safeParseManifest } from "@mesh/declaration";
import { type Bundle, readBundle } from "./bundle.ts";
import { type FieldReader, readFields } from "./field-reader.ts";
import type { FindConfigMap } from "./from-environment.ts";
import { templateOf, withoutAbsent } from "./from-job.ts";
import { createReporter, type HostPathMount, type Reporter } from "./reporter.ts";

/** A Kubernetes object as manifests. */
export interface KubernetesImport {
  /** The kind and the name of the object: `CronJob/report`. */
  readonly object: string;
  readonly namespace?: string;
  /**
   * None if a diagnostic is an error. Two if Kubernetes starts a CronJob when either day field
   * matches: one for the dates, and one for the weekdays on all other dates.
   */
  readonly manifests: readonly Manifest[];
  /** Warnings about what differs here. Their pointers lead into the object. */
  readonly diagnostics: readonly Diagnostic[];
  /** Its `hostPath` mounts, if any. The manifests lack them: a host offers folders by name. */
  readonly hostPaths?: readonly HostPathMount[];
  /** When Kubernetes starts it: its own schedule, and the time zone of that. */
  readonly schedule?: { readonly text: string; readonly timeZone: string };
}

/**
 * The manifests for a Kubernetes object, or for each object in a `List`. A CronJob and a Job can be
 * converted. There is a warning for everything that differs here, and an error for another object
 * and for work that would do something else here.
 */
export function fromKubernetes(value: unknown): readonly KubernetesImport[] {
  const bundle = readBundle(value);
  return bundle.objects.map((object) => importObject(readFields(object, []), bundle));
}

function importObject(object: FieldReader, bundle: Bundle): KubernetesImport {
  const kind = object.text("kind") ?? "document without a kind";
  const reporter = createReporter([]);
  object.skip("apiVersion");
  const metadata = object.map("metadata");
  const name = metadata.text("name") ?? metadata.text("generateName")?.replace(/-$/, "") ?? "";
  const namespace = metadata.text("namespace");
  const find = bundle.configMapsIn(namespace);
  const read = manifestsOf(reporter, object, { kind, name, metadata, bundle, find });
  const isRefused = () => reporter.diagnostics.some(({ severity }) => severity === "error");
  if (!isRefused()) for (const manifest of read.manifests) checkManifest(reporter, manifest);
  return {
    object: `${kind}/${name}`,
    ...(namespace === undefined ? {} : { namespace }),
    ...read,
    manifests: isRefused() ? [] : read.manifests,
    diagnostics: reporter.diagnostics,
    ...(reporter.hostPaths.length === 0 ? {} : { hostPaths: reporter.hostPaths }),
  };
}

/** Names, images and paths that Kubernetes allows and a manifest does not. */
function checkManifest(reporter: Reporter, manifest: Manifest): void {
  const parsed = safeParseManifest(manifest);
  for (const { severity, message, pointer, help = "" } of parsed.ok ? [] : parsed.diagnostics) {
    if (severity === "warning") continue;
    const words = { message: `the manifest has an error at ${pointer}: ${message}`, help };
    reporter.fail("kubernetes.manifest", [], words);
  }
}

/** The object that is imported, and the file around it. */
interface Subject {
  readonly kind: string;
  readonly name: string;
  readonly metadata: FieldReader;
  readonly bundle: Bundle;
  readonly find: FindConfigMap;
}

type Read = Pick<KubernetesImport, "manifests" | "schedule">;

function manifestsOf(reporter: Reporter, object: FieldReader, subject: Subject): Read {
  const { kind, metadata, find } = subject;
  const refuse = (message: string, help: string): Read => {
    reporter.fail("kubernetes.no-equal", [], { message, help });
    return { manifests: [] };
  };
  if (kind !== "CronJob" && kind !== "Job") {
    return refuse(`a ${kind} cannot be imported`, "only a CronJob and a Job can be imported");
  }
  const owner = metadata.maps("ownerReferences").find((one) => one.text("kind") === "CronJob");
  if (owner !== undefined) {
    const help = `import the CronJob ${owner.text("name") ?? ""}, which makes its own Jobs`;
    return refuse("this Job was made by a CronJob", help);
  }
  metadata.skip("labels", "annotations", "uid", "resourceVersion", "generation", "selfLink");
  metadata.skip("creationTimestamp", "managedFields", "ownerReferences");
  const spec = object.map("spec");
  if (hasEnded(object.map("status"))) {
    reporter.warn("kubernetes.ended", ["status"], {
      message: "the Job has ended there; apply runs it once more",
      help: "leave it out, unless that is what you want",
    });
  }
  const read =
    kind === "Job"
      ? {
          manifests: [
            { kind, name: nameOf(reporter, subject), ...templateOf(reporter, spec, find) } as const,
          ],
        }
      : cronJobsOf(reporter, spec, subject);
  object.reportRest(reporter);
  return read;
}

/** The conditions of a Job whose result is final. Only a success has a `completionTime`. */
const FINAL_CONDITIONS = ["Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"];

function hasEnded(status: FieldReader): boolean {
  const conditions = status.maps("conditions");
  const isFinal =
    status.text("completionTime") !== undefined ||
    conditions.some(
      (one) => FINAL_CONDITIONS.includes(one.text("type") ?? "") && one.flag("status"),
    );
  for (const reader of [status, ...conditions]) reader.skipAll();
  return isFinal;
}

function nameOf(reporter: Reporter, { kind, name, bundle }: Subject): string {
  const own = bundle.nameFor(kind, name);
  if (own !== name) {
    reporter.warn("kubernetes.name", ["metadata", "name"], {
      message: `the name is ${own} here: the original is too long or has dots`,
      help: "rename it if you prefer another name",
    });
  }
  return own;
}

function cronJobsOf(reporter: Reporter, spec: FieldReader, subject: Subject): Read {
  const name = nameOf(reporter, subject);
  const text = spec.text("schedule") ?? "";
  const [line, second] = convertTimings(text, { dialect: "kubernetes" });
  const problem = { code: "crontab.fields", severity: "error", message: "there is no schedule" };
  const notes = second === undefined && line !== undefined ? line.notes : [problem as Diagnostic];
  for (const { severity, message, help = "write five fields" } of notes) {
    const tell = severity === "error" ? reporter.fail : reporter.warn;
    tell("kubernetes.schedule", ["spec", "schedule"], { message, help });
  }
  const timeZone = spec.text("timeZone") ?? line?.timeZone ?? zoneOfController(reporter);
  const jobTemplate = spec.map("jobTemplate");
  jobTemplate.skip("metadata");
  const fields = {
    ...(timeZone === "UTC" || timeZone === "Etc/UTC" ? {} : { timezone: timeZone }),
    ...policyOf(spec),
    // Kubernetes starts only the latest of several missed runs.
    missed: "Latest",
    startingDeadlineSeconds: spec.number("startingDeadlineSeconds"),
    suspended: spec.flag("suspend") || undefined,
    successfulJobsHistoryLimit: spec.number("successfulJobsHistoryLimit") ?? 3,
    failedJobsHistoryLimit: spec.number("failedJobsHistoryLimit") ?? 1,
    jobTemplate: templateOf(reporter, jobTemplate.map("spec"), subject.find),
  } as const;
  const manifests = (line?.timings ?? []).map((timing, index): CronJobManifest => {
    const own = index === 0 ? name : subject.bundle.secondName(name);
    return withoutAbsent({ kind: "CronJob", name: own, ...timing, ...fields });
  });
  // The start times of an interval in Kubernetes depend on when it was created.
  if (manifests.length > 0 && line?.expressions.length === 0) return { manifests };
  return { manifests, schedule: { text: line?.schedule ?? text, timeZone } };
}

function zoneOfController(reporter: Reporter): string {
  reporter.warn("kubernetes.timezone", ["spec", "timeZone"], {
    message: "Kubernetes used the time zone of its controller, which is nearly always UTC",
    help: "if it was another one, write it as timezone",
  });
  return "UTC";
}

function policyOf(spec: FieldReader): Pick<CronJobManifest, "concurrencyPolicy"> {
  const policy = spec.text("concurrencyPolicy");
  return policy === undefined || policy === "Allow"
    ? {}
    : { concurrencyPolicy: policy as "Forbid" | "Replace" };
}
