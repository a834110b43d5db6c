import {
  type Check,
  flag,
  instant,
  isInstant,
  mapOf,
  readPlain,
  text,
  utf8Length,
  variantOf,
  wholeNumber,
} from "@mesh/input";
import type { CancelEvent, JobEvent, TaskReport, TransitionEvent } from "../model/event.ts";
import {
  exitCode,
  failureReason,
  failureReasons,
  MAX_CODE,
  MAX_MESSAGE,
  MIN_CODE,
  message,
} from "./bounds.ts";
import { TransitionError } from "./errors.ts";

const MAX_DELAY_MS = 1e12;

const eventShape: Check = /* @__PURE__ */ shapeOfEvent();

/**
 * Parses an event from untyped data, such as the body of a request. A `stopped` report without an
 * exit code gets exit code 0; a `failed` one stays without, and `transitionJob` counts it as 1.
 * Throws a `TransitionError` that lists every problem. An unknown field is a problem too.
 */
export function parseJobEvent(value: unknown): JobEvent {
  const { copy, problems } = readPlain(value, eventShape);
  if (problems.length > 0) throw new TransitionError(problems);
  const event = copy as JobEvent;
  if (event.type !== "taskReported" || event.status !== "stopped") return event;
  return { ...event, exitCode: event.exitCode ?? 0 };
}

/** Whether this is a valid event. The check runs before each transition, so it must be cheap. */
export function isJobEvent(event: TransitionEvent): boolean {
  if (typeof event !== "object" || event === null) return false;
  if (!isInstant(event.at)) return false;
  switch (event.type) {
    case "taskAssigned":
      return isText(event.taskId) && isText(event.nodeId);
    case "taskReported":
      return isText(event.taskId) && isReport(event);
    case "retryRequested": {
      const { deadlineSeconds = 1 } = event;
      return Number.isSafeInteger(deadlineSeconds) && deadlineSeconds >= 1;
    }
    case "taskSnoozed":
      return isText(event.taskId) && isInstant(event.until) && isMessage(event.reason);
    case "cancelRequested":
      return isMessage((event as CancelEvent).message);
    case "deleteRequested":
    case "suspendRequested":
    case "resumeRequested":
    case "timeReached":
      return true;
    default:
      return false;
  }
}

function shapeOfEvent(): Check {
  const head = { at: instant, type: text };
  const request = mapOf(head);
  const report = { ...head, taskId: text, status: text };
  const begun = mapOf(report, { containerId: text });
  const causes = {
    isPermanent: flag,
    isWorkerError: flag,
    retryAfterMs: wholeNumber(0, MAX_DELAY_MS),
  };
  return variantOf("type", {
    taskAssigned: mapOf({ ...head, taskId: text, nodeId: text }),
    taskReported: variantOf("status", {
      running: begun,
      healthy: begun,
      stopped: mapOf(report, { exitCode, message }),
      failed: mapOf(report, { exitCode, reason: failureReason, message, ...causes }),
      removed: mapOf(report),
    }),
    cancelRequested: request,
    deleteRequested: request,
    suspendRequested: request,
    resumeRequested: request,
    timeReached: request,
  });
}

function isReport(report: TaskReport): boolean {
  switch (report.status) {
    case "running":
    case "healthy":
      return report.containerId === undefined || isText(report.containerId);
    case "stopped":
      return isExitCode(report.exitCode) && isMessage(report.message);
    case "failed":
      return (
        (report.exitCode === undefined || isExitCode(report.exitCode)) &&
        (report.reason === undefined || failureReasons.includes(report.reason)) &&
        (report.retryAfterMs === undefined || isDelay(report.retryAfterMs)) &&
        isMessage(report.message)
      );
    case "removed":
      return true;
    default:
      return false;
  }
}

function isText(value: unknown): boolean {
  return typeof value === "string" && value !== "";
}

function isMessage(value: string | undefined): boolean {
  if (value === undefined) return true;
  return typeof value === "string" && utf8Length(value) <= MAX_MESSAGE;
}

function isDelay(ms: number): boolean {
  return Number.isInteger(ms) && ms >= 0 && ms <= MAX_DELAY_MS;
}

function isExitCode(value: number): boolean {
  return Number.isInteger(value) && value >= MIN_CODE && value <= MAX_CODE;
}
