import { type Instant, mapOf, numberFrom } from "@mesh/input";
import type { AttemptEnding } from "../jobs/transitions.ts";
import type { JobContext, Snoozed } from "../model/handler.ts";
import type { JobWrite } from "../model/records.ts";
import { check } from "../validation/input.ts";
import { type AttemptHandle, SNOOZE } from "./attempt.ts";
import { completeWithin } from "./complete.ts";
import { reporterOf } from "./progress.ts";
import { stepsOf } from "./steps.ts";

/** The functions of a handler's context, which are built when it first calls one. */
export interface Tools
  extends Pick<JobContext, "step" | "progress" | "log" | "snooze" | "complete"> {
  /** Stores the last steps and reports, and returns the ending as these functions changed it. */
  finish(
    ending: AttemptEnding,
    failureOf: (error: unknown) => AttemptEnding,
  ): Promise<AttemptEnding>;
}

export const NOT_COMMITTED =
  "the handler called complete, but that call failed or its transaction was not committed";
const snoozeShape = /* @__PURE__ */ mapOf({ seconds: /* @__PURE__ */ numberFrom(0, 366 * 86_400) });

export function toolsOf(handle: AttemptHandle, attemptNumber: number): Tools {
  const reporter = reporterOf(handle, attemptNumber);
  let snoozeUntil: Instant | undefined;
  let completing: Promise<JobWrite | undefined> | undefined;
  const steps = stepsOf(handle, () => completing !== undefined);
  return {
    step: steps.step as Tools["step"],
    progress: reporter.progress,
    log: reporter.log,
    snooze(options) {
      check(options, snoozeShape, "snooze received invalid options");
      snoozeUntil = handle.runtime.store.now() + Math.ceil(options.seconds * 1000);
      return SNOOZE as Snoozed;
    },
    async complete(options) {
      const [earlier, write] = [completing, completeWithin(handle, options)];
      completing = write.catch(() => earlier);
      await write;
      return options.result as never;
    },
    async finish(ending, failureOf) {
      // A middleware or the handler may have wrapped the error that a snoozed step threw.
      const hasFailed =
        ending.status !== "stopped" && ending.error !== SNOOZE && !steps.hasSnoozed();
      // Another attempt may follow, and must not repeat a step that is still running.
      const lateError = (hasFailed || snoozeUntil !== undefined) && (await steps.close());
      await reporter.close();
      const completion = await completing;
      if (lateError) return { ...failureOf(lateError), completion };
      if (hasFailed) return { ...ending, completion };
      // As a failure, it can never count as a late success.
      if (snoozeUntil !== undefined) return { status: "failed", snoozeUntil, completion };
      // Returning must not complete a Job whose writes were rolled back.
      return completing ? { status: "failed", message: NOT_COMMITTED, completion } : ending;
    },
  };
}
