import { explainJobReason, isTerminalJob, isTerminalTask, type Task } from "@mesh/jobs";
import type { JobView } from "@mesh/protocol";
import { formatDuration } from "@mesh/views";
import { whyText } from "../describe/job.ts";
import { isNotFound } from "../errors/report.ts";
import { printableLine } from "../output/paint.ts";
import { type Following, printOutput, warnOfLostNode } from "./output.ts";

/** How long an attempt may wait to start before the reason is printed. */
const MOMENT_SECONDS = 2;
const WAIT_SECONDS = 20;
/** How long to wait for the last output of a Job that is being stopped. */
const STOPPING_MS = 30_000;

/**
 * Prints a Job's output from this attempt on, until the Job ends. Wait reasons and retries go to
 * standard error. Returns the Job's final state, or `undefined` if its record is not kept.
 */
export async function followAttempts(
  following: Following,
  view: JobView,
  first: number,
): Promise<JobView | undefined> {
  const { surroundings } = following.context;
  let now: JobView | undefined = view;
  for (let attempt = first; ; attempt += 1) {
    const run: string | undefined = now.state.job.taskIds[attempt - 1];
    if (run === undefined) return now;
    now = await followAttempt(following, now, { attempt, run, followsRetries: true });
    const [ended, next] = now?.state.tasks.slice(attempt - 1) ?? [];
    if (now === undefined || ended === undefined || next === undefined) return now;
    const delay = (next.notBefore ?? 0) - surroundings.now();
    const when = delay > 0 ? ` in ${formatDuration(delay)}` : "";
    await note(
      following,
      now,
      `attempt ${attempt} ${endText(ended)}; attempt ${attempt + 1} follows${when}`,
    );
  }
}

/** The same for one attempt. */
export async function followAttempt(
  following: Following,
  view: JobView,
  which: { readonly attempt: number; readonly run: string; readonly followsRetries?: boolean },
): Promise<JobView | undefined> {
  const { attempt, run, followsRetries } = which;
  const over = new AbortController();
  const ending = untilEnd(following, view, attempt)
    .then((now) => {
      if (now === undefined || isTerminalJob(now.state.job.status)) following.onJobEnd?.();
      return now;
    })
    .finally(() => over.abort());
  const [ended] = await Promise.all([ending, printOutput(following, run, over.signal)]);
  const [task, retry] = ended?.state.tasks.slice(attempt - 1) ?? [];
  // A retry prints its output from the start, so what a lost attempt withheld is not missed.
  const isReplaced = retry !== undefined && followsRetries;
  warnOfLostNode(isReplaced ? { ...following, onIncomplete: undefined } : following, task);
  return ended;
}

async function untilEnd(
  following: Following,
  view: JobView,
  attempt: number,
): Promise<JobView | undefined> {
  const { client, ask, signal, context } = following;
  const { id, namespace } = view.state.job;
  let [now, lastReason, stoppingAt] = [view, "", undefined as number | undefined];
  for (let isFirst = true; ; isFirst = false) {
    const task = now.state.tasks[attempt - 1];
    if (task === undefined || isTerminalTask(task.actualStatus)) return now;
    if (isTerminalJob(now.state.job.status)) stoppingAt ??= context.surroundings.now();
    if (context.surroundings.now() - (stoppingAt ?? Number.POSITIVE_INFINITY) > STOPPING_MS)
      return now;
    const isWaiting = task.startedAt === undefined;
    if (isWaiting && !isFirst && stoppingAt === undefined) {
      const why = await whyWaiting(following, now);
      if (why !== undefined && why !== lastReason) await note(following, now, why);
      lastReason = why ?? lastReason;
    }
    const waitSeconds = isWaiting ? MOMENT_SECONDS : WAIT_SECONDS;
    const question = () => client.job(namespace, id, { endOf: attempt, waitSeconds, signal });
    try {
      now = await ask(question, signal);
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }
}

/** Why the newest attempt has not started, as the server sees it. */
async function whyWaiting({ client, ask, signal }: Following, view: JobView) {
  const { id: job, namespace } = view.state.job;
  const [task] = await ask(() => client.tasks(namespace, { job, limit: 1 }), signal);
  return whyText(view, task);
}

/** Prints a notice about a Job on standard error, apart from its output. */
export async function note(
  { context, pendingPrompt }: Following,
  view: JobView,
  text: string,
): Promise<void> {
  await pendingPrompt?.();
  const { surroundings, paint } = context;
  const line = `job/${view.state.job.spec.name}: ${printableLine(text)}`;
  surroundings.terminal.err(paint(line, "dim"));
}

/** `ended with exit code 7`, `failed: the node was lost`. */
export function endText({ exitCode, failureReason, message }: Task): string {
  if (failureReason === undefined) return `ended with exit code ${exitCode ?? "unknown"}`;
  const detail = message === undefined ? "" : ` (${message.split("\n")[0]})`;
  return `failed: ${explainJobReason(failureReason)}${detail}`;
}
