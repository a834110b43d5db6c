import { failure, type RunEnd, TEXT_LIMIT } from "../containers/exit-status.ts";
import {
  type ContainerResult,
  STOP_TEXTS,
  type SupervisedContainer,
  type SupervisorContext,
  supervise,
} from "../containers/lifecycle.ts";
import { maskSecretValues } from "../containers/mask-secrets.ts";
import type { ContainerSpec } from "../engine/engine.ts";
import { EngineError, messageOf } from "../engine/errors.ts";
import { containerName, type Owner } from "../engine/labels.ts";
import { lastCharacters } from "../engine/output.ts";
import { retry } from "../engine/retry.ts";
import type { Journal, OpenRun, StopReason } from "../journal/journal.ts";
import type { Log } from "../runtime/log.ts";
import type { ContainerSpecs } from "./container-spec.ts";
import { recordEnd, startedReport } from "./run-records.ts";
import type { StepSecrets } from "./step-secrets.ts";

/** A run's id: the same for one step on one node, and for no other. */
export function runIdOf(node: string, module: string, name: string): string {
  return `${node}.${module}.${name}`;
}

/** Runs of modules' containers that end by themselves: scheduled ones and run-once steps. */
export interface Runs {
  /**
   * Supervises a run that is in the journal, and records its end. Resolves with the end once it is
   * on disk; rejects only when the agent stops meanwhile. `containerId` is the container that was
   * found for it, if it was begun before.
   */
  track(run: OpenRun, containerId?: string): Promise<RunEnd>;
  /** Asks a run to end, with grace. Resolves when its end is recorded. */
  stop(runId: string, reason: StopReason): Promise<void>;
  /** Stops a scheduled run for an operator. A run that is not active is left alone. */
  cancel(runId: string): void;
  /** Records the end of a run of which no container is left. */
  close(run: OpenRun, end: RunEnd): void;
  /** The active runs on the whole host or for a module or for one container of it. */
  active(of?: { readonly module: string; readonly container?: string }): readonly ActiveView[];
  /** Resolves when all active runs have ended. */
  idle(): Promise<void>;
}

export interface ActiveView {
  readonly run: OpenRun;
  readonly stopping: boolean;
}

/** An occurrence younger than this is on time. */
export const ON_TIME_MS = 60_000;

interface Live {
  run: OpenRun;
  readonly supervised: SupervisedContainer;
  readonly ended: Promise<RunEnd>;
}

export interface RunsContext extends SupervisorContext {
  readonly journal: Journal;
  readonly specs: ContainerSpecs;
  readonly stepSecrets: StepSecrets;
  readonly log: Log;
  /** Called after something new is to be reported. */
  readonly onReport: () => void;
  /** The journal cannot be written: results could no longer be reported. */
  readonly onFatal: (error: unknown) => void;
}

export function createRuns(context: RunsContext): Runs {
  const active = new Map<string, Live>();
  return {
    track: (run, containerId) => {
      const known = active.get(run.runId);
      if (known !== undefined) return known.ended;
      const live = begin(context, run, containerId, () => active.delete(run.runId));
      active.set(run.runId, live);
      // Nobody may be waiting. It rejects when the agent stops, or when its records fail it.
      live.ended.catch((error: unknown) => {
        if (!context.signal.aborted) context.onFatal(error);
      });
      return live.ended;
    },
    stop: async (runId, reason) => {
      const live = active.get(runId);
      if (live === undefined) return;
      await live.supervised.stop(reason);
      await live.ended;
    },
    cancel: (runId) => {
      const live = active.get(runId);
      if (live?.run.kind !== "scheduled") return;
      live.supervised.stop("cancelled").catch((error: unknown) => {
        context.log.warn({ runId, reason: messageOf(error) }, "stop failed");
      });
    },
    close: (run, end) => {
      const facts = { finishedAt: context.clock.now(), output: undefined };
      context.journal.transaction(() => recordEnd(context, run, end, facts));
      context.onReport();
    },
    active: (of) =>
      [...active.values()]
        .filter(({ run }) => of === undefined || run.module === of.module)
        .filter(({ run }) => of?.container === undefined || run.resource.name === of.container)
        .map((live) => ({ run: live.run, stopping: live.supervised.isStopping() })),
    idle: async () => {
      await Promise.allSettled([...active.values()].map((live) => live.ended));
    },
  };
}

/** The owner that the container of a run is labelled with. */
function ownerOf(run: OpenRun): Owner {
  const { module, runId, resource } = run;
  const common = { module, container: resource.name, hash: resource.hash, runId };
  if (run.kind === "runOnce") return { kind: "runOnce", ...common, attempt: run.attempt };
  return {
    kind: "scheduled",
    ...common,
    schedule: resource.schedule ?? "",
    occurrenceAt: run.occurrenceAt ?? 0,
  };
}

