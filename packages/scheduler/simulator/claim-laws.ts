import { sumOf } from "../src/model/collections.ts";
import { groupOf, type Law, NOTICE_MS, originOf, type Tally, valuesOf } from "./facts.ts";
import type { Attempt, Journal, Span } from "./journal.ts";
import { type Wait, waitsOf } from "./obstacles.ts";
import { gapsIn, overlap, windowsOf } from "./spans.ts";

// The guarantees that Jobs do start, and in which order.

export const CLAIM_LAWS: Readonly<Record<string, Law>> = {
  progress,
  overtaking,
  priorities,
  turns,
};

/** After a worker has not used the room that others left it, they leave it none for this long. */
const NO_ROOM_MS = 5_500;

/** A due Job that the limits allow starts soon, if a worker with its handler has a free slot. */
function* progress(journal: Journal, judged: Tally): Iterable<string> {
  const noticeMs = noticeMsOf(journal);
  const firstFaultAt = Math.min(...journal.faults.map(({ from }) => from));
  for (const wait of waitsOf(journal)) {
    const { attempt, cause, held, queueFull, groupFull, workers } = wait;
    // Had the attempt started much later, the law would have been broken.
    const start = { from: attempt.from, to: attempt.from + noticeMs };
    if (
      wait.to === attempt.from &&
      !held.some((span) => overlap(span, start) && span.to > start.to)
    ) {
      judged(cause);
      if (attempt.from > firstFaultAt) judged("after a fault");
    }
    if (wait.to - wait.from <= noticeMs) continue;
    for (const { process, busy } of workers) {
      const obstacles = [...held, ...queueFull, ...groupFull, ...busy];
      for (const gap of gapsIn(wait, obstacles, noticeMs)) {
        yield `${labelOf(wait)} could have started in process ${process} ${textOf(gap)}`;
      }
    }
  }
}

/** While a worker with room gets nothing from a queue, others do not keep starting later Jobs. */
function* overtaking(journal: Journal, judged: Tally): Iterable<string> {
  const isLater = orderOf(journal);
  for (const wait of longWaits(journal)) {
    for (const { process, busy } of wait.workers) {
      const served = wait.attempts.filter((one) => one.process === process);
      const obstacles = [...wait.held, ...busy];
      if (served.length < wait.attempts.length && hasGap(wait, obstacles, NO_ROOM_MS)) judged();
      for (const gap of gapsIn(wait, [...obstacles, ...windowsOf(served, 0)], NO_ROOM_MS)) {
        const span = { from: gap.from + NO_ROOM_MS, to: gap.to };
        const byGroup = startsByGroup(journal, wait.attempts, span);
        const own = byGroup.get(groupOf(journal, wait.attempt) ?? "");
        const wasFull = wait.groupFull.some((full) => overlap(full, span));
        // The starts of later Jobs in its group, or of other groups that have had their turn.
        const repeated = wasFull ? 0 : sumOf([...byGroup.values()], ({ length }) => length - 1);
        const count = own?.filter((one) => isLater(one, wait)).length ?? repeated;
        if (count <= slotsOf(journal)) continue;
        yield `${count} Jobs overtook ${labelOf(wait)} beside process ${process}`;
      }
    }
  }
}

/** Unless their group is ordered, the Jobs of a handler in it start by priority, then in order. */
function* priorities(journal: Journal, judged: Tally): Iterable<string> {
  const isLater = orderOf(journal);
  for (const wait of longWaits(journal)) {
    if (wait.isOrdered) continue;
    for (const span of settledSpans(journal, wait, wait.held)) {
      const group = groupOf(journal, wait.attempt) ?? "";
      const started = startsByGroup(journal, ofSameHandler(wait), span).get(group) ?? [];
      if (started.length > 0) judged();
      const other = started.find((one) => isLater(one, wait));
      if (other !== undefined) yield `${other.runId} started before ${labelOf(wait)}`;
    }
  }
}

/** While a group with room starts nothing, no other group of its handler has several turns. */
function* turns(journal: Journal, judged: Tally): Iterable<string> {
  for (const wait of longWaits(journal)) {
    const group = groupOf(journal, wait.attempt);
    const own = wait.attempts.filter((one) => groupOf(journal, one) === group);
    if (own.length === wait.attempts.length) continue;
    const obstacles = [...wait.held, ...wait.groupFull];
    if (hasGap(wait, obstacles, 2 * noticeMsOf(journal))) judged();
    for (const span of settledSpans(journal, wait, [...obstacles, ...windowsOf(own, 0)])) {
      for (const [other, { length }] of startsByGroup(journal, ofSameHandler(wait), span)) {
        // Reservations are dealt in turns too, so the tolerance does not grow with the prefetch.
        if (length <= 2 * slotsOf(journal)) continue;
        yield `the group "${other}" started ${length} Jobs before ${labelOf(wait)} ${textOf(span)}`;
      }
    }
  }
}

const noticeMsOf = ({ claimMs }: Journal): number => NOTICE_MS + 3 * claimMs;

const slotsOf = ({ releases }: Journal): number =>
  sumOf(releases, ({ concurrency = 10 }) => concurrency);

const longWaits = (journal: Journal): readonly Wait[] =>
  [...waitsOf(journal)].filter(({ from, to }) => to - from > 2 * NOTICE_MS);

const hasGap = (whole: Span, spans: readonly Span[], minMs: number): boolean =>
  [...gapsIn(whole, spans, minMs)].length > 0;

/** The gaps without their edges, at which claims and reservations of several workers can cross. */
function settledSpans(journal: Journal, wait: Wait, obstacles: readonly Span[]): readonly Span[] {
  const ms = noticeMsOf(journal);
  const gaps = gapsIn(wait, obstacles, 2 * ms);
  return Array.from(gaps, ({ from, to }) => ({ from: from + ms, to: to - ms }));
}

const ofSameHandler = ({ attempts, attempt }: Wait): readonly Attempt[] =>
  attempts.filter(({ work }) => work === attempt.work);

function startsByGroup(journal: Journal, attempts: readonly Attempt[], { from, to }: Span) {
  const started = attempts.filter((one) => one.from > from && one.from < to);
  return Map.groupBy(started, (one) => groupOf(journal, one) ?? "");
}

/** Decides whether the Job of an attempt certainly comes after one that waits in its group. */
function orderOf(journal: Journal): (attempt: Attempt, wait: Wait) => boolean {
  const { requests } = journal;
  const positions = new Map(Array.from(requests.keys(), (tag, i) => [tag, i]));
  const prioritiesOf = ({ tag }: Attempt): readonly number[] => {
    const { job } = originOf(journal, tag) ?? {};
    return job ? valuesOf(journal, job, "priority").map((one) => one ?? 0) : [-Infinity, Infinity];
  };
  return (attempt, wait) => {
    const margin = Math.min(...prioritiesOf(wait.attempt)) - Math.max(...prioritiesOf(attempt));
    if (margin !== 0) return margin > 0;
    const [own, other] = [requests.get(wait.attempt.tag), requests.get(attempt.tag)];
    // A past `startAt`, or the place of a replaced Job, can put a later request ahead.
    if (!other?.stored?.isNew || other.job.startAt !== undefined) return false;
    if (other.call !== own?.call || wait.from !== own.call.to) return other.call.from > wait.from;
    return Number(positions.get(attempt.tag)) > Number(positions.get(wait.attempt.tag));
  };
}

const labelOf = ({ attempt, cause }: Wait): string => `${attempt.runId} (${cause})`;

const textOf = ({ from, to }: Span): string => `from ${Math.floor(from)} to ${Math.ceil(to)} ms`;
