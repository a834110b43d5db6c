import type { PollAnswer, TaskAssignment, TaskReport } from "@mesh/protocol";
import { failure, taskReportOf } from "../containers/exit-status.ts";
import {
  type ContainerResult,
  STOP_TEXTS,
  type SupervisedContainer,
  type SupervisorContext,
  supervise,
  type Work,
} from "../containers/lifecycle.ts";
import { maskSecretValues } from "../containers/mask-secrets.ts";
import { messageOf } from "../engine/errors.ts";
import { containerName } from "../engine/labels.ts";
import { retry } from "../engine/retry.ts";
import type { Journal, StopReason, TaskRecord } from "../journal/journal.ts";
import { momentAgo } from "../runtime/clock.ts";
import type { Log } from "../runtime/log.ts";
import { type TaskSpecContext, taskSpec } from "./container-spec.ts";
import { endMomentOf } from "./end-moment.ts";

/** The tasks that the server has given to this node. */
export interface Tasks {
  /**
   * Starts and stops the tasks in a response; a full response also ends all others. Returns whether
   * all were accepted: without a lease no task starts.
   */
  take(response: Pick<PollAnswer, "isWhole" | "tasks">): boolean;
  /** Tasks that the server has asked to stop, and whose end it does not know yet. */
  stopping(): readonly string[];
  /** Tasks that may have ended, and whose end the server does not know yet. */
  ending(): readonly string[];
  /** Goes on with a task whose container was found after a restart. */
  adopt(taskId: string, containerId: string): void;
  /** Ends a task of the journal whose container is gone. */
  lost(taskId: string): void;
  /** Stops the containers of all tasks, or of those named. */
  stopAll(
    reason: "nodeLost" | "agentStops",
    graceSeconds: number,
    taskIds?: readonly string[],
  ): Promise<void>;
  /** Removes the containers of tasks whose end the server now knows. */
  afterAcknowledgement(): void;
}

/** Whether the node can run work. */
export interface NodeHealth {
  /** Aborts with the reason when the node is unhealthy, or becomes so. */
  whileHealthy(): AbortSignal;
  /** Checks a healthy node now, also whether it can start a container. */
  recheck(): Promise<void>;
}

export interface TasksContext extends TaskSpecContext, SupervisorContext {
  readonly journal: Journal;
  readonly log: Log;
  readonly health: NodeHealth;
  /** Whether the lease allows work to go on. */
  readonly holdsLease: () => boolean;
  readonly onReport: () => void;
  /** Sends a heartbeat now; its response says when the task's deadline is. */
  readonly onNearDeadline: () => void;
  readonly onFatal: (error: unknown) => void;
}

type Variables = Readonly<Record<string, string>>;

