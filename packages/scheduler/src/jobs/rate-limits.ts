// What a `RateLimitError` does: it pauses a queue or group, and then snoozes its Job.

import type { Instant } from "@mesh/input";
import { addRefusal, extraDelayMs, isPersistent } from "@mesh/jobs/internal";
import { headlineOf } from "../errors/thrown.ts";
import { groupOfKey, NO_GROUP } from "../model/flow-keys.ts";
import { flowOf, refusalsOf } from "../model/job-state.ts";
import type { JobRecord } from "../model/records.ts";
import { batched } from "../runtime/batcher.ts";
import type { WorkerRuntime } from "../runtime/context.ts";
import type { Scope } from "../stores/flow.ts";
import type { AttemptEnding } from "./transitions.ts";

/** The pause that an attempt asks for by throwing `RateLimitError`. */
export interface Refusal {
  readonly record: JobRecord;
  /** The queue or group to pause. Its `work` is the name of the Job's queue. */
  readonly scope: Scope;
  readonly seconds: number;
}

/** Limits per group mean that each group has its own quota, so the other groups go on. */
export function refusalOf(
  { definitions }: WorkerRuntime,
  record: JobRecord,
  { seconds, scope }: { readonly seconds: number; readonly scope: "queue" | "group" | undefined },
): Refusal {
  const queue = definitions?.queueOf(record.work) ?? record.work;
  const { concurrency, rateLimit } = definitions?.limitsOf(queue) ?? {};
  const isOfGroup = scope ? scope === "group" : concurrency?.perGroup || rateLimit?.perGroup;
  const groupKey = isOfGroup ? flowOf(record).groupKey : NO_GROUP;
  return { record, scope: { queue, groupKey }, seconds };
}

/** Resolves with whether the pause was stored, and never rejects. */
export type Pauser = (refusal: Refusal) => Promise<boolean>;

/**
 * Returns a function that stores the pause of a `RateLimitError`. Concurrent calls for one queue or
 * group share a write, with the longest pause.
 */
export function pauserOf(runtime: WorkerRuntime): Pauser {
  const { store, emit } = runtime;
  let isFailing = false;
  const pause = async (refusal: Refusal): Promise<boolean> => {
    const { record, scope, seconds } = refusal;
    const { queue: work } = scope;
    try {
      if (store.clock.isStale()) await store.clock.refresh();
      const [at, reason] = [store.now(), reasonOf(record)];
      const until = at + seconds * 1000;
      if (await store.flow.extendPause(scope, { until, reason })) {
        const message = `${work} was paused${groupText(scope)} for ${seconds} s (${reason})`;
        emit({ type: "work.paused", at, work, reason, message });
      }
      isFailing = false;
    } catch (error) {
      const what = `${work} could not be paused${groupText(scope)}`;
      const message = `${what}, so only its refused Jobs wait: ${headlineOf(error).message}`;
      const code = "pauseNotStored";
      if (!isFailing) emit({ type: "worker.warning", code, at: store.now(), work, message });
      isFailing = true;
      return false;
    }
    return true;
  };
  const keyOf = ({ scope }: Refusal): string => `${scope.queue}\n${scope.groupKey}`;
  return batched(async (refusals: readonly Refusal[]) => {
    const writes = new Map<string, Promise<boolean>>();
    for (const [key, same] of Map.groupBy(refusals, keyOf)) {
      writes.set(key, pause(same.reduce((a, b) => (b.seconds > a.seconds ? b : a))));
    }
    return Promise.all(refusals.map((refusal) => writes.get(keyOf(refusal)) ?? false));
  });
}

interface RefusedRun {
  /** The pause was stored. */
  readonly isPaused: boolean;
  readonly hasProgressed: boolean;
  readonly now: Instant;
}

/**
 * The snooze of an attempt that threw `RateLimitError`. If the queue's pause was stored, the Job is
 * due at once, so it keeps its place and starts when the pause ends or is lifted. Otherwise, or if
 * it keeps hitting the limit, the Job gets its own delay. Either way it stays first in an ordered
 * group.
 */
export function refusedEnding(
  { record, seconds }: Omit<Refusal, "scope">,
  { isPaused, hasProgressed, now }: RefusedRun,
): AttemptEnding {
  const refusals = addRefusal(refusalsOf(record), { at: now, hasProgressed });
  const keepsPlace = isPaused && !isPersistent(refusals);
  const pauseMs = seconds * 1000;
  const times = isPersistent(refusals) ? ` ${refusals.count} times in a row` : "";
  return {
    status: "failed",
    snoozeUntil: keepsPlace ? now : now + pauseMs + extraDelayMs(refusals, pauseMs),
    snooze: { reason: `${reasonOf(record)}${times}` },
    keepsPlace,
    notes: { refusals },
  };
}

const reasonOf = ({ work }: JobRecord): string => `rate limit: ${work} threw RateLimitError`;

const groupText = ({ groupKey }: Scope): string =>
  groupKey === NO_GROUP ? "" : ` for the group ${groupOfKey(groupKey).name}`;
