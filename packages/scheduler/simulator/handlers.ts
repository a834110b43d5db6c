import { engineZones } from "@mesh/cron";
import type {
  EndedAttempt,
  FailedAttempt,
  FailedJob,
  HandlerContext,
  Middleware,
  RateLimitError,
  SchedulerOptions,
} from "../src/index.ts";
import type { Transaction } from "./databases.ts";
import { type Attempt, type Journal, runIdOf } from "./journal.ts";
import type { Process } from "./process.ts";
import {
  type Behaviour,
  type Input,
  RATE_LIMITS,
  RETRY_AFTER_SECONDS,
  type Release,
  SNOOZE_SECONDS,
  type Wait,
} from "./scenario.ts";

// The handlers of a simulated service. They do what their input says, and record it.

const STEP_MS = 50;

/** The entry of each running handler, by its context. */
const entries = new WeakMap<object, Attempt>();

export interface Host {
  readonly process: Pick<Process, "library" | "after">;
  readonly id: number;
  readonly journal: Journal;
  readonly now: () => number;
  readonly begin?: (() => Promise<Transaction>) | undefined;
}

/** The handlers of a release, and the options that a test scheduler takes too. */
export function serviceOf({ work, queues, middleware, zones, keepDays }: Release, host: Host) {
  const handler = (context: HandlerContext<Input>): Promise<unknown> => attempt(context, host);
  /** A dropped handler runs no `finally` block, so only middleware sees its end. */
  const noteDrop: Middleware = (context, next) =>
    next().catch((error: Error & { readonly code?: string }) => {
      const entry = entries.get(context);
      if (entry && entry.startsAtEnd === undefined) {
        entry.outcome = error.code === "snoozed" ? "snoozed" : "threw";
        noteEnd(entry, host);
      }
      throw error;
    });
  /** The first call for each failure throws. */
  const report = ({ namespace, id, idempotencyKey: key }: FailedJob): void => {
    const { hookCalls } = host.journal;
    const isFirst = !hookCalls.some((call) => call.key === key);
    hookCalls.push({ runId: runIdOf(namespace, id), key });
    if (isFirst) throw new Error("the hook is down");
  };
  const noteSuccess = ({ namespace, id }: EndedAttempt): void => {
    host.journal.successCalls.push(runIdOf(namespace, id));
  };
  const noteError = ({ namespace, id, attempt, willRetry }: FailedAttempt): void => {
    const runId = runIdOf(namespace, id);
    host.journal.errorCalls.push({ runId, willRetry });
    const failed = host.journal.attempts.findLast(
      (one) => one.runId === runId && one.number === attempt,
    );
    if (failed !== undefined) failed.willRetry = willRetry;
  };
  const definitions = Object.entries(work).map(
    ([name, { input, middleware, onSucceeded, onError, onFailed, ...limits }]) => [
      name,
      {
        ...limits,
        handler,
        input: input && anyInput,
        middleware: middleware ? [wrapErrors, noteDrop] : [noteDrop],
        onSucceeded: onSucceeded && noteSuccess,
        onError: onError && noteError,
        onFailed: onFailed && report,
      },
    ],
  );
  return {
    work: Object.fromEntries(definitions),
    middleware: middleware && [wrapErrors],
    zones: zones && engineZones(),
    queues,
    keepDays,
    onEvent(event) {
      const { events, attempts } = host.journal;
      events.push(event);
      if (event.type !== "job.succeeded") return;
      const runId = runIdOf(`${event.namespace}`, `${event.jobId}`);
      const last = attempts.findLast((one) => one.runId === runId && one.outcome === "returned");
      if (last !== undefined) last.hasSucceeded = true;
    },
  } satisfies Partial<SchedulerOptions>;
}

const anyInput = {
  "~standard": { version: 1, vendor: "simulator", validate: async (value: unknown) => ({ value }) },
};

const wrapErrors: Middleware = (_, next) =>
  next().catch((cause: unknown) => {
    throw isRefusal(cause) ? cause : new Error("the handler failed", { cause });
  });

const isRefusal = (error: unknown): error is RateLimitError =>
  (error as Error).name === "RateLimitError";

async function attempt(context: HandlerContext<Input>, host: Host): Promise<unknown> {
  const { journal, now } = host;
  const { work, runId, idempotencyKey: job, input, signal } = context;
  const { length } = journal.attempts.filter((one) => one.job === job && !one.isWaiting);
  let behaviour: Behaviour = {};
  const entry: Attempt = {
    from: now(),
    to: Infinity,
    process: host.id,
    number: context.attempt,
    work,
    runId,
    job,
    tag: input.tag ?? "",
    scheduledAt: context.scheduledAt?.getTime(),
    abortedAt: Infinity,
    call: input.call,
  };
  journal.attempts.push(entry);
  entries.set(context, entry);
  const onAbort = (): void => {
    if (entry.outcome !== undefined) return;
    entry.abortedAt = now();
    entry.abortCode = signal.reason.code;
  };
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort);
  try {
    if (input.waits) await awaitAll(input.waits, context, journal, entry);
    behaviour = input.calls[length] ?? {};
    entry.end = behaviour.end;
    const result = await behave(behaviour, context, host, entry);
    entry.outcome = behaviour.end === "snooze" ? "snoozed" : "returned";
    return result;
  } catch (error) {
    if (entry.startsAtEnd !== undefined) throw error;
    if (isRefusal(error)) entry.refusal = { seconds: error.seconds, scope: error.scope };
    entry.outcome = entry.refusal ? "snoozed" : "threw";
    if (behaviour.end === "throw") entry.isLastAttempt = context.isLastAttempt;
    throw error;
  } finally {
    noteEnd(entry, host);
  }
}

