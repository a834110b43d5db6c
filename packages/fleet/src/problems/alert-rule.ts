// The one rule for alerts about scheduled work: which incident of a CronJob or of a module's
// scheduled step is notified, as which type, and in which words.
import { explainReason } from "@mesh/concurrency";
import type { Notice } from "../model/notice.ts";

/** A module's scheduled container on one node. */
export type Step = Readonly<Record<"node" | "module" | "container", string>>;

/** What has a schedule. */
export type Scheduled = Step | Readonly<Record<"namespace" | "schedule", string>>;

/** Occurrences in a row that did not run. */
export type Occurrences = Readonly<Record<"count" | "firstAt" | "lastAt", number>>;

export type Incident =
  | { readonly kind: "failed"; readonly run: string; readonly reason?: string | undefined }
  | ({ readonly kind: "missed"; readonly reason: string } & Omit<Occurrences, "firstAt">)
  /** An active run has made the schedule skip these. */
  | ({ readonly kind: "skipped" } & Occurrences)
  /** The occurrence of `at` has been neither started nor given up. */
  | { readonly kind: "overdue"; readonly at: number; readonly reason: string }
  | { readonly kind: "overrun"; readonly reason: string }
  /** Its lag keeps growing, or its runs are all replaced. */
  | { readonly kind: "lagging"; readonly reason: string }
  | { readonly kind: "keepingUp" }
  | { readonly kind: "succeeded"; readonly run: string }
  /** The run of a notified blockage has ended without a failure. */
  | { readonly kind: "unblocked"; readonly run: string };

/** A notice before it is queued. */
export type Alert = Omit<Notice, "id">;

/** So many skipped occurrences in a row are notified. */
export const NOTIFIED_SKIPS = 3;
/** A nightly schedule must not wait days for its third skip. */
const SKIP_NOTICE_MS = 5 * 60_000;

/** Whether the skips that an active run has caused are due for a notification. */
export const areSkipsNotified = ({ count, firstAt }: Occurrences, now: number): boolean =>
  count >= NOTIFIED_SKIPS || firstAt <= now - SKIP_NOTICE_MS;

/** The notice of an incident. */
export function alertOf(subject: Scheduled, incident: Incident): Alert {
  const { predicate, type, stepType = type, ...details } = describe(incident);
  if ("schedule" in subject) {
    const { namespace, schedule } = subject;
    const message = `CronJob ${namespace}/${schedule} ${predicate}`;
    const run = "run" in incident && { run: incident.run };
    return { type, message, namespace, schedule, ...run, ...details };
  }
  // The field `run` names a Job, which a step does not have.
  const { node, module, container } = subject;
  const message = `Container ${container} of ${module} on ${node} ${predicate}`;
  const names = { namespace: "", schedule: "", node, module, container };
  return { type: stepType, message, ...names, ...details };
}

/** Continues "has failed". */
export const becauseOf = (reason: string | undefined): string =>
  reason === undefined ? "" : `, ${reason.startsWith("exit code") ? "with" : "because"} ${reason}`;

interface Description extends Pick<Notice, "type" | "occurrence" | "reason"> {
  readonly predicate: string;
  /** The type for a step, where receivers subscribe to one of its own. */
  readonly stepType?: Notice["type"];
}

const iso = (at: number): string => new Date(at).toISOString();

function describe(incident: Incident): Description {
  switch (incident.kind) {
    case "failed": {
      const { run, reason } = incident;
      const predicate = `has failed: ${run}${becauseOf(reason)}`;
      return { type: "failed", stepType: "container-failed", predicate, reason };
    }
    case "missed": {
      const { count, lastAt, reason } = incident;
      const at = iso(lastAt);
      const what = count === 1 ? `its occurrence of ${at}` : `${count} occurrences up to ${at}`;
      const predicate = `did not run ${what}, because ${reason}`;
      return { type: "missed", predicate, occurrence: at, reason };
    }
    case "skipped": {
      const { count, firstAt, lastAt } = incident;
      const isRepeated = count >= NOTIFIED_SKIPS;
      const [occurrence, reason] = [iso(isRepeated ? lastAt : firstAt), explainReason("activeRun")];
      const times = isRepeated
        ? `${count === 3 ? "three" : count} times in a row, the last time `
        : "";
      const predicate = `was skipped ${times}at ${occurrence}, because ${reason}`;
      return { type: "missed", stepType: "container-blocked", predicate, occurrence, reason };
    }
    case "overdue": {
      const [occurrence, reason] = [iso(incident.at), incident.reason];
      const predicate = `is overdue since ${occurrence}: ${reason}`;
      return { type: "overdue", predicate, occurrence, reason };
    }
    case "overrun":
      return {
        type: "overdue",
        predicate: `is overdue: ${incident.reason}`,
        reason: incident.reason,
      };
    case "lagging": {
      const { reason } = incident;
      return { type: "overdue", predicate: `does not keep up: ${reason}`, reason };
    }
    case "keepingUp":
      return { type: "recovered", predicate: "has recovered: it keeps up again" };
    case "succeeded":
      return { type: "recovered", predicate: `has recovered: ${incident.run} succeeded` };
    case "unblocked":
      return { type: "recovered", predicate: `has recovered: its run ${incident.run} has ended` };
  }
}

/** What stands for a step where a CronJob has its uid. The triggers on its runs write the same. */
export const stepUid = ({ node, module, container }: Step): string =>
  `container:${node}/${module}/${container}`;

/** The step that a uid stands for, if it is not a CronJob's. */
export function stepOf(uid: string): Step | undefined {
  const [, node, module = "", container = ""] = /^container:(.+)\/(.+)\/(.+)$/.exec(uid) ?? [];
  return node === undefined ? undefined : { node, module, container };
}
