import { convertTimings, dialectStarts } from "@mesh/cron/crontab";
import type { Head } from "../model/draft.ts";
import type { Bundle, Subject } from "./bundle.ts";
import { type FieldReader, leaveOutAt } from "./field-reader.ts";
import { withoutAbsent, workOf } from "./job.ts";

/**
 * Reads the `spec` of a CronJob into its draft. It becomes two CronJobs if Kubernetes starts it
 * when either day field matches: one for the dates, and one for the weekdays on all other dates.
 */
export function readCronJob(spec: FieldReader, subject: Subject, bundle: Bundle): void {
  const { draft, name } = subject;
  const text = spec.text("schedule") ?? "";
  const [first, second] = convertTimings(text, { dialect: "kubernetes" });
  const line = second === undefined ? first : undefined;
  const notes = line?.notes ?? [
    { severity: "error", message: "there is no schedule", help: undefined, advice: undefined },
  ];
  for (const { severity, message, help = "write five fields", advice } of notes) {
    const obstacle = { code: "kubernetes.schedule", message, help, ...(advice && { advice }) };
    if (severity !== "error") draft.notes.push(message);
    else leaveOutAt(draft, ["spec", "schedule"], obstacle);
  }
  const named = spec.text("timeZone") ?? line?.timeZone ?? subject.timeZone;
  if (named === undefined)
    draft.notes.push("its zone is UTC, as in most clusters; --tz names another");
  const timeZone = named ?? "UTC";
  const policy = spec.text("concurrencyPolicy") ?? "Allow";
  const fields = {
    timezone: /^(?:Etc\/)?UTC$/.test(timeZone) ? undefined : timeZone,
    concurrencyPolicy: policy === "Allow" ? undefined : (policy as "Forbid" | "Replace"),
    // Kubernetes starts only the latest of several missed runs.
    missed: "Latest",
    startingDeadlineSeconds: spec.number("startingDeadlineSeconds"),
    suspended: spec.flag("suspend") || undefined,
    successfulJobsHistoryLimit: spec.number("successfulJobsHistoryLimit") ?? 3,
    failedJobsHistoryLimit: spec.number("failedJobsHistoryLimit") ?? 1,
  } as const;
  const jobTemplate = spec.map("jobTemplate");
  jobTemplate.skip("metadata");
  draft.work = workOf(jobTemplate.map("spec"), subject, policy === "Allow");
  draft.heads = (line?.timings ?? []).map((timing, index): Head => {
    const own = index === 0 ? name : bundle.secondName(name);
    return withoutAbsent({ kind: "CronJob", name: own, ...timing, ...fields });
  });
  // The start times of an interval in Kubernetes depend on when it was created.
  if (line?.schedule === undefined || line.expressions.length === 0) return;
  const { schedule } = line;
  draft.startsThere = (search) =>
    dialectStarts(schedule, { dialect: "kubernetes", ...search, timeZone });
}
