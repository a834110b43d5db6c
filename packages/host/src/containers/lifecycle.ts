import type { ContainerSpec, ContainerState, Engine } from "../engine/engine.ts";
import { EngineError, isEngineError, messageOf } from "../engine/errors.ts";
import { retry } from "../engine/retry.ts";
import type { StopReason } from "../journal/journal.ts";
import { type Clock, orAborted } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";
import {
  failure,
  isSuccess,
  type RunEnd,
  runEndOf,
  runEndOfError,
  TEXT_LIMIT,
} from "./exit-status.ts";
import type { Outputs } from "./log-collector.ts";
import { createStopper, type StopJournal } from "./stopper.ts";

/** A container that ends by itself, from its creation to its end: a task's or a module's. */
export interface SupervisedContainer {
  /** Rejects only when the agent ends before the container. */
  readonly end: Promise<ContainerResult>;
  /** Asks the container to end. The first reason counts, and the shortest grace. */
  stop(reason: StopReason, graceSeconds?: number): Promise<void>;
  isStopping(): boolean;
  /**
   * True for a minute from its exit, and as long for an adopted container that has not been seen to
   * run. The limit keeps an engine that cannot report the end from holding up a deadline.
   */
  mayHaveExited(): boolean;
}

export const STOP_TEXTS: Readonly<Record<StopReason, string>> = {
  removed: "stopped, because it is no longer declared",
  replaced: "stopped, because its declaration changed",
  deadlineExceeded: "stopped, because it ran longer than this host allows",
  nodeLost: "stopped, because the node could not renew its lease",
  agentStops: "stopped, because the host stops all its containers",
  cancelled: "stopped, because it was cancelled",
};

/** An exit time can come from a file's timestamp, which is rounded down. */
export const EXIT_TIME_ERROR_MS = 1000;

const MAX_ENDING_MS = 60_000;

const INTERRUPTED_TEXT =
  "it was stopped from outside, or the engine or machine restarted before its end was seen, " +
  "so exit code 0 does not show that it finished";

export interface ContainerResult {
  readonly end: RunEnd;
  /** Why it was asked to end, if it was. */
  readonly stopReason: StopReason | undefined;
  /** Whether that request may have come before its exit, and so caused it. */
  readonly wasStopped: boolean;
  readonly finishedAt: number;
  /** From its start to its exit, if the engine knows both. */
  readonly ranMs: number | undefined;
  /** The last of what it printed. */
  readonly output: string | undefined;
  /** `undefined` if no container is known to have been created. */
  readonly containerId: string | undefined;
}

/** What differs between the containers of tasks and of modules. */
export interface Work extends StopJournal {
  /** The id of the task or run. */
  readonly id: string;
  /** The id of an existing container, or a function that returns the spec of a new one. */
  readonly container: string | ((signal: AbortSignal) => ContainerSpec | Promise<ContainerSpec>);
  /** Fails a new container with the signal's reason, unless its start has been requested. */
  readonly giveUp?: AbortSignal;
  /** Throws if the container must not start any more. */
  readonly checkStart?: () => void;
  readonly onCreated?: (containerId: string) => void;
  /** Called once the container runs or has run, also if an earlier agent has started it. */
  readonly onStarted: (containerId: string, startedAt: number) => void;
}

export interface SupervisorContext {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly settings: HostSettings;
  readonly log: Log;
  readonly outputs: Outputs;
  /** Aborts when the agent ends; containers go on. */
  readonly signal: AbortSignal;
}

