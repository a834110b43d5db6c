import type { EnqueuedJob } from "../src/index.ts";
import { sumOf } from "../src/model/collections.ts";
import { ENDS, originOf, sentTo, startOf, valuesOf } from "./facts.ts";
import { type Attempt, type Journal, type Request, runIdOf } from "./journal.ts";
import { type Input, type Method, RETRY_AFTER_SECONDS, SNOOZE_SECONDS, START } from "./scenario.ts";

// By when each attempt was certainly due, from what its caller and its earlier attempts observed.

export interface Due {
  readonly attempt: Attempt;
  readonly cause: "enqueue" | "retry" | "snooze" | "wake-up";
  readonly at: number;
}

/** An attempt after one of these may belong to a Job that had ended, and so was not due. */
const REVIVALS: readonly Method[] = ["retry", "retryMany", "rerun"];

/** Leaves out an attempt that follows one that was aborted or lost, which can delay it further. */
export function* dueTimes(journal: Journal): Iterable<Due> {
  const endOf = endFinder(journal);
  const revivedAt = journal.calls.find(({ method }) => REVIVALS.includes(method))?.from ?? Infinity;
  for (const own of Map.groupBy(journal.attempts, ({ job, tag }) => `${job} ${tag}`).values()) {
    for (const [i, attempt] of own.entries()) {
      const earlier = own.slice(0, i);
      const { job } = originOf(journal, attempt.tag) ?? {};
      if (job === undefined || attempt.from > revivedAt || earlier.some(isInterrupted)) break;
      const failures = earlier.filter(({ outcome }) => outcome === "threw").length;
      // A claim whose reply was lost is an attempt that no handler has seen.
      if (attempt.number !== failures + 1) break;
      const last = earlier.at(-1);
      if (last === undefined) {
        yield { attempt, cause: "enqueue", at: firstDueAt(journal, attempt) };
      } else if (last.outcome === "threw") {
        const at = endedAt(last) + retrySeconds(journal, job, last, failures) * 1_000;
        yield { attempt, cause: "retry", at };
      } else if (last.isWaiting) {
        const at = Math.max(last.to, wakeUpAt(journal, job, last, endOf));
        yield { attempt, cause: "wake-up", at };
      } else {
        const seconds = last.refusal ? last.refusal.seconds * pausesAfter(earlier) : SNOOZE_SECONDS;
        yield { attempt, cause: "snooze", at: endedAt(last) + seconds * 1_000 };
      }
    }
  }
}

/** The most by which the database's clock can differ from the timeline. */
export const skewOf = ({ faults }: Journal): number =>
  sumOf(faults, ({ stepMs = 0 }) => Math.abs(stepMs));

/** Finds when a Job ended for the last time, or `Infinity` if no process has reported that. */
export function endFinder(journal: Journal): (runId: string) => number {
  const ends = Map.groupBy(
    journal.events.filter(({ type }) => ENDS.test(type)),
    ({ namespace = "", jobId = "" }) => runIdOf(namespace, jobId),
  );
  const skewMs = skewOf(journal);
  return (runId) => (ends.get(runId)?.at(-1)?.at ?? Infinity) - START + skewMs;
}

const isInterrupted = ({ outcome, abortCode }: Attempt): boolean =>
  abortCode !== undefined || (outcome !== "threw" && outcome !== "snoozed");

/** From its third refusal in a row, a Job waits one more pause each time. */
function pausesAfter(earlier: readonly Attempt[]): number {
  const inARow = earlier.length - 1 - earlier.findLastIndex(({ refusal }) => !refusal);
  return Math.max(1, inARow - 1);
}

/** An attempt waits for a step that runs beside its handler. */
const endedAt = ({ to, step }: Attempt): number => Math.max(to, step?.to ?? 0);

function firstDueAt(journal: Journal, { tag, call, from }: Attempt): number {
  const request = journal.requests.get(tag);
  if (request !== undefined) return requestDueAt(journal, request);
  // A child is stored before its parent's attempt ends.
  const parent = journal.attempts.findLast(
    (one) => one.from < from && call?.startsWith(`${one.job} `),
  );
  const { delaySeconds = 0 } = originOf(journal, tag)?.job ?? {};
  return (parent?.to ?? Infinity) + delaySeconds * 1_000;
}

/** The law `starts` judges the first attempt of a Job with dependencies. */
function requestDueAt(journal: Journal, request: Request): number {
  const { job, call, stored } = request;
  if (stored === undefined || job.after) return Infinity;
  const skewMs = job.startAt === undefined ? 0 : skewOf(journal);
  return Math.max(call.to + (job.debounce?.seconds ?? 0) * 1_000, startOf(request)[1] + skewMs);
}

/** The longest backoff: jitter and failures that a rule ignores only shorten it. */
function retrySeconds(journal: Journal, job: EnqueuedJob, last: Attempt, failures: number): number {
  if (last.end === "retryAfter") return RETRY_AFTER_SECONDS;
  const delays = valuesOf(journal, job, "backoff").map((backoff) => {
    if (backoff === undefined || backoff.kind === "None") return 0;
    if (backoff.kind === "Constant") return backoff.delaySeconds;
    if (backoff.kind === "List") return Math.max(...backoff.delaysSeconds.slice(0, failures));
    const { delaySeconds, factor = 2, maxSeconds = Infinity } = backoff;
    return Math.min(maxSeconds, delaySeconds * factor ** (failures - 1));
  });
  return Math.max(...delays);
}

/** When the first of the waits that an attempt left open was over. */
function wakeUpAt(
  journal: Journal,
  { input }: EnqueuedJob,
  last: Attempt,
  endOf: (runId: string) => number,
): number {
  const ends = ((input as Input).waits ?? []).map((wait, i) => {
    if (last.found?.[i] !== undefined) return Infinity;
    if ("message" in wait) {
      const createdAt = journal.attempts.find(({ job }) => job === last.job)?.from ?? 0;
      const unread = sentTo(journal, last.runId, wait.message).filter(
        ({ args, from }) => from > createdAt && !last.found?.includes(args[2]),
      );
      return Math.min(last.to + wait.timeoutSeconds * 1_000, ...unread.map(({ to }) => to));
    }
    const started = journal.attempts.filter(({ call }) => call === `${last.job} ${i}`);
    const ids = new Set(started.map(({ runId }) => runId));
    const isKnown = ids.size > 0 && ids.size === wait.children.length;
    return isKnown ? Math.max(...Array.from(ids, endOf), ...started.map(endedAt)) : Infinity;
  });
  return Math.min(...ends);
}