export function createTasks(context: TasksContext): Tasks {
  const { journal } = context;
  const active = createActiveTasks(context);
  const acknowledged = createAcknowledged(context);
  const unwanted = new Set<string>();
  const isFresh = (taskId: string): boolean => {
    if (active.has(taskId)) return false;
    const stored = journal.task(taskId);
    return stored === undefined || stored.phase === "starting";
  };
  /** Returns whether the task has begun, now or before. */
  const start = (assignment: TaskAssignment): boolean => {
    const { taskId, disconnectToleranceSeconds, isIrreplaceable } = assignment;
    noteTolerance(journal, assignment);
    if (assignment.isDeadlineNear) context.onNearDeadline();
    if (!isFresh(taskId)) return true;
    if (!context.holdsLease()) return false;
    if (assignment.isLate) {
      const late = failure("engineError", "the node was away when it was given the run");
      recordEnd(context, { taskId, phase: "starting" }, taskReportOf(late));
      return true;
    }
    journal.putTask({ taskId, phase: "starting", disconnectToleranceSeconds, isIrreplaceable });
    const specOf: Work["container"] = (signal) => {
      context.log.info({ taskId, job: assignment.jobName }, "task");
      return taskSpec(context, assignment, signal);
    };
    active.track(taskId, specOf, assignment.work.secretEnvironment);
    return true;
  };
  const remove = (taskId: string): void => {
    unwanted.add(taskId);
    active.stop(taskId, "removed");
    if (!isFresh(taskId)) return;
    recordEnd(context, { taskId, phase: "starting" }, { status: "removed" });
  };
  /** Ends a task that the server does not have any more. */
  const drop = (taskId: string): void => {
    active.stop(taskId, "removed");
    if (active.has(taskId) || journal.task(taskId)?.phase !== "starting") return;
    journal.removeTask(taskId);
    context.secrets.remove(taskId);
  };
  return {
    take: ({ isWhole, tasks }) => {
      let isTaken = true;
      for (const task of tasks) {
        if (task.desiredStatus === "removed") remove(task.taskId);
        else if (!start(task)) isTaken = false;
      }
      if (isWhole) {
        const listed = new Set(tasks.map(({ taskId }) => taskId));
        const known = new Set([...active.ids(), ...journal.tasks().map(({ taskId }) => taskId)]);
        for (const taskId of known) if (!listed.has(taskId)) drop(taskId);
      }
      acknowledged.forget();
      return isTaken;
    },
    stopping: () => {
      for (const taskId of unwanted) {
        const stored = journal.task(taskId);
        if (stored === undefined || stored.endAcknowledged === true) unwanted.delete(taskId);
      }
      return [...unwanted];
    },
    ending: () => {
      // A node that cannot find out must not keep a Job past its deadline.
      const canTell = !context.health.whileHealthy().aborted;
      const isEnding = ({ taskId, phase, containerId, endAcknowledged }: TaskRecord): boolean => {
        if (phase === "ended") return endAcknowledged !== true;
        // After a restart, a container is not tracked until the recovery has found it.
        return canTell && (active.mayHaveExited(taskId) ?? containerId !== undefined);
      };
      return journal.tasks().flatMap((task) => (isEnding(task) ? task.taskId : []));
    },
    adopt: active.track,
    lost: (taskId) => {
      const stored = journal.task(taskId);
      if (stored === undefined) return;
      recordEnd(context, stored, taskReportOf(failure("unknown", "the container is gone")));
    },
    stopAll: active.stopAll,
    afterAcknowledgement: acknowledged.removeContainers,
  };
}

/** Stores what a known task must do in an outage, which the server can change. */
function noteTolerance(journal: Journal, assignment: TaskAssignment): void {
  const { taskId, disconnectToleranceSeconds, isIrreplaceable } = assignment;
  const stored = journal.task(taskId);
  if (stored === undefined) return;
  if (
    stored.disconnectToleranceSeconds !== disconnectToleranceSeconds ||
    stored.isIrreplaceable !== isIrreplaceable
  )
    journal.putTask({ ...stored, disconnectToleranceSeconds, isIrreplaceable });
}

/** The tasks that have not ended. */
function createActiveTasks(context: TasksContext) {
  const { clock, signal, log } = context;
  const active = new Map<
    string,
    { readonly supervised: SupervisedContainer; readonly ended: Promise<void> }
  >();
  return {
    has: (taskId: string) => active.has(taskId),
    ids: () => active.keys(),
    mayHaveExited: (taskId: string) => active.get(taskId)?.supervised.mayHaveExited(),
    track: (taskId: string, container: Work["container"], secrets: Variables = {}): void => {
      const supervised = supervise(context, {
        id: taskId,
        container,
        // Another node can have a task only if it is certain not to have started here.
        ...(typeof container === "string" ? {} : { giveUp: context.health.whileHealthy() }),
        earlierStop: context.journal.task(taskId)?.stop,
        recordStop: (stop) => {
          const stored = context.journal.task(taskId);
          if (stored !== undefined) context.journal.putTask({ ...stored, stop });
        },
        onCreated: (containerId) => {
          const stored = context.journal.task(taskId);
          context.journal.putTask({ ...stored, taskId, phase: "starting", containerId });
        },
        onStarted: (containerId, startedAt) => {
          const started = momentAgo(clock, Math.max(0, clock.now() - startedAt));
          recordStart(context, { taskId, phase: "running", containerId, startedAt, started });
        },
      });
      const ended = supervised.end
        .then(async (end) => {
          // The server must learn of a broken node before it places the retry. Every failed start
          // is checked, since an engine's message can blame the Job by mistake.
          const reason = end.end.kind === "failure" ? end.end.reason : undefined;
          if (reason === "engineError" || (reason === "neverStarted" && end.containerId)) {
            await context.health.recheck();
            signal.throwIfAborted();
          }
          const stored: TaskRecord = context.journal.task(taskId) ?? { taskId, phase: "starting" };
          const ended = endMomentOf(clock, stored.started, end);
          recordEnd(context, { ...stored, ended }, reportOf(end, secrets), end.output);
        })
        .catch((error: unknown) => {
          if (!signal.aborted) context.onFatal(error);
        })
        .finally(() => active.delete(taskId));
      active.set(taskId, { supervised, ended });
    },
    stop: (taskId: string, reason: StopReason): void => {
      active
        .get(taskId)
        ?.supervised.stop(reason)
        .catch(() => undefined);
    },
    stopAll: async (
      reason: StopReason,
      graceSeconds: number,
      taskIds: Iterable<string> = active.keys(),
    ): Promise<void> => {
      const all = [...taskIds].flatMap((taskId) => active.get(taskId) ?? []);
      if (all.length > 0) log.warn({ reason, tasks: all.length }, "stopping tasks");
      await Promise.all(
        all.map(async ({ supervised, ended }) => {
          await supervised.stop(reason, graceSeconds);
          await ended;
        }),
      );
    },
  };
}

