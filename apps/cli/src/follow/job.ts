import { explainJobReason, type JobState } from "@mesh/jobs";
import { isLinkError, type JobView } from "@mesh/protocol";
import { formatDuration } from "@mesh/views";
import { createRetry } from "../client/retry.ts";
import { CommandError } from "../errors/command-error.ts";
import { failureOf } from "../errors/report.ts";
import type { Context } from "../runtime/command-context.ts";
import { endText, followAttempts } from "./attempts.ts";
import { checked } from "./completeness.ts";
import { recentEvents } from "./events.ts";
import { type Destination, destinationOf } from "./output.ts";
import { handleSignals, type SignalChoice } from "./signals.ts";

/** The exit code if the Job has none, for example because it was cancelled or never started. */
const NO_EXIT_CODE = 125;

/** How long to wait for an unreachable server. */
const RETRY_TIMEOUT_MS = 10 * 60_000;

/** What was made, as `-o json` names it. */
export function nameOfJob({ state: { job } }: JobView) {
  const { id, namespace, spec } = job;
  return { kind: "Job", name: spec.name, id, namespace } as const;
}

/** How a Job has ended; `exitCode` is also that of `mesh`. */
interface End {
  /** Absent if it is unknown, or the user detached before the end. */
  readonly status?: JobState["job"]["status"];
  readonly exitCode: number;
  readonly attempts?: number;
  readonly message: string;
  readonly help?: string;
}

/**
 * Starts a Job and prints its output until it ends. Fails with the Job's exit code unless that is
 * 0, and with 125 if it has none or a redirected output is incomplete. With `-o json` the output
 * goes to standard error, and one document to standard output at the end. `announce` returns the
 * line to print once the Job exists.
 */
export async function runToEnd(
  context: Context,
  start: () => Promise<JobView>,
  { onSignal, announce }: { onSignal: SignalChoice; announce: (job: string) => string },
): Promise<void> {
  const { surroundings, json, paint } = context;
  // Listen from now on, so that a signal during creation does not orphan the Job.
  const first = surroundings.stopAsked();
  const view = await Promise.race([orNoExitCode(start()), secondSignal(context, first)]);
  surroundings.terminal.err(paint(announce(`job/${view.state.job.spec.name}`), "dim"));
  const destination = checked(destinationOf(surroundings.terminal, json ? "err" : "out"));
  const signals = { choice: onSignal, first };
  const { message, help, ...facts } = await followToEnd(context, view, destination, signals);
  if (json)
    surroundings.terminal.out(JSON.stringify({ ...nameOfJob(view), ...facts }, undefined, 2));
  const { exitCode, status = "left" } = facts;
  if (exitCode !== 0) throw new CommandError({ exitCode, code: `run.${status}`, message, help });
  const ifIncomplete = json ? undefined : destination.helpIfIncomplete();
  if (ifIncomplete === undefined) return;
  throw new CommandError({
    exitCode: NO_EXIT_CODE,
    code: "output.incomplete",
    message: `job/${view.state.job.spec.name} succeeded, but its output is incomplete`,
    help: ifIncomplete,
  });
}

/** Rejects at the second signal, whose sender does not want to wait for the response. */
async function secondSignal(
  { surroundings, lineFor }: Context,
  first: Promise<string>,
): Promise<never> {
  await first;
  await surroundings.stopAsked();
  const message = "the server has not responded yet: the Job may still start";
  const help = `check with ${lineFor("get jobs")}, and cancel it if needed`;
  throw new CommandError({ exitCode: NO_EXIT_CODE, code: "run.unknown", message, help });
}

/** Gives errors of `mesh` itself an exit code apart from the Job's. Invalid input keeps its own. */
export async function orNoExitCode<T>(doing: Promise<T>): Promise<T> {
  try {
    return await doing;
  } catch (error) {
    const failure = failureOf(error);
    if (failure === undefined || failure.exitCode === 2) throw error;
    throw new CommandError({ ...failure, exitCode: NO_EXIT_CODE });
  }
}

async function followToEnd(
  context: Context,
  view: JobView,
  destination: Destination,
  signals: { readonly choice: SignalChoice; readonly first: Promise<string> },
): Promise<End> {
  const { client } = context;
  const { name } = view.state.job.spec;
  const leaving = new AbortController();
  const ask = createRetry(context, RETRY_TIMEOUT_MS);
  const { left, ...hooks } = handleSignals(context, view, { ...signals, leaving, ask });
  const following = { context, client, ask, ...destination, ...hooks, signal: leaving.signal };
  try {
    const last = await Promise.race([followAttempts(following, view, 1), left]);
    if (last === undefined) return await toldEnd(context, view);
    if (typeof last !== "string") return endOf(last);
    const help = `follow it again with ${context.lineFor(`logs -f job ${name}`)}`;
    return { exitCode: NO_EXIT_CODE, message: `job/${name} is ${last}`, help };
  } catch (error) {
    if (!isLinkError(error)) return orNoExitCode(Promise.reject(error));
    const waited = formatDuration(RETRY_TIMEOUT_MS);
    const message = `${error.message} for ${waited}; job/${name} may be running`;
    const help = `when it is back: ${context.lineFor(`describe job ${name}`)}`;
    return { exitCode: NO_EXIT_CODE, message, help };
  } finally {
    leaving.abort();
  }
}

function endOf({ state: { job, tasks } }: JobView): End {
  const { status, spec, reason } = job;
  const attempts = tasks.length;
  const last = tasks.at(-1);
  const outcome = { status, attempts };
  if (status === "succeeded") return { ...outcome, exitCode: 0, message: "" };
  if (status !== "failed" || reason === "deadlineExceeded" || last === undefined) {
    const why = reason === undefined ? "was cancelled" : `failed: ${explainJobReason(reason)}`;
    return { ...outcome, exitCode: NO_EXIT_CODE, message: `job/${spec.name} ${why}` };
  }
  const { failureReason, exitCode = 0 } = last;
  const isOwn = failureReason === undefined || failureReason === "outOfMemory";
  const after = attempts === 1 ? "" : `, the last of ${attempts} attempts`;
  const message = `job/${spec.name} ${endText(last)}${after}`;
  return { ...outcome, exitCode: isOwn ? ownCode(exitCode) : NO_EXIT_CODE, message };
}

/** An exit code must be from 1 to 255: others wrap around, for example 256 to 0. */
const ownCode = (code: number): number => (code >= 1 && code <= 255 ? code : NO_EXIT_CODE);

/** The end of a Job whose record is not kept, according to its events. */
async function toldEnd({ client }: Context, view: JobView): Promise<End> {
  const { id, spec } = view.state.job;
  const events = await recentEvents(client, ({ type, data }) => {
    return data?.jobId === id && /^job\.(succeeded|failed|cancelled)$/.test(type);
  });
  const { type, data, message } = events.at(-1) ?? {};
  if (type === "job.succeeded") return { status: "succeeded", exitCode: 0, message: "" };
  const isOwn = type === "job.failed" && data?.reason === undefined;
  return {
    ...(type === undefined ? {} : { status: type === "job.failed" ? "failed" : "cancelled" }),
    exitCode: isOwn ? ownCode(Number(data?.exitCode)) : NO_EXIT_CODE,
    message: message ?? `job/${spec.name} was deleted; its result is unknown`,
  };
}
