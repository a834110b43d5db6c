import { checkInstant, checkNumber, checkObject, checkString, type Instant } from "@mesh/input";

/** The metadata that a run can read from its environment. An absent field sets no variable. */
export interface RunFacts {
  /** The name of the Job, or of the module's container. */
  readonly name: string;
  /** 1 for the first attempt. Attempts after an ignored failure count too. */
  readonly attempt: number;
  /** The same for every attempt of a run, and different for every other run. */
  readonly runId?: string | undefined;
  /** The occurrence that started the run; only scheduled work has one. */
  readonly scheduledAt?: Instant | undefined;
  /**
   * The missed occurrences that this run replaces: the first one, and how many. Counting stops at
   * the schedule's `missedScheduleLimit`, so there may have been more.
   */
  readonly standsFor?: { readonly firstAt: Instant; readonly count: number } | undefined;
  readonly taskId?: string | undefined;
  readonly namespace?: string | undefined;
  /** For a container in a module's manifest: the module's name, which becomes `MESH_MODULE`. */
  readonly module?: string | undefined;
}

/**
 * The environment variables that describe a run. A Job can use them to recognise a repeated
 * attempt, so that it does not do the same thing twice. `MESH_NAME` and `MESH_ATTEMPT` are always
 * set. The others are set if the value is known: `MESH_RUN_ID`, `MESH_SCHEDULED_AT` (RFC 3339 in
 * UTC), `MESH_MISSED_SINCE` (also RFC 3339), `MESH_MISSED_COUNT`, `MESH_TASK_ID`, `MESH_NAMESPACE`
 * and `MESH_MODULE`. Throws a `RangeError` or `TypeError` for an invalid instant.
 *
 * @example
 * runEnvironment({ name: "report", attempt: 2, runId: "j1" }).MESH_ATTEMPT; // "2"
 */
export function runEnvironment(facts: RunFacts): Readonly<Record<string, string>> {
  checkObject(facts, "facts");
  const { name, attempt, runId, scheduledAt, standsFor, taskId, namespace, module } = facts;
  return {
    MESH_NAME: checkString(name, "name"),
    MESH_ATTEMPT: String(checkNumber(attempt, "attempt")),
    ...(runId === undefined ? {} : { MESH_RUN_ID: runId }),
    ...(scheduledAt === undefined
      ? {}
      : { MESH_SCHEDULED_AT: formatInstant(scheduledAt, "scheduledAt") }),
    ...(standsFor === undefined
      ? {}
      : {
          MESH_MISSED_SINCE: formatInstant(standsFor.firstAt, "standsFor.firstAt"),
          MESH_MISSED_COUNT: String(checkNumber(standsFor.count, "standsFor.count")),
        }),
    ...(taskId === undefined ? {} : { MESH_TASK_ID: taskId }),
    ...(namespace === undefined ? {} : { MESH_NAMESPACE: namespace }),
    ...(module === undefined ? {} : { MESH_MODULE: module }),
  };
}

/** RFC 3339 in UTC, without milliseconds if they are zero, as in every occurrence. */
function formatInstant(at: Instant, argument: string): string {
  return new Date(checkInstant(at, argument)).toISOString().replace(".000Z", "Z");
}
