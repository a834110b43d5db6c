import { dialectStarts } from "@mesh/cron/crontab";
import type { Diagnostic } from "@mesh/declaration";
import { fromKubernetes, type HostPathMount, type KubernetesImport } from "@mesh/kubernetes";
import { obstacleOf } from "./compose-volumes.ts";
import { type Entry, USER_NOTE, warningEntry } from "./entry.ts";
import { withOffers } from "./offers.ts";

/** The CronJobs and Jobs among the objects of a file, or of lists in it. */
export function importKubernetes(documents: readonly unknown[]): readonly Entry[] {
  const taken = new Set<string>();
  const objects = fromKubernetes({ kind: "List", items: documents.filter((one) => one !== null) });
  const entries = objects.map((imported) => {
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
  return withOffers(entries);
}

function skipped(kind: string): string {
  if (kind === "ConfigMap") return "only the values that a Job reads as variables are imported";
  if (kind === "Secret") return "left out: set its values with mesh secret set";
  return "left out: only CronJobs and Jobs are imported";
}

function entryOf(imported: KubernetesImport): Entry {
  const { object, namespace, manifests, diagnostics, schedule } = imported;
  const mounts = (imported.hostPaths ?? []).filter(isFolder);
  const warnings = diagnostics
    .filter(({ severity }) => severity === "warning")
    .filter(({ pointer }) => !mounts.some((mount) => mount.pointer === pointer))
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
    needs: { mounts, networks: [] },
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

/** Without a type, the name of the path decides. */
function isFolder({ path, type, target }: HostPathMount): boolean {
  if (type !== "" && !type.startsWith("Directory")) return false;
  return obstacleOf({ source: type === "" ? path : `${path}/`, target }) === undefined;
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
