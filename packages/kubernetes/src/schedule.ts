import { admitSchedule, type CronExpression, formatCron, parseCron } from "@mesh/cron";
import type { CronJobManifest } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import type { Reporter } from "./reporter.ts";

/** The expression, after reporting each timing field that Kubernetes does not have. */
export function scheduleOf(reporter: Reporter, manifest: CronJobManifest): string {
  const { everySeconds, everyWeeks, everyDays, monthlyPosition } = manifest;
  const { excludedDates, startAt, endAt, spreadSeconds } = manifest;
  // Without one of these, the CronJob would not even approximate the schedule.
  const essential = { everySeconds, everyWeeks, everyDays, monthlyPosition };
  const others = { excludedDates: excludedDates?.length, startAt, endAt, spreadSeconds };
  for (const [field, value] of Object.entries({ ...essential, ...others })) {
    if (!value) continue;
    (field in essential ? reporter.fail : reporter.refuse)("kubernetes.schedule", [field], {
      message: `Kubernetes has no equivalent of ${field}`,
      help: `remove ${field}: use only a cron expression, and check the time in the container`,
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
