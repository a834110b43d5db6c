// The handlers and the producer with which a chaos process exercises flow control and prefetch.
import { randomUUID } from "node:crypto";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import type { EnqueuedJob, JobContext, JobHandlers, Scheduler } from "@mesh/scheduler";
import type { Label, LimitsByWork, Note } from "./flow-laws.ts";

export const LIMITS: LimitsByWork = {
  limited: { concurrency: { global: 4, perProcess: 3, perGroup: 2 } },
  ordered: { ordered: true },
  metered: { rateLimit: { starts: 4, perSeconds: 1.5 }, concurrency: { global: 2 } },
  debounced: {},
};

const BURST_SIZE = 300;
const RETRIES = { backoffLimit: 2, backoff: { kind: "Constant", delaySeconds: 1 } } as const;

/** The name under which the journal expects the `onFailed` of a Job. */
const hookOf = (id: string): string => `onFailed of ${id}`;

interface Tools {
  readonly random: { below(limit: number): number; happens(probability: number): boolean };
  note(entry: Note): void;
}

/** Wraps a handler so that it writes its start and its end to the journal. */
export function journaled<Input extends Label>(
  work: string,
  note: Tools["note"],
  handler: (context: JobContext<Input>) => unknown,
): (context: JobContext<Input>) => Promise<void> {
  return async (context) => {
    note({ ...context.input, type: "attempt.start", run: context.runId, work, at: Date.now() });
    try {
      await handler(context);
    } finally {
      note({ type: "attempt.end", run: context.runId });
    }
  };
}

export function flowHandlers({ random, note }: Tools): JobHandlers {
  const handlerOf = (work: string, maxMs: number) =>
    journaled(work, note, async () => {
      await sleep(random.below(maxMs));
      if (random.happens(0.1)) throw new Error("random failure");
    });
  const definition = (work: string, maxMs: number): JobHandlers[string] => ({
    ...LIMITS[work],
    defaults: RETRIES,
    handler: handlerOf(work, maxMs),
  });
  return {
    limited: definition("limited", 100),
    // The journal has it under its queue's name, so the laws count both handlers together.
    joined: { queue: "limited", defaults: RETRIES, handler: handlerOf("limited", 100) },
    doomed: {
      handler: () => Promise.reject(new Error("certain failure")),
      onFailed: ({ id }) => note({ type: "attempt.end", run: hookOf(id) }),
    },
    ordered: definition("ordered", 30),
    metered: definition("metered", 1),
    debounced: definition("debounced", 400),
    // The rare slow Job outlasts its reservation and needs a lease.
    burst: journaled("burst", note, () => (random.happens(0.002) ? sleep(120) : setImmediate())),
  };
}

/**
 * Enqueues Jobs for every handler. A call that fails may still commit later, so a round ends at its
 * first error, and no other round uses its ordered group or its debounce key.
 */
export async function enqueueRound(scheduler: Scheduler, { random, note }: Tools): Promise<void> {
  const enqueue = async (length: number, job: (index: number) => EnqueuedJob): Promise<void> => {
    const jobs = await scheduler.enqueueMany(Array.from({ length }, (_, i) => job(i)));
    note({ type: "enqueued", runs: jobs.map(({ id }) => id) });
  };
  const key = randomUUID();
  let sequence = 0;
  const inGroup = (work: string, group: string): EnqueuedJob => {
    sequence += 1;
    return { work, group, priority: random.below(3), input: { group, sequence } };
  };
  const credit = (): EnqueuedJob => ({ work: "credit", input: 1 + random.below(100) });
  await scheduler.enqueueMany(Array.from({ length: 8 }, credit));
  await enqueue(BURST_SIZE, () => ({ work: "burst", input: {} }));
  await enqueue(8, (i) => inGroup(i % 2 ? "limited" : "joined", `tenant-${random.below(3)}`));
  const doomed = await scheduler.enqueue({ work: "doomed" });
  note({ type: "enqueued", runs: [hookOf(doomed.id)] });
  // The unique keys keep the rate limit saturated without a growing backlog.
  await enqueue(12, (i) => ({ work: "metered", unique: `call-${i}`, input: {} }));
  for (let request = 0; request < 4; request += 1) {
    await enqueue(2, () => inGroup("ordered", key));
    const input = { debounceKey: key, sequence };
    await scheduler.enqueue({ work: "debounced", input, debounce: { key, seconds: 0.05 } });
    note({ type: "debounced", ...input });
    await sleep(random.below(200));
  }
}
