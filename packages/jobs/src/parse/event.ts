import {
  type Check,
  flag,
  instant,
  isInstant,
  isPlainMap,
  mapOf,
  numberFrom,
  problem,
  quote,
  readPlain,
  text,
  toEpochMs,
  variantOf,
  type When,
} from "@mesh/input";
import type {
  CancelEvent,
  JobEvent,
  StopEvent,
  TaskReport,
  TransitionEvent,
} from "../model/event.ts";
import type { JobWaitFor } from "../model/job.ts";
import { MAX_SECONDS } from "../model/spec.ts";
import {
  exitCode,
  failureReason,
  failureReasons,
  fitDelayMs,
  fitExitCode,
  fitText,
  floorTime,
  message,
} from "./bounds.ts";
import { TransitionError } from "./errors.ts";

const TIME = "epoch milliseconds, a Date, an Instant or a ZonedDateTime";

const eventShape: Check = /* @__PURE__ */ shapeOfEvent();

/**
 * Parses an event from untyped data, such as the body of a request. Details such as a long message
 * are adjusted as `transitionJob` adjusts them. A `stopped` report without an exit code gets exit
 * code 0, unless it names a cause of failure; a `failed` one stays without, and `transitionJob`
 * counts it as 1.
 * Throws a `TransitionError` that lists every problem. An unknown field is a problem too, because a
 * misspelled `exitCode` would turn a failure into a success.
 */
export function parseJobEvent(value: unknown): JobEvent {
  const { copy, problems } = readPlain(isPlainMap(value) ? fitDetails(value) : value, eventShape);
  if (problems.length > 0) throw new TransitionError(problems);
  const event = copy as JobEvent;
  return event.type === "taskReported" ? withExitCode(event) : event;
}

/**
 * The report, with an exit code if it is a `stopped` report that has none. That code is 0, or 1 if
 * the report says that the task failed (`isPermanent` or `isWorkerError`).
 */
export function withExitCode<Time>(report: ReportEvent<Time> | StopEvent<Time>): ReportEvent<Time> {
  if (report.status !== "stopped" || report.exitCode !== undefined)
    return report as ReportEvent<Time>;
  return { ...report, exitCode: report.isPermanent || report.isWorkerError ? 1 : 0 };
}

type ReportEvent<Time> = Extract<JobEvent<Time>, { type: "taskReported" }>;

/**
 * Throws a `TransitionError` that names the first invalid field of an event. Values that can be
 * adjusted, such as a long message, pass. This runs before each transition, so it must be cheap.
 */
export function checkEvent(event: TransitionEvent<When> | StopEvent<When>): void {
  if (typeof event !== "object" || event === null) refuse("", "a job event", event);
  if (!isInstant(floorTime(event.at))) {
    refuse("/at", `${TIME}, within the years 0000 to 9999`, event.at);
  }
  switch (event.type) {
    case "taskAssigned":
      checkId(event.taskId, "/taskId");
      checkId(event.nodeId, "/nodeId");
      break;
    case "taskReported":
      checkId(event.taskId, "/taskId");
      checkReport(event);
      break;
    case "retryRequested": {
      const { deadlineSeconds: seconds = 1 } = event;
      const isPositive = typeof seconds === "number" && seconds > 0;
      if (!isPositive) refuse("/deadlineSeconds", "a positive number", seconds);
      break;
    }
    case "taskSnoozed":
      checkId(event.taskId, "/taskId");
      checkWaitEnd(event.until, "/until");
      checkOptional(event.reason, "/reason", "string");
      checkWaits(event.waits ?? []);
      break;
    case "cancelRequested":
      checkOptional((event as CancelEvent).message, "/message", "string");
      break;
    case "deleteRequested":
    case "suspendRequested":
    case "resumeRequested":
    case "timeReached":
      break;
    default:
      refuse("/type", "the type of a job event, such as taskReported", (event as JobEvent).type);
  }
}

