import { admitSchedule, type CronExpression, formatCron, parseCron } from "@mesh/cron";
import type { CronJobManifest } from "@mesh/declaration";
import { jobSpec } from "./job.ts";
import { LABELS, type PodUser } from "./pod.ts";
import type { Reporter } from "./reporter.ts";

type Path = readonly (string | number)[];
type Policy = NonNullable<CronJobManifest["concurrencyPolicy"]>;

/** Kubernetes checks schedules every 10 s. With a shorter deadline a run might never start. */
const SHORTEST_DEADLINE_SECONDS = 10;
/** With `missed: None`, a run can start up to this many seconds late. */
const ON_TIME_SECONDS = 60;

/** A `batch/v1` CronJob. The time zone, policy and limits are always written out. */
export function cronJobObject(
  reporter: Reporter,
  manifest: CronJobManifest,
  user: PodUser | undefined,
): object {
  const { name, timezone = "UTC", suspended = false } = manifest;
  warnOfTime(reporter, manifest);
  return {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { name, labels: { ...LABELS, "app.kubernetes.io/name": name } },
    spec: {
      schedule: scheduleOf(reporter, manifest),
      timeZone: timezone,
      concurrencyPolicy: policyOf(reporter, manifest),
      ...deadlineOf(reporter, manifest),
      suspend: suspended,
      ...historyOf(reporter, manifest),
      jobTemplate: {
        metadata: { labels: { ...LABELS, "app.kubernetes.io/name": name } },
        spec: jobSpec(reporter, ["jobTemplate"], { name, user }, manifest.jobTemplate),
      },
    },
  };
}

/** The expression, after reporting each timing field that Kubernetes does not have. */
function scheduleOf(reporter: Reporter, manifest: CronJobManifest): string {
  const { everySeconds, everyWeeks, everyDays, monthlyPosition } = manifest;
  const { excludedDates, startAt, endAt, spreadSeconds } = manifest;
  // Without one of these, the CronJob would not even approximate the schedule.
  const essential = { everySeconds, everyWeeks, everyDays, monthlyPosition };
  const others = { excludedDates: excludedDates?.length, startAt, endAt, spreadSeconds };
  for (const [field, value] of Object.entries({ ...essential, ...others })) {
    if (!value) continue;
    (field in essential ? reporter.fail : reporter.refuse)("kubernetes.schedule", [field], {
      message: `Kubernetes has no equivalent of ${field}`,
      help: "use only a cron expression, and check the time in the container",
    });
  }
  if (everySeconds !== undefined) return "";
  if (manifest.dialect === undefined) return cronText(reporter, ["schedule"], manifest.schedule);
  return manifest.dialect === "kubernetes"
    ? manifest.schedule.trim()
    : dialectText(reporter, manifest);
}

/** The schedule of another dialect, if five fields can express it. */
function dialectText(reporter: Reporter, { schedule, dialect }: CronJobManifest): string {
  const admitted = admitSchedule(schedule, { dialect });
  const { expressions = [], seconds = [], years } = admitted.ok ? admitted.value : {};
  const [first, second, third] = expressions;
  const isPlain =
    years === undefined &&
    seconds.at(-1) === 0 &&
    expressions.every((rule) => !rule.monthlyPosition && !rule.monthDay);
  if (isPlain && first && !second) return cronText(reporter, ["schedule"], first.cron.source);
  if (
    isPlain &&
    first &&
    second &&
    !third &&
    isEveryWeekday(first.cron) &&
    isEveryDay(second.cron)
  ) {
    // Dates or weekdays, which is how Kubernetes reads two day fields without a `*`.
    const fields = formatCron(first.cron).split(" ");
    return fields.with(2, `${first.cron.dayOfMonth}`).with(4, `${second.cron.dayOfWeek}`).join(" ");
  }
  reporter.fail("kubernetes.schedule", ["schedule"], {
    message: "Kubernetes has no equivalent of seconds, years, L, W and #",
    found: JSON.stringify(schedule),
    help: "use five plain fields, and check the time in the container",
  });
  return "";
}

/**
 * The cron expression for Kubernetes. There a run starts if either day field matches, unless one of
 * them is `*`; `1-31` is not the same as `*`. So a day field with all values is written as `*`, and
 * an expression that restricts both day fields is refused.
 */
export function cronText(reporter: Reporter, path: Path, text: string): string {
  const cron = parseCron(text);
  const fields = formatCron(cron).split(" ");
  if (isEveryDay(cron)) fields[2] = "*";
  if (isEveryWeekday(cron)) fields[4] = "*";
  if (!isEveryDay(cron) && !isEveryWeekday(cron)) {
    reporter.refuse("kubernetes.and-days", path, {
      message: "Kubernetes starts a run if either day field matches; in Mesh both must match",
      found: JSON.stringify(text),
      help: "restrict only one of the two, and check the other in the container",
    });
  }
  return fields.join(" ");
}