/** Creates the container unless it is there, starts it unless it has run, and waits for its end. */
export function supervise(context: SupervisorContext, work: Work): SupervisedContainer {
  const { engine, clock, signal, outputs } = context;
  let containerId = typeof work.container === "string" ? work.container : undefined;
  let isStarted = false;
  let exitSeenAt = containerId === undefined ? -Infinity : clock.elapsed();
  const stopper = createStopper(context, work);
  let stopReason = work.earlierStop?.reason;
  let stopRequestedAt = work.earlierStop?.requestedAt ?? Number.POSITIVE_INFINITY;
  let grace = context.settings.stopGraceSeconds;
  /** Aborts on a stop request, which ends the wait for the image. */
  const unwanted = new AbortController();
  const checkWanted = (): void => {
    if (stopReason !== undefined) throw new EngineError("neverStarted", STOP_TEXTS[stopReason]);
  };
  const requestStop = async (): Promise<void> => {
    const id = containerId;
    // Before it has started, the start itself checks the stop reason.
    if (id === undefined || !isStarted || stopReason === undefined) return;
    await stopper.stop(id, { reason: stopReason, requestedAt: stopRequestedAt }, grace);
  };
  const { giveUp = new AbortController().signal } = work;
  const create = async (specOf: Exclude<Work["container"], string>): Promise<string> => {
    const any = AbortSignal.any([unwanted.signal, signal, giveUp]);
    const spec = await specOf(any);
    await pullImage(context, spec, any).catch((error: unknown) => {
      checkWanted();
      throw error;
    });
    checkWanted();
    const creating = engine.create(spec);
    containerId = await orAborted(creating, giveUp).catch((error: unknown) => {
      // An engine that was frozen still creates it when it continues.
      creating.then(engine.remove).catch(() => undefined);
      throw error;
    });
    work.onCreated?.(containerId);
    return containerId;
  };
  const start = async (): Promise<string> => {
    const { container } = work;
    giveUp.throwIfAborted();
    const id = typeof container === "string" ? container : await create(container);
    const found = await ensureRunning(context, id, giveUp, () => {
      checkWanted();
      work.checkStart?.();
    });
    isStarted = true;
    if (found?.phase !== "exited") exitSeenAt = -Infinity;
    work.onStarted(id, found?.startedAt ?? clock.now());
    void requestStop().catch(() => undefined);
    return id;
  };
  const track = async (): Promise<ContainerResult> => {
    let end: RunEnd;
    let finishedAt: number | undefined;
    let ranMs: number | undefined;
    let wasStopped = false;
    try {
      const id = await start();
      outputs.follow(work.id, id);
      const state = await engine.wait(id, signal);
      exitSeenAt = clock.elapsed();
      const times = state.phase === "exited" ? state : undefined;
      finishedAt = times?.finishedAt;
      if (finishedAt !== undefined && times?.startedAt !== undefined)
        ranMs = finishedAt - times.startedAt;
      end = state.phase === "exited" ? runEndOf(state.exit) : failure("unknown", "it did not end");
      wasStopped = stopRequestedAt <= (finishedAt ?? clock.now()) + EXIT_TIME_ERROR_MS;
      if (isSuccess(end) && !wasStopped && (await wasInterrupted(context, id, unwanted.signal))) {
        end = failure("unknown", INTERRUPTED_TEXT);
      }
    } catch (error) {
      signal.throwIfAborted();
      end = runEndOfError(error);
    } finally {
      stopper.close();
    }
    const reason = stopReason;
    await outputs.finish(work.id, { wasStopped });
    const hasGivenUp = giveUp.aborted && !isStarted;
    const output = hasGivenUp ? undefined : await lastOutput(engine, containerId);
    signal.throwIfAborted();
    finishedAt ??= clock.now();
    return { end, stopReason: reason, wasStopped, finishedAt, ranMs, output, containerId };
  };
  return {
    end: track(),
    stop: (reason, graceSeconds = grace) => {
      stopReason ??= reason;
      stopRequestedAt = Math.min(stopRequestedAt, clock.now());
      grace = Math.min(grace, graceSeconds);
      unwanted.abort();
      return requestStop();
    },
    isStopping: () => stopReason !== undefined,
    mayHaveExited: () => clock.elapsed() - exitSeenAt < MAX_ENDING_MS,
  };
}

function pullImage(
  { engine, log }: SupervisorContext,
  { image, imagePullPolicy: policy }: ContainerSpec,
  signal: AbortSignal,
): Promise<void> {
  const onFallback = (reason: string): void => {
    log.warn({ image, reason }, "pull failed; using the local image");
  };
  return orAborted(engine.ensureImage(image, { policy, signal, onFallback }), signal);
}

/**
 * Starts a container that was created and never ran; one that ran or runs is left as it is, so that
 * nothing is started twice. `beforeStart` may throw to prevent the start. Returns what was found of
 * a container that had been started before.
 */
async function ensureRunning(
  { engine, clock, signal }: SupervisorContext,
  id: string,
  giveUp: AbortSignal,
  beforeStart: () => void,
): Promise<Exclude<ContainerState, { phase: "created" }> | undefined> {
  const inspect = () => retry(clock, signal, () => engine.inspect(id));
  const found = await orAborted(inspect(), giveUp);
  if (found?.phase !== "created") return found;
  beforeStart();
  try {
    await engine.start(id);
    return undefined;
  } catch (error) {
    // A missing response is not yet a failure: the engine may have started it anyway.
    if (!isEngineError(error) || error.code !== "unavailable") throw error;
    const after = await inspect();
    // One that is gone may have run, so its end is unknown and counts as a failure.
    if (after?.phase !== "created") return after;
    // The request could otherwise still start it, beside its retry.
    await retry(clock, signal, () => engine.remove(id));
    throw error;
  }
}

/** Asks until there is an answer. After a request to stop, no answer counts as an interruption. */
function wasInterrupted(
  { engine, clock, log, signal }: SupervisorContext,
  containerId: string,
  unwanted: AbortSignal,
): Promise<boolean> {
  let hasWarned = false;
  const ask = async (): Promise<boolean> => {
    try {
      return (await engine.wasInterrupted?.(containerId)) === true;
    } catch (error) {
      if (unwanted.aborted) return true;
      const fields = { containerId, reason: messageOf(error) };
      if (!hasWarned) log.warn(fields, "cannot tell yet whether the container finished its work");
      hasWarned = true;
      throw error;
    }
  };
  return orAborted(retry(clock, signal, ask), signal);
}

async function lastOutput(engine: Engine, id: string | undefined): Promise<string | undefined> {
  if (id === undefined) return undefined;
  const text = await engine.outputTail(id, TEXT_LIMIT).catch(() => "");
  return text === "" ? undefined : text;
}
