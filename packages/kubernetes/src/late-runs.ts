// Kubernetes has one setting, the starting deadline, both for runs that were missed and for runs
// that are due during another. Of several late runs, it starts only the latest.

import type { CronJobManifest } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import type { Reporter } from "./reporter.ts";
import { findUse } from "./run-variables.ts";

/** The fields of a CronJob that decide whether a late run starts. */
interface LateRuns {
  readonly concurrencyPolicy: "Allow" | "Forbid" | "Replace";
  readonly startingDeadlineSeconds?: number;
}

/** Kubernetes checks schedules every 10 s. With a shorter deadline a run might never start. */
const SHORTEST_DEADLINE_SECONDS = 10;
/** With `missed: None`, a run can start up to this many seconds late. */
const ON_TIME_SECONDS = 60;

/** The concurrency policy and starting deadline that are closest to the manifest's. */
export function lateRunsOf(reporter: Reporter, manifest: CronJobManifest): LateRuns {
  const startingDeadlineSeconds = deadlineOf(reporter, manifest);
  const concurrencyPolicy = policyOf(reporter, manifest, startingDeadlineSeconds);
  checkBacklog(reporter, manifest);
  if (startingDeadlineSeconds === undefined) return { concurrencyPolicy };
  return { concurrencyPolicy, startingDeadlineSeconds };
}

/** The fields for `Skip` with `missed: None`, as in a module's scheduled container. */
export function skippingRuns(reporter: Reporter, path: Path): LateRuns {
  noteSkip(reporter, path, SHORTEST_DEADLINE_SECONDS);
  return { concurrencyPolicy: "Forbid", startingDeadlineSeconds: SHORTEST_DEADLINE_SECONDS };
}

function deadlineOf(reporter: Reporter, manifest: CronJobManifest): number | undefined {
  const { missed, concurrencyPolicy, startingDeadlineSeconds: given } = manifest;
  if (given !== undefined && given < SHORTEST_DEADLINE_SECONDS) {
    reporter.refuse("kubernetes.deadline", ["startingDeadlineSeconds"], {
      message: "Kubernetes checks every 10 s: with a shorter deadline a run might never start",
      found: String(given),
      help: "use 10 or more",
    });
  }
  if (given === undefined && concurrencyPolicy === "Skip") return SHORTEST_DEADLINE_SECONDS;
  return missed === "None" ? Math.min(given ?? ON_TIME_SECONDS, ON_TIME_SECONDS) : given;
}

function policyOf(
  reporter: Reporter,
  manifest: CronJobManifest,
  deadlineSeconds: number | undefined,
): LateRuns["concurrencyPolicy"] {
  const { concurrencyPolicy: policy = "Allow" } = manifest;
  const path = ["concurrencyPolicy"];
  switch (policy) {
    case "Allow":
    case "Forbid":
      return policy;
    case "Replace":
      reporter.warn("kubernetes.policy", path, {
        message: "Kubernetes can start the new run while the old one is still stopping",
        help: "if runs must never overlap, write concurrencyPolicy: Forbid",
      });
      return policy;
    case "Skip":
      if (!refuseSkip(reporter, path, manifest)) noteSkip(reporter, path, deadlineSeconds);
      return "Forbid";
    case "Queue":
      refusePolicy(reporter, policy, "Forbid, which starts only the latest of the waiting runs");
      return "Forbid";
    case "Supersede":
      refusePolicy(reporter, policy, "Replace, which does not wait for the old run to stop");
      return "Replace";
  }
}

function refusePolicy(reporter: Reporter, policy: string, nearest: string): void {
  reporter.refuse("kubernetes.policy", ["concurrencyPolicy"], {
    message: `Kubernetes has no policy ${policy}`,
    found: policy,
    help: `write concurrencyPolicy: ${nearest}`,
  });
}

/** Refuses `Skip` if the schedule also catches up on missed runs. Returns whether it did. */
function refuseSkip(reporter: Reporter, path: Path, manifest: CronJobManifest): boolean {
  const { missed, startingDeadlineSeconds = Infinity } = manifest;
  if (missed === "None" || startingDeadlineSeconds <= ON_TIME_SECONDS) return false;
  reporter.refuse("kubernetes.policy", path, {
    message: "Kubernetes cannot skip a run that is due during another, yet start a missed run",
    found: "Skip",
    help: "write concurrencyPolicy: Forbid to start both late, or missed: None to drop both",
  });
  return true;
}

function noteSkip(reporter: Reporter, path: Path, deadlineSeconds: number | undefined): void {
  reporter.warn("kubernetes.policy", path, {
    message:
      `Kubernetes skips by a deadline: a run can start up to ${deadlineSeconds} s late, ` +
      "and a run is also lost if the controller is later than that",
    help: "runs never overlap, so there is nothing to do",
  });
}

/** Refuses a schedule that needs every missed run, because it says so or uses the run's time. */
function checkBacklog(reporter: Reporter, manifest: CronJobManifest): void {
  const { missed, missedScheduleLimit = 1, concurrencyPolicy, jobTemplate } = manifest;
  if (missed === "Latest" || missed === "None") return;
  const waiting = concurrencyPolicy === "Forbid" ? " or had to wait" : "";
  const message = `Kubernetes starts only the latest of several runs that were missed${waiting}`;
  const help = "write missed: Latest if that is enough";
  const use = findUse("MESH_SCHEDULED_AT", ["jobTemplate"], jobTemplate);
  if (missed === "All" || missedScheduleLimit !== 1) {
    const field = missed === "All" ? "missed" : "missedScheduleLimit";
    reporter.refuse("kubernetes.backlog", [field], { message, help });
  } else if (use !== undefined) {
    const loss = `${message}, so the work for each earlier MESH_SCHEDULED_AT is lost`;
    reporter.refuse("kubernetes.backlog", use, { message: loss, help });
  } else {
    reporter.warn("kubernetes.backlog", ["schedule"], { message, help });
  }
}
