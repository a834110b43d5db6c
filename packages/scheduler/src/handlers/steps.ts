import { setTimeout as sleep } from "node:timers/promises";
import { type Diagnostic, describeProblems, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isSameJob, isStartedAnew } from "../jobs/transitions.ts";
import { isPermanentError, isStoreError, PermanentError, StoreError } from "../model/errors.ts";
import { readJob } from "../model/job-state.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { isActive } from "../model/phase.ts";
import { decodeOutcome, encodeOutcome } from "../model/values.ts";
import { partsOf } from "../stores/optional.ts";
import { keyName } from "../validation/input.ts";
import { type AttemptHandle, leaseLost, SNOOZE } from "./attempt.ts";

const MAX_STEPS = 1_000;
const MAX_STEP_BYTES = 64 * 1024;
const RETRY_MS = 500;
/** A step that hangs must not keep a handler that has given up on it from being retried. */
const MAX_WAIT_MS = 600_000;

type Step = (name: string, run: () => unknown) => Promise<unknown>;

/** The steps of one attempt. */
export interface Steps {
  readonly step: Step;
  /** Whether one of them has returned a snooze. */
  hasSnoozed(): boolean;
  /**
   * Waits until those that are running have been stored, and lets no more begin then. Returns the
   * first `PermanentError` that one of them threw meanwhile, which the handler did not wait for.
   */
  close(): Promise<unknown>;
}

/** `isCompleting` tells whether the attempt has called `complete`. */
export function stepsOf(handle: AttemptHandle, isCompleting: () => boolean): Steps {
  const runStep = stepRunner(handle, isCompleting);
  let running = 0;
  let hasSnoozed = false;
  let lateError: unknown;
  let onIdle: (() => void) | undefined;
  return {
    async step(name, run) {
      if (onIdle !== undefined && running === 0) {
        throw new Error(`the step ${quote(name)} did not start: its attempt has ended`);
      }
      running += 1;
      try {
        return await runStep(name, run);
      } catch (error) {
        hasSnoozed ||= error === SNOOZE;
        if (onIdle !== undefined && isPermanentError(error)) lateError ??= error;
        throw error;
      } finally {
        running -= 1;
        if (running === 0) onIdle?.();
      }
    },
    hasSnoozed: () => hasSnoozed,
    async close() {
      const idle = new Promise<void>((resolve) => {
        onIdle = resolve;
      });
      if (running === 0) return undefined;
      const timer = setTimeout(() => onIdle?.(), MAX_WAIT_MS).unref();
      await idle;
      clearTimeout(timer);
      return lateError;
    },
  };
}

function stepRunner(handle: AttemptHandle, isCompleting: () => boolean): Step {
  const data = partsOf(handle.runtime.store).jobData;
  const used = new Set<string>();
  let loading: Promise<Map<string, string | undefined>> | undefined;
  return async (name, run) => {
    checkStep(name, run, used);
    if (isCompleting()) throw new Error(`the step ${quote(name)} follows complete: move it before`);
    used.add(name);
    loading ??= duringOutage(handle, () => data.read(handle.attempt.record, "step")).then(
      (entries) => new Map(entries.map((entry) => [entry.name, entry.value])),
    );
    const known = await loading;
    let json = known.get(name);
    if (json === undefined) {
      if (known.set(name, undefined).size > MAX_STEPS) {
        throw new PermanentError(
          `a Job can have ${MAX_STEPS} steps: do more in each, or split the Job`,
        );
      }
      handle.signal().throwIfAborted();
      try {
        const value = await run();
        if (value === SNOOZE) throw value;
        json = encodeOutcome(value, MAX_STEP_BYTES);
      } catch (error) {
        // A failed step stored nothing, so the handler may try it again.
        used.delete(name);
        throw error;
      }
      // After `complete`, its transaction decides whether this work counts.
      if (!isCompleting()) await saveStep(handle, name, json);
    }
    const { value, error } = decodeOutcome(json);
    if (error === undefined) return value;
    throw new PermanentError(
      `the step ${quote(name)} finished, but its result was not stored: ${error}`,
    );
  };
}

function checkStep(name: unknown, run: unknown, used: ReadonlySet<unknown>): void {
  const problems: Diagnostic[] = [];
  keyName(name, "/name", problems);
  if (problems.length > 0) throw new PermanentError(describeProblems("invalid step", problems));
  if (typeof run !== "function")
    throw new PermanentError(`the step ${quote(name)} needs a function, found ${quote(run)}`);
  if (used.has(name))
    throw new PermanentError(`the step ${quote(name)} is used twice: give each step its own name`);
}

/** A deadline or cancellation changes the Job's version, but the attempt keeps its lease. */
async function saveStep(handle: AttemptHandle, name: string, value: string): Promise<void> {
  const { store } = handle.runtime;
  const entry = { kind: "step", name, value, at: store.now() } as const;
  let { record } = handle.attempt;
  while (!(await duringOutage(handle, () => partsOf(store).jobData.writeStep(record, entry)))) {
    const [stored] = await store.loadJobs([record]);
    const isOwn =
      stored !== undefined &&
      stored.version > record.version &&
      isActive(stored) &&
      isSameJob(stored, record) &&
      currentTask(readJob(stored)).id === currentTask(readJob(record)).id &&
      !isStartedAnew(readJob(record), readJob(stored));
    if (!isOwn) throw leaseLost(`the step ${quote(name)} was not stored`);
    record = stored;
  }
}

/**
 * Repeats a call while the store is down and the attempt lasts, so that no step runs twice for
 * that.
 */
async function duringOutage<T>({ signal }: AttemptHandle, call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await inNeutralContext(call);
    } catch (error) {
      if (!isStoreError(error) || signal().aborted) throw error;
      // The handler itself may be holding the lock or the last connection.
      if (error.code === "locked" || error.code === "poolExhausted") {
        throw new StoreError(
          error.code,
          error.reason,
          "call step outside your own transaction",
          error,
        );
      }
      await sleep(RETRY_MS);
    }
  }
}
