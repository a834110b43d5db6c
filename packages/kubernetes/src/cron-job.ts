import type { CronJobManifest } from "@mesh/declaration";
import { type Calendar, checkClockChanges } from "./clock-changes.ts";
import { jobSpec } from "./job.ts";
import { lateRunsOf } from "./late-runs.ts";
import { LABELS, type PodUser } from "./pod.ts";
import type { Reporter } from "./reporter.ts";
import { scheduleOf } from "./schedule.ts";

/** A `batch/v1` CronJob. The time zone, policy and limits are always written out. */
export function cronJobObject(
  reporter: Reporter,
  manifest: CronJobManifest,
  user: PodUser | undefined,
  calendar: Calendar,
): object {
  const { name, timezone = "UTC", suspended = false } = manifest;
  checkClockChanges(reporter, manifest, calendar);
  if (suspended) noteResume(reporter);
  return {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { name, labels: { ...LABELS, "app.kubernetes.io/name": name } },
    spec: {
      schedule: scheduleOf(reporter, manifest),
      timeZone: timezone,
      ...lateRunsOf(reporter, manifest),
      suspend: suspended,
      ...historyOf(reporter, manifest),
      jobTemplate: {
        metadata: { labels: { ...LABELS, "app.kubernetes.io/name": name } },
        spec: jobSpec(
          reporter,
          ["jobTemplate"],
          { name, user, schedule: manifest },
          manifest.jobTemplate,
        ),
      },
    },
  };
}

function noteResume(reporter: Reporter): void {
  reporter.warn("kubernetes.resume", ["suspended"], {
    message: "when the CronJob is resumed, Kubernetes starts the latest missed run",
    help: "set startingDeadlineSeconds to limit how late a run can start",
  });
}

/** How many Jobs are kept. Mesh keeps all by default, so the defaults of Kubernetes are shown. */
function historyOf(reporter: Reporter, manifest: CronJobManifest): object {
  const { successfulJobsHistoryLimit = 3, failedJobsHistoryLimit = 1 } = manifest;
  if (
    manifest.successfulJobsHistoryLimit === undefined ||
    manifest.failedJobsHistoryLimit === undefined
  ) {
    reporter.warn("kubernetes.history", ["schedule"], {
      message: "Kubernetes keeps only 3 successful Jobs and 1 failed Job of a schedule",
      help: "set successfulJobsHistoryLimit and failedJobsHistoryLimit to keep more",
    });
  }
  return { successfulJobsHistoryLimit, failedJobsHistoryLimit };
}
