import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { type Diagnostic, describeProblems, type Instant, mapOf, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isSameJob, isStartedAnew } from "../jobs/transitions.ts";
import { isPermanentError, isStoreError, PermanentError, StoreError } from "../model/errors.ts";
import type { StepOptions } from "../model/handler.ts";
import { readJob } from "../model/job-state.ts";
import { inNeutralContext } from "../model/neutral-context.ts";
import { isActive } from "../model/phase.ts";
import { decodeOutcome, encodeOutcome } from "../model/values.ts";
import { partsOf } from "../stores/optional.ts";
import { duration, oneStart, startAtOf } from "../validation/durations.ts";
import { anyValue, check, keyName, satisfying } from "../validation/input.ts";
import { type AttemptHandle, leaseLost, SNOOZE } from "./attempt.ts";

const MAX_STEPS = 1_000;
const MAX_STEP_BYTES = 64 * 1024;
const RETRY_MS = 500;
/** A step that hangs must not keep a handler that has given up on it from being retried. */
const MAX_WAIT_MS = 600_000;

/** The characters of a name and key that the stored name repeats, to be read by people. */
const LABEL_LENGTH = 160;

type Step = (name: string, run: () => unknown, options?: StepOptions) => Promise<unknown>;

/** The work of a step without a result. It can ask whether another step has one. */
type Body = (isStored: (name: string) => boolean) => unknown;
type PlainStep = (name: string, run: Body) => Promise<unknown>;

/** What steps need to know of their attempt, and can ask of it. */
interface StepHost {
  /** Whether the attempt has called `complete`. */
  isCompleting(): boolean;
  snoozeUntil(at: Instant): void;
}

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

export function stepsOf(handle: AttemptHandle, host: StepHost): Steps {
  const runStep = withOptions(stepRunner(handle, host), handle, host);
  let running = 0;
  let hasSnoozed = false;
  let lateError: unknown;
  let onIdle: (() => void) | undefined;
  return {
    async step(name, run, options) {
      if (onIdle !== undefined && running === 0) {
        throw new Error(`the step ${quote(name)} did not start: its attempt has ended`);
      }
      running += 1;
      try {
        return await runStep(name, run, options);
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

/** Builds keys and delays from plain steps. A delay stores its due time as a step of its own. */
function withOptions(runStep: PlainStep, handle: AttemptHandle, host: StepHost): Step {
  const { now, remoteClock } = handle.runtime.store;
  const shared = new Map<string, Promise<unknown>>();
  const runShared = (name: string, run: Body): Promise<unknown> => {
    const earlier = shared.get(name);
    if (earlier !== undefined) return earlier;
    const result = runStep(name, run);
    shared.set(name, result);
    result.catch(() => shared.delete(name));
    return result;
  };
  return (name, run, options = {}) => {
    checkStep(name, run, options);
    const { key } = options;
    const stored = key === undefined ? name : storedName("key", name, key);
    const body: Body = async (isStored) => {
      if (remoteClock?.isStale()) await duringOutage(handle, () => remoteClock.refresh());
      const dueName = storedName("due", stored);
      // A stored due time holds, whatever the handler has computed this time.
      const wantedAt = isStored(dueName) ? undefined : requestedStart(name, options, now());
      if (wantedAt !== undefined && wantedAt <= now()) return run();
      const due = await runShared(dueName, () => new Date(wantedAt as Instant));
      const dueAt = Date.parse(due as string);
      if (dueAt <= now()) return run();
      host.snoozeUntil(dueAt);
      return SNOOZE;
    };
    return key === undefined ? runStep(stored, body) : runShared(stored, body);
  };
}

/** A readable name that only these parts have. It is stored, so its derivation must not change. */
function storedName(kind: "key" | "due", ...parts: readonly string[]): string {
  const label = parts
    .join(" ")
    .slice(0, LABEL_LENGTH)
    .replace(/[\p{Cc}\p{Cs}]/gu, " ");
  const hash = createHash("sha256").update(JSON.stringify(parts)).digest("base64url");
  return `${label} (${kind} ${hash.slice(0, 16)})`;
}

function stepRunner(handle: AttemptHandle, { isCompleting }: StepHost): PlainStep {
  const data = partsOf(handle.runtime.store).jobData;
  const used = new Set<string>();
  let loading: Promise<Map<string, string | undefined>> | undefined;
  return async (name, run) => {
    if (used.has(name)) {
      throw new PermanentError(
        `the step ${quote(name)} is used twice: give each step its own name, or a key`,
      );
    }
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
        const value = await run((other) => known.get(other) !== undefined);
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

const keyShape = /* @__PURE__ */ mapOf(
  {},
  { key: /* @__PURE__ */ satisfying((value) => typeof value === "string", "a string") },
  { open: true },
);
const optionsShape = /* @__PURE__ */ mapOf(
  {},
  { key: anyValue, delaySeconds: duration, startAt: anyValue },
);

/** When a step that is reached for the first time may start. Throws for invalid options. */
function requestedStart(name: string, options: StepOptions, now: Instant): Instant {
  try {
    for (const shape of [optionsShape, oneStart]) {
      check({ options }, mapOf({ options: shape }), "invalid options");
    }
    return startAtOf(options, now) ?? -Infinity;
  } catch (error) {
    throw new PermanentError(`the step ${quote(name)} cannot start: ${(error as Error).message}`);
  }
}

/** Checks only what is needed to find a stored step. */
function checkStep(name: unknown, run: unknown, options: unknown): void {
  const problems: Diagnostic[] = [];
  keyName(name, "/name", problems);
  keyShape(options, "/options", problems);
  if (problems.length > 0) throw new PermanentError(describeProblems("invalid step", problems));
  if (typeof run !== "function")
    throw new PermanentError(`the step ${quote(name)} needs a function, found ${quote(run)}`);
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
