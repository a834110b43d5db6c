import { dialectStarts } from "@mesh/cron/crontab";
import type { Diagnostic } from "@mesh/declaration";
import { fromKubernetes, type KubernetesImport } from "@mesh/kubernetes";
import { type Entry, USER_NOTE, warningEntry } from "./entry.ts";

/** The CronJobs and Jobs among the objects of a file, or of lists in it. */
export function importKubernetes(documents: readonly unknown[]): readonly Entry[] {
  const taken = new Set<string>();
  const objects = fromKubernetes({ kind: "List", items: documents.filter((one) => one !== null) });
  return objects.map((imported) => {
    const [kind = ""] = imported.object.split("/");
    // A misspelled CronJob, or another scheduler's kind of job, stays an error.
    if (/^\w+$/.test(kind) && !/cron|job/i.test(kind)) {
      return warningEntry(imported.object, skipped(kind));
    }
    const entry = entryOf(imported);
    if (entry.manifests.length === 0) return entry;
    if (taken.has(imported.object))
      return { ...entry, manifests: [], faults: [sameName(imported)] };
    taken.add(imported.object);
    return entry;
  });
}

function skipped(kind: string): string {
  if (kind === "ConfigMap") return "only the values that a Job reads as variables are imported";
  if (kind === "Secret") return "left out: set its values with mesh secret set";
  return "left out: only CronJobs and Jobs are imported";
}

function entryOf(imported: KubernetesImport): Entry {
  const { object, namespace, manifests, diagnostics, schedule } = imported;
  const warnings = diagnostics
    .filter(({ severity }) => severity === "warning")
    .map(({ message, help }) => `${message}\n${help}`);
  if (namespace !== undefined && namespace !== "default") {
    warnings.push(`it was in the namespace ${namespace}: apply it with -n ${namespace}`);
  }
  return {
    place: object,
    original: [],
    manifests,
    notes: manifests.length > 0 ? [USER_NOTE] : [],
    warnings,
    faults: diagnostics
      .filter(({ severity }) => severity === "error")
      .map((error) => ({ ...error, pointer: `${object}${error.pointer}` })),
    startsThere:
      schedule &&
      ((search) =>
        dialectStarts(schedule.text, {
          dialect: "kubernetes",
          ...search,
          timeZone: schedule.timeZone,
        })),
  };
}

function sameName({ object }: KubernetesImport): Diagnostic {
  return {
    code: "import.same-name",
    severity: "error",
    message: "another object in the file has the same name",
    pointer: object,
    help: "import each namespace by itself: kubectl get cronjobs -n NAMESPACE -o yaml",
  };
}
