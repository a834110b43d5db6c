import { summarizeError } from "./error-summary.ts";
import type { Attention } from "./responses.ts";

/** The parts of a status message. They hold users' text, which the caller must escape. */
export interface AttentionText {
  /** The schedule, Job, node or container concerned. */
  readonly subject: string;
  /** Completes the sentence that `subject` begins: `failed at 03:00, after 3 attempts`. */
  readonly summary: string;
  /** `exit code 3`, or empty. */
  readonly exit: string;
  /** The message on one line. */
  readonly detail: string;
}

interface Formats {
  readonly time: (at: number) => string;
  /** For the most recent instant of a problem; `time` by default. */
  readonly latestTime?: ((at: number) => string) | undefined;
  /** For the end of a range; `latestTime` by default. */
  readonly endTime?: ((range: { firstAt: number; lastAt: number }) => string) | undefined;
  readonly work?: ((name: string) => string) | undefined;
}

/** A problem in the words that `mesh status` and the dashboard show. */
export function describeAttention(item: Attention, formats: Formats): AttentionText {
  const { schedule, work, jobId, count, failedAt, attempts = 1 } = item;
  const { time, latestTime = time, work: formatWork = (name) => name } = formats;
  const firstAt = Date.parse(item.firstAt);
  const since = latestTime(firstAt);
  const lastAt = Date.parse(item.lastAt);
  const last = latestTime(lastAt);
  const end = formats.endTime?.({ firstAt, lastAt }) ?? last;
  const bound = item.kind === "failed" ? "at least " : "more than ";
  const total = `${item.countIsExact ? "" : bound}${count}`;
  const when = time(firstAt) === last ? `at ${last}` : `from ${time(firstAt)} to ${end}`;
  const span = count === 1 ? `at ${last}` : `${total} times, ${when}`;
  const several = count === 1 ? "" : `${total} times; the newest Job failed `;
  const failures = failedAt && `${several}at ${latestTime(Date.parse(failedAt))}`;
  const jobs = `${item.countIsExact ? "" : "at least "}${count} Jobs`;
  const behind = `is ${total} occurrences behind`;
  const summaries = {
    failed: `failed ${failures ?? span}${attempts > 1 ? `, after ${attempts} attempts` : ""}`,
    missed: `did not run ${span}`,
    waiting: `${count === 1 || schedule ? "has" : "have"} waited for a node since ${since}`,
    rateLimited: `has been rate limited since ${since}${count === 1 ? "" : `, for ${jobs}`}`,
    noWorker: work
      ? `has no worker for ${count === 1 ? "1 Job," : `${jobs}, the oldest`} due since ${since}`
      : `have no worker, the oldest due since ${since}`,
    problem: "cannot be evaluated",
    blocked: `has been blocked since ${time(firstAt)}${count > 1 ? `, and ${behind}` : ""}`,
    behind: `has been falling behind since ${time(firstAt)}${count > 1 ? `, and ${behind}` : ""}`,
    replaced: `has had its runs replaced since ${time(firstAt)}`,
    overdue: `has been overdue since ${since}`,
    unreachable: `is unreachable, last seen ${since}`,
    lost: `is lost, last seen ${since}`,
    unhealthy: `has been unable to run work since ${since}`,
    duplicated: `has had two agents since ${since}`,
    undelivered: `has accepted no alert since ${since}`,
    ahead: `has had newer modules than the server since ${since}`,
    node: "cannot apply a module",
    container: `failed ${span}`,
  };
  const name = schedule ?? (count === 1 ? jobId : undefined);
  return {
    subject: name ?? (work === "" ? `${total} Jobs` : formatWork(work)),
    summary: summaries[item.condition ?? item.kind],
    exit: item.exitCode ? `exit code ${item.exitCode}` : "",
    detail: summarizeError(item.message),
  };
}
