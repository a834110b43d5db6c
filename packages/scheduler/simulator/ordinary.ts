import * as fc from "fast-check";
import type { EnqueuedJob } from "../src/index.ts";
import { fault, jobFields, one } from "./generators.ts";
import {
  type Behaviour,
  type Input,
  LONG_WAIT_SECONDS,
  MACHINES,
  type Scenario,
  type Step,
} from "./scenario.ts";

// Scenarios of a service without limits and operators, in which the laws can excuse very little.

/** So many that a cost for each worker stands out. */
const WORKERS = 8;
const STREAM_JOBS = 30;
const seed = fc.noShrink(fc.nat());

const enqueue = (afterMs: number, machine: number, fields: Partial<EnqueuedJob> = {}): Step => {
  const args = [{ work: "a", input: { calls: [] }, ...fields }, {}];
  return { afterMs, machine, action: { kind: "call", method: "enqueue", args } };
};

const delayed = { delaySeconds: LONG_WAIT_SECONDS };
const parent = (child: Partial<EnqueuedJob>): Partial<EnqueuedJob> => {
  const children = [{ work: "a", input: { calls: [] }, ...child }];
  return { input: { calls: [], waits: [{ children, onFailure: "Fail" }] } satisfies Input };
};
const receiver = (timeoutSeconds: number): Partial<EnqueuedJob> => ({
  input: { calls: [], waits: [{ message: "m", timeoutSeconds }] } satisfies Input,
});

/** A stream of plain Jobs on many workers, and another while Jobs wait for each kind of cause. */
export const streams: fc.Arbitrary<Scenario> = fc
  .record({ seed, gapMs: one(100, 300), producers: one(1, WORKERS) })
  .map(({ seed, gapMs, producers }) => {
    const stream = Array.from({ length: STREAM_JOBS }, (_, i) =>
      enqueue(i === 0 ? 5_000 : gapMs, i % producers),
    );
    const waiting = [delayed, { after: ["#-1"] }, parent(delayed), receiver(LONG_WAIT_SECONDS)];
    const steps = [...stream, ...waiting.map((job) => enqueue(1_000, 0, job)), ...stream];
    return { seed, machines: WORKERS, release: { work: { a: {} } }, steps };
  });

const machine = fc.nat(MACHINES - 1);
const retried = fc
  .record({ backoff: jobFields.backoff, end: one("throw", "throw", "retryAfter", "snooze") })
  .map(({ backoff, end }) => ({ backoffLimit: 2, backoff, input: { calls: [{ end }, { end }] } }));

/** Jobs that are retried or woken, and one that is still running afterwards. */
const jobs = fc
  .tuple(machine, retried, retried, one(0, 300, 2_000))
  .map(([machine, first, next, ms]): readonly Step[] => [
    enqueue(200, machine, first),
    enqueue(200, machine, parent({ input: { calls: [{ ms }] } })),
    enqueue(200, machine, receiver(5)),
    enqueue(200, machine, receiver(LONG_WAIT_SECONDS)),
    { afterMs: 500, machine, action: { kind: "call", method: "send", args: ["#-1", "m", 0, {}] } },
    enqueue(200, machine, next),
    enqueue(200, machine, { backoffLimit: 1, input: { calls: [{ ms: 8_000 }] } }),
  ]);

/** Such Jobs, a fault, and the time to recover from it. */
const round = fc
  .tuple(jobs, fc.record({ afterMs: one(0, 1_500, 10_000), machine, action: fault }))
  .map(([steps, step]) => {
    const ms = "ms" in step.action ? Math.abs(step.action.ms) : 0;
    const repair: Step = { ...step, afterMs: 5_000, action: { kind: "delay", ms: 0 } };
    return [
      ...steps,
      ...(step.action.kind === "delay" ? [step, repair] : [step]),
      enqueue(ms + 12_000, 0),
    ];
  });

/** A backlog of short Jobs, in which a few in a row are refused, for different times. */
const refusedBatch = fc
  .tuple(machine, one("rateLimit", "rateLimit", "groupRateLimit"), one(undefined, "g"))
  .map(([machine, end, group]): Step => {
    const refused: Record<number, Behaviour> = {
      80: { ms: 20, end },
      81: { ms: 300, end: "rateLimitInStep" },
      82: { ms: 20, end },
    };
    const jobs = Array.from({ length: 120 }, (_, i) => ({
      work: "a",
      group,
      input: { calls: [refused[i] ?? { ms: 20 }] },
    }));
    const action = { kind: "call", method: "enqueueMany", args: [jobs, {}] } as const;
    return { afterMs: 10_000, machine, action };
  });

/** Workers that prefetch meet a provider's quota. */
export const quotas: fc.Arbitrary<Scenario> = fc.record({
  seed,
  machines: fc.integer({ min: 1, max: MACHINES }),
  release: one({ work: { a: {} }, concurrency: 3 }),
  steps: fc.tuple(refusedBatch, refusedBatch),
});

/** Workers must be as prompt after each fault as they were before it. */
export const recoveries: fc.Arbitrary<Scenario> = fc.record({
  seed,
  machines: fc.integer({ min: 2, max: MACHINES }),
  release: one(3, 9).map((leaseSeconds) => ({ work: { a: {} }, leaseSeconds })),
  steps: fc.tuple(round, round, jobs).map((parts) => parts.flat()),
});