function isEveryDay(cron: CronExpression): boolean {
  return cron.dayOfMonth.length === 31;
}

function isEveryWeekday(cron: CronExpression): boolean {
  return cron.dayOfWeek.length === 7;
}

function warnOfTime(
  reporter: Reporter,
  { timezone = "UTC", dst, suspended }: CronJobManifest,
): void {
  if (!/^(Etc\/)?UTC$/i.test(timezone)) {
    reporter.warn("kubernetes.daylight-saving", dst === undefined ? ["timezone"] : ["dst"], {
      message: "Kubernetes has its own rule for times that a clock change skips or repeats",
      help: "use UTC, or a time of day at which clocks do not change",
    });
  }
  if (suspended === true) {
    reporter.warn("kubernetes.resume", ["suspended"], {
      message: "when the CronJob is resumed, Kubernetes starts the latest missed run",
      help: "set startingDeadlineSeconds to limit how late a run can start",
    });
  }
}

function policyOf(reporter: Reporter, manifest: CronJobManifest): "Allow" | "Forbid" | "Replace" {
  const { concurrencyPolicy: policy = "Allow" } = manifest;
  const path = ["concurrencyPolicy"];
  switch (policy) {
    case "Allow":
    case "Replace":
      return policy;
    case "Forbid":
      reporter.warn("kubernetes.policy", path, {
        message: "Kubernetes starts only the latest of the runs that had to wait",
        help: "if one late run is enough, there is nothing to do",
      });
      return policy;
    case "Skip":
      warnOfSkip(reporter, path, manifest.startingDeadlineSeconds);
      return "Forbid";
    default:
      return refusePolicy(reporter, path, policy);
  }
}

/** Kubernetes skips a run only by missing its deadline, so one number decides both effects. */
export function warnOfSkip(reporter: Reporter, path: Path, deadlineSeconds?: number): void {
  if (deadlineSeconds === undefined) {
    reporter.warn("kubernetes.policy", path, {
      message:
        `Kubernetes skips runs by a deadline of ${SHORTEST_DEADLINE_SECONDS} s, ` +
        "so a run is also lost if its controller is that late",
      help: "if a late run is better than none, raise the exported startingDeadlineSeconds",
    });
    return;
  }
  reporter.warn("kubernetes.policy", path, {
    message:
      "Kubernetes does not skip a run that is due during another: " +
      `it starts when that one ends, up to ${deadlineSeconds} s late`,
    help: "runs still never overlap; a shorter startingDeadlineSeconds skips more of them",
  });
}

function refusePolicy(reporter: Reporter, path: Path, policy: Policy): "Forbid" | "Replace" {
  const nearest = policy === "Queue" ? "Forbid" : "Replace";
  reporter.refuse("kubernetes.policy", path, {
    message: `Kubernetes has no policy ${policy}`,
    found: policy,
    help: `${nearest} is similar, but ${
      policy === "Queue"
        ? "starts only the latest of the waiting runs"
        : "starts the new run before the old one has stopped"
    }`,
  });
  return nearest;
}

/** How late a run can start. Settings for several missed runs are refused: Kubernetes has none. */
function deadlineOf(
  reporter: Reporter,
  manifest: CronJobManifest,
): { startingDeadlineSeconds?: number } {
  const { missed, missedScheduleLimit, concurrencyPolicy, startingDeadlineSeconds } = manifest;
  const words = {
    message: "Kubernetes starts only the latest of several missed runs",
    help: "write missed: Latest if that is enough",
  };
  // The limit only has a meaning if all missed runs are started.
  const limited = missed === undefined && (missedScheduleLimit ?? 1) !== 1;
  if (missed === "All" || limited) {
    reporter.refuse("kubernetes.backlog", [limited ? "missedScheduleLimit" : "missed"], words);
  } else if (missed === undefined) {
    reporter.warn("kubernetes.backlog", ["schedule"], words);
  }
  if (startingDeadlineSeconds === undefined) {
    if (concurrencyPolicy === "Skip") return { startingDeadlineSeconds: SHORTEST_DEADLINE_SECONDS };
    return missed === "None" ? { startingDeadlineSeconds: ON_TIME_SECONDS } : {};
  }
  if (missed === "None" && startingDeadlineSeconds > ON_TIME_SECONDS) {
    reporter.warn("kubernetes.backlog", ["missed"], {
      message: `Kubernetes starts the latest missed run, up to ${startingDeadlineSeconds} s late`,
      help: `to drop missed runs, set startingDeadlineSeconds to ${ON_TIME_SECONDS}`,
    });
  }
  if (startingDeadlineSeconds < SHORTEST_DEADLINE_SECONDS) {
    reporter.refuse("kubernetes.deadline", ["startingDeadlineSeconds"], {
      message: "Kubernetes checks every 10 s: with a shorter deadline a run might never start",
      found: String(startingDeadlineSeconds),
      help: "use 10 or more",
    });
  }
  return { startingDeadlineSeconds };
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
