import type { PollAnswer, TaskAssignment, TaskReport } from "@mesh/protocol";
import { failure, taskReportOf } from "../containers/exit-status.ts";
import {
  beginLife,
  type ContainerLife,
  type LifeContext,
  type LifeEnd,
  STOP_TEXTS,
  type StopReason,
  type Work,
} from "../containers/lifecycle.ts";
import { messageOf } from "../engine/errors.ts";
import { containerName } from "../engine/labels.ts";
import { retry } from "../engine/retry.ts";
import type { HeldTask, Journal } from "../journal/journal.ts";
import type { Log } from "../runtime/log.ts";
import { type TaskSpecContext, taskSpec } from "./container-spec.ts";

/** The tasks that the server has given to this node. */
export interface Tasks {
  /**
   * Starts and stops what an answer lists; one that is whole ends all other tasks too. Returns
   * whether all of it was taken over: without a lease no task begins.
   */
  take(answer: Pick<PollAnswer, "isWhole" | "tasks">): boolean;
  /** Tasks that the server has asked to stop, and whose end it does not know yet. */
  stopping(): readonly string[];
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

export interface TasksContext extends TaskSpecContext, LifeContext {
  readonly journal: Journal;
  readonly log: Log;
  /** Whether the lease allows work to go on. */
  readonly holdsLease: () => boolean;
  readonly onReport: () => void;
  readonly onFatal: (error: unknown) => void;
}

export function createTasks(context: TasksContext): Tasks {
  const { journal } = context;
  const lives = createLives(context);
  const acknowledged = createAcknowledged(context);
  const unwanted = new Set<string>();
  const isFresh = (taskId: string): boolean => {
    if (lives.has(taskId)) return false;
    const held = journal.task(taskId);
    return held === undefined || held.phase === "starting";
  };
  /** Returns whether the task has begun, now or before. */
  const start = (assignment: TaskAssignment): boolean => {
    const { taskId, disconnectToleranceSeconds } = assignment;
    noteTolerance(journal, assignment);
    if (!isFresh(taskId)) return true;
    if (!context.holdsLease()) return false;
    journal.putTask({ taskId, phase: "starting", disconnectToleranceSeconds });
    lives.carry(taskId, () => {
      context.log.info({ taskId, job: assignment.jobName }, "task");
      return taskSpec(context, assignment);
    });
    return true;
  };
  const remove = (taskId: string): void => {
    unwanted.add(taskId);
    lives.stop(taskId, "removed");
    if (!isFresh(taskId)) return;
    recordEnd(context, { taskId, phase: "starting" }, { status: "removed" });
  };
  /** Ends a task that the server does not have any more. */
  const drop = (taskId: string): void => {
    lives.stop(taskId, "removed");
    if (lives.has(taskId) || journal.task(taskId)?.phase !== "starting") return;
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
        const known = new Set([...lives.ids(), ...journal.tasks().map(({ taskId }) => taskId)]);
        for (const taskId of known) if (!listed.has(taskId)) drop(taskId);
      }
      acknowledged.forget();
      return isTaken;
    },
    stopping: () => {
      for (const taskId of unwanted) {
        const held = journal.task(taskId);
        if (held === undefined || held.endAcknowledged === true) unwanted.delete(taskId);
      }
      return [...unwanted];
    },
    adopt: lives.carry,
    lost: (taskId) => {
      const held = journal.task(taskId);
      if (held === undefined) return;
      recordEnd(context, held, taskReportOf(failure("unknown", "the container is gone")));
    },
    stopAll: lives.stopAll,
    afterAcknowledgement: acknowledged.removeContainers,
  };
}

/** A task that an older agent started has no tolerance in the journal. */
function noteTolerance(
  journal: Journal,
  { taskId, disconnectToleranceSeconds }: TaskAssignment,
): void {
  const held = journal.task(taskId);
  if (held === undefined || held.disconnectToleranceSeconds === disconnectToleranceSeconds) return;
  journal.putTask({ ...held, disconnectToleranceSeconds });
}