/** Supervises a run, and records its end. */
function begin(
  context: RunsContext,
  run: OpenRun,
  containerId: string | undefined,
  onEnd: () => void,
): Live {
  const { clock } = context;
  let cancelLimit = (): void => undefined;
  let secretEnvironment: Readonly<Record<string, string>> = {};
  const newSpec = (): ContainerSpec => {
    secretEnvironment = context.stepSecrets.variablesOf(run.resource);
    return { ...specOf(context, run), ...(run.resource.secrets && { secretEnvironment }) };
  };
  const supervised = supervise(context, {
    id: run.runId,
    container: containerId ?? newSpec,
    earlierStop: run.stop,
    recordStop: (stop) => {
      live.run = { ...live.run, stop };
      context.journal.putRun(live.run);
    },
    checkStart: () => {
      if (containerId !== undefined) checkNotLate(run, clock.now());
    },
    onStarted: (id, startedAt) => {
      if (run.phase === "starting") {
        live.run = { ...run, phase: "running", containerId: id, startedAt };
        recordStart(context, live.run);
      }
      cancelLimit = limitTime(context, live);
    },
  });
  /** A variable's name can be longer than its value, so the result may exceed the limit. */
  const mask = (text: string): string => maskSecretValues(text, secretEnvironment);
  const ended = supervised.end
    .finally(() => cancelLimit())
    .then(({ end, ...result }) => {
      // An engine can quote the environment of a container that it cannot start.
      const message = end.message && mask(end.message).slice(0, TEXT_LIMIT);
      // Alerts quote the last lines, and the server may no longer know the values that the run had.
      const output = result.output && lastCharacters(mask(result.output), TEXT_LIMIT);
      const masked = { ...result, output, end: message ? { ...end, message } : end };
      return finish(context, live.run, masked);
    })
    .finally(onEnd);
  const live: Live = { run, supervised, ended };
  return live;
}

function specOf({ specs, log }: RunsContext, run: OpenRun) {
  const { module, resource, occurrenceAt, runId, attempt } = run;
  const spec = specs.forModule(run, ownerOf(run), {
    runId,
    attempt: 1,
    name: resource.name,
    ...(occurrenceAt === undefined ? {} : { scheduledAt: occurrenceAt }),
  });
  log.info({ module, container: resource.name, runId, attempt }, "run");
  return spec;
}

/** A run whose agent died before it could start is not started late. */
function checkNotLate({ occurrenceAt }: OpenRun, now: number): void {
  if (occurrenceAt === undefined || now - occurrenceAt < ON_TIME_MS) return;
  throw new EngineError("neverStarted", "the agent stopped before it could start the container");
}

function recordStart({ journal, clock, onReport }: RunsContext, run: OpenRun): void {
  journal.transaction(() => {
    journal.putRun(run);
    const started = startedReport(run, clock.now());
    if (started !== undefined) journal.addReport(started);
  });
  onReport();
}

/** The host's own limit, if it has one; counted from the start, however often adopted. */
function limitTime({ settings, clock, log }: RunsContext, { run, supervised }: Live): () => void {
  const { kind, startedAt, runId } = run;
  if (settings.maxRunSeconds === undefined || kind !== "scheduled" || startedAt === undefined) {
    return () => undefined;
  }
  const limitMs = settings.maxRunSeconds * 1000;
  const ranMs = Math.min(Math.max(0, clock.now() - startedAt), limitMs);
  return clock.after(limitMs - ranMs, () => {
    supervised.stop("deadlineExceeded").catch((error: unknown) => {
      log.warn({ runId, reason: messageOf(error) }, "stop failed");
    });
  });
}

/** Records the end, and removes the container in the end. */
function finish(context: RunsContext, run: OpenRun, supervised: ContainerResult): RunEnd {
  const { journal, clock, signal, engine, log, settings } = context;
  const end = withStopReason(supervised);
  // A run that had ended before the request keeps its own result.
  const isCancelled = supervised.stopReason === "cancelled" && supervised.wasStopped;
  journal.transaction(() => recordEnd(context, run, end, { ...supervised, isCancelled }));
  context.onReport();
  // If the create call got no response, remove the container by its name.
  const containerId = supervised.containerId ?? containerName(settings.host, ownerOf(run));
  retry(clock, signal, () => engine.remove(containerId)).catch((error: unknown) => {
    if (!signal.aborted) log.warn({ containerId, reason: messageOf(error) }, "remove failed");
  });
  return end;
}

/** Many programs exit with 0 when they are stopped, although their work is half done. */
function withStopReason({ end, stopReason: reason, wasStopped }: ContainerResult): RunEnd {
  if (reason === undefined || end.kind !== "code") return end;
  const { exitCode } = end;
  const message = STOP_TEXTS[reason];
  if (reason === "deadlineExceeded") return { ...failure(reason, message), exitCode };
  if (!wasStopped) return end;
  return exitCode === 0 ? { ...failure("unknown", message), exitCode } : { ...end, message };
}
