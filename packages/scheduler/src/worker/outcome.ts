import { currentTask } from "@mesh/jobs";
import { NOT_COMMITTED } from "../handlers/tools.ts";
import { readJob } from "../model/job-state.ts";
import { headlineOf, messageOf } from "../model/thrown.ts";
import type { AttemptResult } from "../runtime/context.ts";
import type { Running } from "./state.ts";

type Facts = Pick<Running, "ending" | "stored" | "abortReason" | "isInterrupted">;

const DEADLINE = { type: "deadlineExceeded", message: "its deadline has passed" };
const LEASE_LOST = { type: "leaseLost", message: "its lease was lost" };

/** The outcome of an attempt. The stored Job decides, whatever the handler returned or threw. */
export function resultOf({ ending, stored, abortReason, isInterrupted }: Facts): AttemptResult {
  const cause = (abortReason as { code?: string } | undefined)?.code;
  if (stored?.status === "succeeded") return { outcome: "succeeded" };
  if (stored?.status === "cancelled" || cause === "cancelled") return { outcome: "cancelled" };
  const hasSnoozed = ending?.snoozeUntil !== undefined;
  if (hasSnoozed && stored && currentTask(readJob(stored)).snoozedAt !== undefined) {
    return { outcome: "snoozed" };
  }
  const exception =
    ending !== undefined && "error" in ending
      ? { ...headlineOf(ending.error), stack: messageOf(ending.error) }
      : undefined;
  if (cause === "deadline") return { outcome: "failed", error: DEADLINE, exception };
  if (cause === "stopping") return { outcome: "interrupted" };
  if (isInterrupted || stored === undefined) {
    return { outcome: "lost", error: LEASE_LOST, exception };
  }
  if (exception !== undefined) {
    const error = { type: exception.name, message: exception.message };
    return { outcome: "failed", error, exception };
  }
  if (ending?.status === "failed" && ending.message === NOT_COMMITTED) {
    return { outcome: "failed", error: { type: "notCommitted", message: NOT_COMMITTED } };
  }
  // Otherwise only a deadline that another process has noticed turns a return into a failure.
  return { outcome: "failed", error: DEADLINE };
}