/** The tasks that have not ended. */
function createLives(context: TasksContext) {
  const { signal, log } = context;
  const lives = new Map<string, { readonly life: ContainerLife; readonly ended: Promise<void> }>();
  return {
    has: (taskId: string) => lives.has(taskId),
    ids: () => lives.keys(),
    carry: (taskId: string, container: Work["container"]): void => {
      const life = beginLife(context, {
        id: taskId,
        container,
        onCreated: (containerId) => {
          const held = context.journal.task(taskId);
          context.journal.putTask({ ...held, taskId, phase: "starting", containerId });
        },
        onStarted: (containerId, startedAt) => {
          recordStart(context, { taskId, phase: "running", containerId, startedAt });
        },
      });
      const ended = life.end
        .then((end) => {
          const held = context.journal.task(taskId) ?? { taskId, phase: "starting" };
          recordEnd(context, held, reportOf(end), end.output);
        })
        .catch((error: unknown) => {
          if (!signal.aborted) context.onFatal(error);
        })
        .finally(() => lives.delete(taskId));
      lives.set(taskId, { life, ended });
    },
    stop: (taskId: string, reason: StopReason): void => {
      lives
        .get(taskId)
        ?.life.stop(reason)
        .catch(() => undefined);
    },
    stopAll: async (
      reason: StopReason,
      graceSeconds: number,
      taskIds: Iterable<string> = lives.keys(),
    ): Promise<void> => {
      const all = [...taskIds].flatMap((taskId) => lives.get(taskId) ?? []);
      if (all.length > 0) log.warn({ reason, tasks: all.length }, "stopping tasks");
      await Promise.all(
        all.map(async ({ life, ended }) => {
          await life.stop(reason, graceSeconds);
          await ended;
        }),
      );
    },
  };
}

/** A container that was stopped is reported as that, whatever code its end left behind. */
function reportOf({ end, stopReason }: LifeEnd): TaskReport {
  if (stopReason === undefined) return taskReportOf(end);
  if (stopReason === "removed") return { status: "removed" };
  const reason = stopReason === "nodeLost" ? "nodeLost" : "unknown";
  return taskReportOf(failure(reason, STOP_TEXTS[stopReason]));
}

function recordStart(context: TasksContext, task: HeldTask): void {
  const { journal } = context;
  const { taskId, containerId } = task;
  if (journal.task(taskId)?.phase === "running") return;
  journal.transaction(() => {
    journal.putTask({ ...journal.task(taskId), ...task });
    addReport(context, taskId, { status: "running", containerId });
  });
  context.onReport();
}

/** Puts a task's end on record; its container stays until the server knows. */
function recordEnd(
  context: TasksContext,
  held: HeldTask,
  report: TaskReport,
  output?: string | undefined,
): void {
  const { journal } = context;
  journal.transaction(() => {
    const { id } = addReport(context, held.taskId, report, output);
    journal.putTask({ ...held, phase: "ended", endReportId: id });
    journal.removeOutput(held.taskId);
  });
  context.onReport();
}

function addReport(
  { journal, clock }: TasksContext,
  taskId: string,
  report: TaskReport,
  output?: string | undefined,
) {
  const said = output === undefined ? {} : { output };
  return journal.addReport({ kind: "task", at: clock.now(), taskId, report, ...said });
}

/**
 * The tasks whose end the server knows. The answer to a poll that was asked before may still list
 * them as running, and without a record they would start again. So their records are kept until
 * that poll is answered; every later one is asked after the end was known.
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
    /** Forgets them; to be called after an answer to a poll was taken over. */
    forget: (): void => {
      for (const taskId of removed) {
        journal.removeTask(taskId);
        removed.delete(taskId);
        removing.delete(taskId);
      }
    },
  };
}
