import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";
import { type Diagnostic, describeProblems, type Instant, mapOf, quote } from "@mesh/input";
import { currentTask } from "@mesh/jobs";
import { isSameJob, isStartedAnew } from "../jobs/transitions.ts";
import { isPermanentError, PermanentError } from "../model/errors.ts";
import type { StepOptions } from "../model/handler.ts";
import { asMeshStep, isInStep } from "../model/handler-frame.ts";
import { readJob } from "../model/job-state.ts";
import { isActive } from "../model/phase.ts";
import type { JobRecord } from "../model/records.ts";
import { decodeOutcome, encodeOutcome } from "../model/values.ts";
import { waitAtMost } from "../runtime/clock.ts";
import { partsOf } from "../stores/custom/fallbacks.ts";
import type { JobDataEntry } from "../stores/job-data.ts";
import { duration, oneStart, startAtOf } from "../validation/durations.ts";
import { anyValue, check, keyName, satisfying } from "../validation/input.ts";
import { type AttemptHandle, leaseLost, SNOOZE } from "./attempt.ts";
import { duringOutage } from "./outage.ts";

const MAX_STEPS = 1_000;
const MAX_STEP_BYTES = 64 * 1024;
/** A step that hangs must not keep a handler that has given up on it from being retried. */
const MAX_WAIT_MS = 600_000;
/** A handler that catches this many snoozes and goes on is in an endless loop. */
const MAX_CAUGHT_SNOOZES = 200;

/** The characters of a name and key that the stored name repeats, to be read by people. */
const LABEL_LENGTH = 160;

type Step = (name: string, run: () => unknown, options?: StepOptions) => Promise<unknown>;

/** The work of a step without a result. It can ask whether another step has one. */
type Body = (isStored: (name: string) => boolean) => unknown;
/** Stores an entry, and what must be stored with it. False if the Job has changed. */
export type WriteEntry = (job: JobRecord, entry: JobDataEntry) => Promise<boolean>;
type PlainStep = (name: string, run: Body, write?: WriteEntry) => Promise<unknown>;

/** What steps need to know of their attempt, and can ask of it. */
interface StepHost {
  /** Whether the attempt has called `complete`. */
  isCompleting(): boolean;
  snoozeUntil(at: Instant): void;
}

/** The steps of one attempt. */
export interface Steps {
  readonly step: Step;
  /** A step without options, for use inside `track`. */
  readonly runPlain: PlainStep;
  /** Counts `run` as a running step. */
  track<T>(name: string, run: () => Promise<T>): Promise<T>;
  /** Watches the steps that run beside a wait, which begins now. */
  watchOthers(): {
    /** Call this where the wait is awaited: a step that does so cannot finish before it. */
    noteAwait(): void;
    /** Resolves when no step runs, except those that may contain the wait. */
    finished(): Promise<void>;
  };
  /** Makes all further steps throw the snooze, so that no `catch` around a wait runs one. */
  suspend(): void;
  isSuspended(): boolean;
  /** What a call returns while suspended. If the handler keeps catching that, its attempt ends. */
  refuse(): Promise<never>;
  /** Whether one of them has returned a snooze. */
  hasSnoozed(): boolean;
  /**
   * Waits until those that are running have been stored, and lets no more begin then. Returns the
   * first `PermanentError` that one of them threw meanwhile, which the handler did not wait for.
   */
  close(): Promise<unknown>;
}

export function stepsOf(handle: AttemptHandle, host: StepHost): Steps {
  const runPlain = stepRunner(handle, host);
  const runStep = withOptions(runPlain, handle, host);
  /** Each running step, with its name and key if the handler gave it a function. */
  const running = new Map<Promise<unknown>, string | undefined>();
  /** The steps whose function has been called. */
  const entered = new Set<string | undefined>();
  let hasSnoozed = false;
  let isSuspended = false;
  let lateError: unknown;
  let onIdle: (() => void) | undefined;
  let refusals = 0;
  const refuse = (): Promise<never> => {
    if (++refusals <= MAX_CAUGHT_SNOOZES) return Promise.reject(SNOOZE);
    handle.endAsSnoozed?.();
    return new Promise(() => {});
  };
  const track = async <T>(name: string, run: () => Promise<T>, label?: string): Promise<T> => {
    if (isSuspended) return refuse();
    if (onIdle !== undefined && running.size === 0) {
      throw new Error(`the step ${quote(name)} did not start: its attempt has ended`);
    }
    const result = (async () => run())();
    running.set(result, label);
    try {
      return await result;
    } catch (error) {
      hasSnoozed ||= error === SNOOZE;
      if (onIdle !== undefined && isPermanentError(error)) lateError ??= error;
      throw error;
    } finally {
      running.delete(result);
      if (running.size === 0) onIdle?.();
    }
  };
  return {
    async step(name, run, options = {}) {
      checkStep(name, run, options);
      const label = `${name}\n${options.key}`;
      const enter = (): unknown => {
        entered.add(label);
        return asMeshStep(run);
      };
      return track(name, () => runStep(name, enter, options), label);
    },
    runPlain,
    track,
    watchOthers() {
      const enclosing = new Set(entered);
      const finished = async (): Promise<void> => {
        for (;;) {
          // The code that follows a step begins its next one first.
          await setImmediate();
          const others = [...running].filter(([, label]) => !enclosing.has(label));
          if (others.length === 0) return;
          await Promise.allSettled(others.map(([result]) => result));
        }
      };
      return {
        noteAwait() {
          if (entered.size === enclosing.size || !isInStep()) return;
          for (const label of entered) enclosing.add(label);
        },
        finished: () => waitAtMost(finished(), MAX_WAIT_MS),
      };
    },
    suspend() {
      // The handler may already have ended, with an error of its own.
      isSuspended ||= onIdle === undefined;
    },
    isSuspended: () => isSuspended,
    refuse,
    hasSnoozed: () => hasSnoozed || isSuspended,
    async close() {
      const idle = new Promise<void>((resolve) => {
        onIdle = resolve;
      });
      if (running.size === 0) return undefined;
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
export function storedName(kind: "key" | "due" | "race", ...parts: readonly string[]): string {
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
  return async (name, run, write) => {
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
      if (!isCompleting()) await saveEntry(handle, { kind: "step", name, value: json }, write);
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
export function checkStepName(name: unknown, options: unknown, call = "step"): void {
  const problems: Diagnostic[] = [];
  keyName(name, "/name", problems);
  keyShape(options, "/options", problems);
  if (problems.length > 0) throw new PermanentError(describeProblems(`invalid ${call}`, problems));
}

function checkStep(name: unknown, run: unknown, options: unknown): void {
  checkStepName(name, options);
  if (typeof run !== "function")
    throw new PermanentError(`the step ${quote(name)} needs a function, found ${quote(run)}`);
}

/** A deadline or cancellation changes the Job's version, but the attempt keeps its lease. */
export async function saveEntry(
  handle: AttemptHandle,
  { kind, name, value }: Omit<JobDataEntry, "at">,
  write: WriteEntry = (...entry) => partsOf(handle.runtime.store).jobData.writeStep(...entry),
): Promise<void> {
  const { store } = handle.runtime;
  const entry = { kind, name, value, at: store.now() };
  let { record } = handle.attempt;
  while (!(await duringOutage(handle, () => write(record, entry)))) {
    const [stored] = await duringOutage(handle, () => store.loadJobs([record]));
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
