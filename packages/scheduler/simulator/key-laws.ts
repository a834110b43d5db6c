import { isCallError } from "../src/index.ts";
import {
  hasFault,
  isExcused,
  keyOf,
  type Law,
  mayBeDeleted,
  pairs,
  rivalsOf,
  runningAt,
  type Tally,
  valuesOf,
  wasCalled,
} from "./facts.ts";
import { type Journal, type Request, runIdOf } from "./journal.ts";
import { START } from "./scenario.ts";

// The guarantees about ids, keys and callers' transactions.

export const KEY_LAWS: Readonly<Record<string, Law>> = {
  keys,
  "newest-input": newestInput,
  ids,
  transactions,
};

/** An enqueue that takes longer beside an open transaction has waited for it. */
const ENQUEUE_MS = 3_000;

/** The handlers of one unique or debounce key do not overlap. */
function* keys(journal: Journal, judged: Tally): Iterable<string> {
  const { requests } = journal;
  for (const attempt of journal.attempts) {
    const key = keyOf(requests.get(attempt.tag));
    const same = runningAt(journal, attempt).filter(({ tag }) => keyOf(requests.get(tag)) === key);
    if (key !== undefined) judged();
    if (key !== undefined && same.length > 1) yield `${attempt.runId} started beside its ${key}`;
  }
}

/** No input of a debounce key runs after a newer one, unless a rerun asks for that. */
function* newestInput(journal: Journal, judged: Tally): Iterable<string> {
  if (wasCalled(journal, "rerun")) return;
  const requestOf = ({ tag }: { readonly tag: string }) => journal.requests.get(tag) as Request;
  const debounced = journal.attempts.filter((one) => requestOf(one)?.job.debounce);
  for (const [first, next] of pairs(debounced, (one) => keyOf(requestOf(one)) as string)) {
    const [newer, older] = [requestOf(first), requestOf(next)];
    // Nothing is known of a Job that is no longer retained.
    if (mayBeDeleted(journal, newer.job) || isExcused(journal, first, next)) continue;
    judged();
    if (older.call.to < newer.call.from) yield `${next.runId} ran after a newer input`;
  }
}

/** An id stands for its Job until the Job's retention ends, and no longer. */
function* ids(journal: Journal, judged: Tally): Iterable<string> {
  if (hasFault(journal, 0, Infinity) || wasCalled(journal, "retry", "retryMany")) return;
  const named = [...journal.requests].filter(([, { job }]) => job.id !== undefined);
  for (const [, { job, namespace, call, stored }] of named) {
    const same = named.filter(([, one]) => one.job.id === job.id && one.namespace === namespace);
    const owners = same.filter(([, one]) => one.stored?.isNew && one.call.from < call.to);
    const [tag, owner] = owners.at(-1) ?? [];
    if (owner === undefined || owner.call.to > call.from) continue;
    judged();
    const isRefused = isCallError(call.error) && call.error.code === "notFound";
    if (isRefused && call.method === "enqueue" && !mayBeGone(journal, owner, call.to)) {
      yield `the repeated id ${job.id} was refused: ${call.error}`;
    }
    const runId = runIdOf(namespace, job.id as string);
    const last = journal.attempts.findLast((one) => one.tag === tag && one.runId === runId);
    const end = journal.events.find(
      (one) =>
        one.type === "job.succeeded" &&
        one.jobId === job.id &&
        one.namespace === namespace &&
        one.at - START >= Math.floor(last?.to ?? Infinity),
    );
    const ttlSeconds = Math.max(
      ...valuesOf(journal, owner.job, "ttlSecondsAfterSucceeded").map(
        (ttl) =>
          owner.job.ttlSecondsAfterSucceeded ??
          owner.job.ttlSecondsAfterFinished ??
          ttl ??
          Infinity,
      ),
    );
    const isExpired = (end?.at ?? Infinity) - START + ttlSeconds * 1_000 < call.from - 1;
    // A dependent keeps it, and it is deleted up to an hour after that.
    const mayBeHeld = [...journal.requests.values()].some(
      (one) => one.namespace === namespace && one.job.after?.includes(job.id as string),
    );
    // A child may have taken the free id: it has either not succeeded, or has run.
    const isChild =
      stored?.status !== "succeeded" ||
      journal.attempts.some((one) => one.call && one.runId === runId && one.from < call.to);
    if (isExpired && !mayBeHeld && !isChild && stored?.id === job.id && !stored?.isNew)
      yield `${runId} outlived its retention`;
  }
}

/** Whether the Job of a request may have been deleted by then. Only a finished one can be. */
function mayBeGone(journal: Journal, { job, namespace }: Request, at: number): boolean {
  const hasEnded = journal.events.some(
    (one) =>
      /^job\.(succeeded|failed|cancelled)$/.test(one.type) &&
      one.jobId === job.id &&
      one.namespace === namespace &&
      one.at - START <= at + ENQUEUE_MS,
  );
  // A cancellation in a transaction emits no event.
  const mayHaveEnded =
    hasEnded || journal.calls.some((one) => one.method === "cancel" && one.transaction);
  return mayHaveEnded && mayBeDeleted(journal, job);
}

/** A Job exists only once its transaction has committed, and only its rivals wait for that. */
function* transactions(journal: Journal, judged: Tally): Iterable<string> {
  for (const { tag, runId } of journal.attempts) {
    const { transaction } = journal.requests.get(tag)?.call ?? {};
    if (transaction === "rollback") yield `${runId} outlived the rollback of its transaction`;
  }
  if (journal.faults.length > 0) return;
  for (const call of journal.calls) {
    if (!call.method.startsWith("enqueue") || call.transaction !== undefined) continue;
    judged();
    if (call.to - call.from < ENQUEUE_MS || rivalsOf(journal, call).length > 0) continue;
    yield `${call.method} waited ${Math.ceil(call.to - call.from)} ms for the key of another`;
  }
}
