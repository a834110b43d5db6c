import type { CronJobManifest } from "@mesh/declaration";
import type { Reporter } from "./reporter.ts";

type Path = readonly (string | number)[];
type Policy = NonNullable<CronJobManifest["concurrencyPolicy"]>;

/** Kubernetes checks schedules every 10 s. With a shorter deadline a run might never start. */
const SHORTEST_DEADLINE_SECONDS = 10;
/** With `missed: None`, a run can start up to this many seconds late. */
const ON_TIME_SECONDS = 60;

export function policyOf(
  reporter: Reporter,
  manifest: CronJobManifest,
): "Allow" | "Forbid" | "Replace" {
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
export function deadlineOf(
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
