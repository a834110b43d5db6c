import { isDeepStrictEqual } from "node:util";
import {
  isNewMessage,
  type Law,
  pairs,
  pollingParents,
  receiverOf,
  sentTo,
  type Tally,
  wasCalled,
} from "./facts.ts";
import { type Call, type Journal, runIdOf } from "./journal.ts";
import { type Input, LONG_WAIT_SECONDS } from "./scenario.ts";

// The guarantees about children and messages.

export const WAIT_LAWS: Readonly<Record<string, Law>> = {
  "wake-ups": wakeUps,
  orphans,
  children,
  messages,
};

const isUnfinished = ({ status }: { readonly status: string }): boolean =>
  status === "pending" || status === "running";

/** At rest, a Job waits only for unfinished children, a child's key, or an unsent message. */
function* wakeUps(journal: Journal, judged: Tally): Iterable<string> {
  const { end, attempts } = journal;
  const polling = pollingParents(journal);
  for (const { namespace, id, input, wait } of end?.jobs ?? []) {
    if (wait?.reason !== "snoozed" || polling.has(runIdOf(namespace, id))) continue;
    const own = attempts.filter(({ runId }) => runId === runIdOf(namespace, id));
    const last = own.at(-1);
    if (last === undefined) continue;
    const since = own.find(({ job }) => job === last.job)?.from ?? 0;
    const isOpen = (input as Input).waits?.some((one, i) => {
      if (last.found?.[i] !== undefined) return false;
      if ("message" in one) {
        const sent = sentTo(journal, last.runId, one.message).filter(({ from }) => from > since);
        const isRead = ({ args }: Call) => last.found?.includes(args[2]);
        return one.timeoutSeconds === LONG_WAIT_SECONDS && sent.every(isRead);
      }
      const all = end?.jobs.filter((job) => (job.input as Input)?.call === `${last.job} ${i}`);
      const hasFailed = all?.some(({ status }) => status === "failed" || status === "cancelled");
      return all?.some(isUnfinished) && !(hasFailed && one.onFailure === "Fail");
    });
    judged();
    if (!isOpen) yield `${id} was not woken: ${wait.message}`;
  }
}

/** At rest, an unfinished child has an unfinished parent, unless an operator has retried it. */
function* orphans(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "retryMany")) return;
  for (const { parent } of journal.end?.jobs ?? []) if (parent) judged();
  const jobs = journal.end?.jobs.filter(isUnfinished) ?? [];
  for (const { id, parent } of jobs) {
    if (parent && !jobs.some((job) => job.id === parent)) yield `${id} outlived ${parent}`;
  }
}

/** A child is created once, and its parent gets its true outcome, whatever its TTL. */
function* children(journal: Journal, judged: Tally): Iterable<string> {
  const own = journal.attempts.filter(({ call }) => call !== undefined);
  yield* repeatedChildren(journal, judged);
  const mayBeGone = wasCalled(journal, "delete", "deleteMany");
  for (const [first, next] of pairs(own, ({ call, tag }) => `${call} ${tag}`)) {
    if (first.runId !== next.runId) yield `${first.runId} was created again as ${next.runId}`;
  }
  for (const { runId, job, tag, to, found = [] } of journal.attempts) {
    for (const [i, outcomes] of found.entries()) {
      for (const [index, outcome] of (Array.isArray(outcomes) ? outcomes : []).entries()) {
        const hasReturned = own
          .filter((one) => one.call === `${job} ${i}` && one.tag === `${tag}/${i}.${index}`)
          .some((one) => one.outcome === "returned" && one.to <= to);
        const isFalse = isUnfinished(outcome) || (outcome.status === "succeeded" && !hasReturned);
        const isLost = outcome.error === "it was deleted" && !mayBeGone;
        judged();
        if (isFalse || isLost) yield `${runId} got the outcome ${JSON.stringify(outcome)}`;
      }
    }
  }
}

/** A retry repeats no child that has succeeded, at any depth, whatever was deleted meanwhile. */
function* repeatedChildren(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "rerun")) return;
  const retries = journal.calls.filter(({ method }) => method.startsWith("retry"));
  // A tag is a child's path from the request of its root, which the runs of a schedule lack.
  const own = journal.attempts.filter(({ call, tag }) => call && !tag.startsWith("/"));
  for (const { runId, tag, to } of own.filter(({ hasSucceeded }) => hasSucceeded)) {
    const retry = retries.find(({ from }) => from > to);
    if (retry === undefined) continue;
    judged("retried");
    if (own.some((other) => other.tag === tag && other.from > retry.from))
      yield `${runId} had succeeded, and ran again after a retry`;
  }
}

/** A wait has one outcome in all attempts. A message is read once, by the Job that it is for. */
function* messages(journal: Journal, judged: Tally): Iterable<string> {
  for (const own of Map.groupBy(journal.attempts, ({ job }) => job).values()) {
    const first: unknown[] = [];
    for (const { runId, found = [] } of own) {
      for (const [i, value] of found.entries()) {
        if (value === undefined) continue;
        judged();
        first[i] ??= value;
        if (!isDeepStrictEqual(first[i], value)) yield `wait ${i} of ${runId} had two outcomes`;
        if (typeof value !== "number") continue;
        if (first.indexOf(value) !== i) yield `${runId} read message ${value} twice`;
        const call = journal.calls[value] as Call;
        const isDropped = call.transaction === "rollback" || isNewMessage(call) === false;
        if (isDropped || receiverOf(call) !== runId) yield `${runId} must not get message ${value}`;
      }
    }
  }
}