function noteEnd(entry: Attempt, { journal, now }: Host): void {
  entry.to = Math.min(entry.to, now());
  entry.startsAtEnd ??= journal.attempts.length;
}

async function awaitAll(
  waits: readonly Wait[],
  { children, receive, namespace }: HandlerContext<Input>,
  journal: Journal,
  entry: Attempt,
): Promise<void> {
  const found: unknown[] = [];
  Object.assign(entry, { found, isWaiting: true });
  const all = waits.map(async (wait, i) => {
    if ("message" in wait) {
      const { message, timeoutSeconds } = wait;
      found[i] = (await receive(message, { timeoutSeconds, key: `${i}` })) ?? "timeout";
      return;
    }
    const jobs = wait.children.map((job, index) => {
      const origin = { tag: `${entry.tag}/${i}.${index}`, call: `${entry.job} ${i}` };
      // The runs of a schedule have no tag, so the tags of their children are ambiguous.
      if (!origin.tag.startsWith("/")) journal.children.set(origin.tag, { namespace, job });
      return { ...job, input: { ...(job.input as Input), ...origin } };
    });
    const outcomes = await children(`parts-${i}`, jobs, { onFailure: wait.onFailure });
    found[i] = outcomes.map(({ id, status, error }) => ({ id, status, error: error?.message }));
  });
  await Promise.all(all);
  entry.isWaiting = false;
}

async function behave(
  behaviour: Behaviour,
  context: HandlerContext<Input>,
  { process, now, begin }: Host,
  entry: Attempt,
): Promise<unknown> {
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => process.after(ms, resolve));
  const run = async (): Promise<void> => {
    entry.step = { from: now(), to: Infinity };
    await sleep(STEP_MS);
    entry.step.to = now();
  };
  const charge = async (): Promise<unknown> => {
    // Beside a delayed step, the rest of the handler would outlast its attempt.
    if (behaviour.stepOption === "delaySeconds" && behaviour.step === "before")
      await context.step("delay", () => undefined, { delaySeconds: SNOOZE_SECONDS });
    if (behaviour.stepOption === "key") {
      const count = (): void => {
        entry.keyedRuns = (entry.keyedRuns ?? 0) + 1;
      };
      await Promise.all(["k", "k"].map((key) => context.step("mail", count, { key })));
    }
    return context.step("charge", run);
  };
  async function finish(): Promise<unknown> {
    if (behaviour.reports) context.progress({ done: 1 });
    if (behaviour.reports) context.log("working");
    if (behaviour.ms !== undefined) await workFor(behaviour.ms, context.signal, process);
    if (context.signal.aborted) {
      await sleep(behaviour.cleanUpMs ?? 0);
      throw context.signal.reason;
    }
    if (behaviour.end === "complete" && begin !== undefined) return complete(await begin());
    return endAs(behaviour, context, process);
  }
  async function complete({ client, commit, rollBack }: Transaction): Promise<void> {
    try {
      await context.complete({ transaction: client });
      // The Job has succeeded as soon as the database commits.
      Object.assign(entry, { to: now(), outcome: "returned" });
      await commit();
    } finally {
      rollBack();
    }
  }
  if (behaviour.step === "before") await charge();
  if (behaviour.step !== "beside") return finish();
  return (await Promise.all([charge(), finish()]))[1];
}

/** Resolves after `ms`, or when the signal is aborted. */
function workFor(ms: number, signal: AbortSignal, process: Host["process"]): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const cancel = process.after(ms, resolve);
    signal.addEventListener("abort", () => resolve(cancel()));
  });
}

function endAs(
  { end }: Behaviour,
  { snooze, step }: HandlerContext<Input>,
  { library }: Host["process"],
) {
  switch (end) {
    case "throw":
      throw new Error("the service is down");
    case "exitCode":
      throw Object.assign(new Error("no such address"), { exitCode: 64 });
    case "permanent":
      throw new library.PermanentError("no such user");
    case "retryAfter":
      throw new library.RetryAfterError("too many requests", { seconds: RETRY_AFTER_SECONDS });
    case "rateLimit":
    case "groupRateLimit":
      throw new library.RateLimitError(RATE_LIMITS[end]);
    case "rateLimitInStep":
      return step("call", () => Promise.reject(new library.RateLimitError(RATE_LIMITS[end])));
    case "snooze":
      return snooze({ seconds: SNOOZE_SECONDS });
    case "snoozeInStep":
      return step("wait", () => snooze({ seconds: SNOOZE_SECONDS }));
    default:
      return "done";
  }
}