/** A container that was stopped is reported as that, whatever code its end left behind. */
function reportOf(result: ContainerResult, secrets: Variables): TaskReport {
  const { end, stopReason, wasStopped, ranMs } = result;
  // An agent that restarts after its lease also stops what has exited in the meantime.
  const hadExited = stopReason !== "removed" && !wasStopped && ranMs !== undefined;
  if (stopReason === undefined || hadExited) {
    // An engine can quote the environment of a container that it cannot start.
    const message = end.message && maskSecretValues(end.message, secrets);
    return taskReportOf(message ? { ...end, message } : end);
  }
  if (stopReason === "removed") return { status: "removed" };
  const reason = stopReason === "nodeLost" ? "nodeLost" : "unknown";
  return taskReportOf(failure(reason, STOP_TEXTS[stopReason]));
}

function recordStart(context: TasksContext, task: TaskRecord): void {
  const { journal } = context;
  const { taskId, containerId } = task;
  if (journal.task(taskId)?.phase === "running") return;
  journal.transaction(() => {
    journal.putTask({ ...journal.task(taskId), ...task });
    addReport(context, taskId, { status: "running", containerId });
  });
  context.onReport();
}

/** Records a task's end; its container stays until the server knows. */
function recordEnd(
  context: TasksContext,
  stored: TaskRecord,
  report: TaskReport,
  output?: string | undefined,
): void {
  const { journal } = context;
  journal.transaction(() => {
    const { id } = addReport(context, stored.taskId, report, output);
    const { ended = momentAgo(context.clock, 0) } = stored;
    journal.putTask({ ...stored, phase: "ended", ended, endReportId: id });
    journal.removeOutput(stored.taskId);
  });
  context.onReport();
}

function addReport(
  { journal, clock }: TasksContext,
  taskId: string,
  report: TaskReport,
  output?: string | undefined,
) {
  const withOutput = output === undefined ? {} : { output };
  return journal.addReport({ kind: "task", at: clock.now(), taskId, report, ...withOutput });
}

/**
 * Cleans up the tasks whose end the server has acknowledged. The response to an earlier poll may
 * still list them as running, and without a record they would start again. So their records are
 * kept until that poll returns.
 */
function createAcknowledged({
  journal,
  engine,
  clock,
  signal,
  settings,
  secrets,
  log,
}: TasksContext) {
  /** Those whose containers are being removed, and those that have none any more. */
  const [removing, removed] = [new Set<string>(), new Set<string>()];
  return {
    /** Removes what their tasks left on this host, each once. */
    removeContainers: (): void => {
      for (const { taskId, containerId, endAcknowledged } of journal.tasks()) {
        if (endAcknowledged !== true || removing.has(taskId)) continue;
        removing.add(taskId);
        secrets.remove(taskId);
        const id = containerId ?? containerName(settings.host, { kind: "task", taskId });
        retry(clock, signal, () => engine.remove(id)).then(
          () => removed.add(taskId),
          (error: unknown) => {
            if (!signal.aborted) log.warn({ taskId, reason: messageOf(error) }, "remove failed");
          },
        );
      }
    },
    /** Forgets them; call it after applying a poll's response. */
    forget: (): void => {
      for (const taskId of removed) {
        journal.removeTask(taskId);
        removed.delete(taskId);
        removing.delete(taskId);
      }
    },
  };
}