function shapeOfEvent(): Check {
  const head = { at: instant, type: text };
  const request = mapOf(head);
  const report = { ...head, taskId: text, status: text };
  const begun = mapOf(report, { containerId: text });
  const ending = {
    exitCode,
    message,
    isPermanent: flag,
    isWorkerError: flag,
    retryAfterMs: numberFrom(0, MAX_SECONDS * 1000),
  };
  return variantOf("type", {
    taskAssigned: mapOf({ ...head, taskId: text, nodeId: text }),
    taskReported: variantOf("status", {
      running: begun,
      healthy: begun,
      stopped: mapOf(report, ending),
      failed: mapOf(report, { ...ending, reason: failureReason }),
      removed: mapOf(report),
    }),
    cancelRequested: mapOf(head, { message }),
    deleteRequested: request,
    suspendRequested: request,
    resumeRequested: request,
    timeReached: request,
  });
}

/**
 * The event with its time, exit code, message and delay brought within their limits. A value of the
 * wrong type stays unchanged, so that `eventShape` refuses it.
 */
function fitDetails(event: Readonly<Record<string, unknown>>): object {
  const { at, exitCode, message, retryAfterMs, containerId } = event;
  return {
    ...event,
    at: floorTime(at as When),
    ...(typeof exitCode === "number" && { exitCode: fitExitCode(exitCode) }),
    ...(typeof message === "string" && { message: fitText(message) }),
    ...(typeof retryAfterMs === "number" && { retryAfterMs: fitDelayMs(retryAfterMs) }),
    // JSON writes `NaN` as null, and a killed process has null as its exit code.
    ...(exitCode === null && { exitCode: 1 }),
    ...(message === null && { message: undefined }),
    ...(retryAfterMs === null && { retryAfterMs: undefined }),
    ...(containerId === "" && { containerId: undefined }),
  };
}

function checkReport(report: TaskReport | StopEvent<When>): void {
  switch (report.status) {
    case "running":
    case "healthy":
      checkOptional(report.containerId, "/containerId", "string");
      return;
    case "removed":
      return;
    case "stopped":
      break;
    case "failed":
      if (report.reason !== undefined && !failureReasons.includes(report.reason)) {
        refuse("/reason", `one of ${failureReasons.join(", ")}`, report.reason);
      }
      break;
    default: {
      const { status } = report as TaskReport;
      refuse("/status", "one of running, healthy, stopped, failed, removed", status);
    }
  }
  checkOptional(report.exitCode ?? undefined, "/exitCode", "number");
  checkOptional(report.message ?? undefined, "/message", "string");
  checkOptional(report.retryAfterMs ?? undefined, "/retryAfterMs", "number");
}

function checkWaits(waits: readonly JobWaitFor<When>[]): void {
  if (!Array.isArray(waits)) refuse("/waits", "a list", waits);
  for (const [i, wait] of waits.entries()) {
    const pointer = `/waits/${i}`;
    checkId(wait?.name, `${pointer}/name`);
    if (wait.kind === "message") {
      checkOptional(wait.key ?? undefined, `${pointer}/key`, "string");
      checkWaitEnd(wait.until, `${pointer}/until`);
    } else if (wait.kind !== "children") {
      refuse(`${pointer}/kind`, "message or children", wait.kind);
    } else {
      const { call, count, onFailure } = wait;
      checkId(call, `${pointer}/call`);
      if (!Number.isSafeInteger(count) || count < 0) {
        refuse(`${pointer}/count`, "a whole number from 0", count);
      }
      if (onFailure !== "Fail" && onFailure !== "Continue") {
        refuse(`${pointer}/onFailure`, "Fail or Continue", onFailure);
      }
    }
  }
}

function checkId(value: unknown, pointer: string): void {
  if (typeof value !== "string" || value === "") refuse(pointer, "a non-empty string", value);
}

function checkWaitEnd(value: unknown, pointer: string): void {
  const until = toEpochMs(value);
  if (typeof until !== "number" || Number.isNaN(until)) refuse(pointer, TIME, until);
}

function checkOptional(value: unknown, pointer: string, type: "string" | "number"): void {
  if (value !== undefined && typeof value !== type) refuse(pointer, `a ${type}`, value);
}

function refuse(pointer: string, expected: string, value: unknown): never {
  const found = quote(value);
  throw new TransitionError([problem("job.event", pointer, `must be ${expected}`, { found })]);
}
