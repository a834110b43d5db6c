import * as fc from "fast-check";
import type { EnqueuedJob, FlowLimits } from "../src/index.ts";
import { fault, one, some } from "./generators.ts";
import {
  type Action,
  type Behaviour,
  LONG_BACKOFF,
  LONG_WAIT_SECONDS,
  MACHINES,
  type Release,
  type Scenario,
  START,
} from "./scenario.ts";

// Scenarios for the claim: hundreds of Jobs, groups and priorities, on machines that have different
// handlers. Most Jobs are short, so that workers reserve them.

/** With the largest batch, this keeps all Jobs on one page of `jobs()`. */
const MAX_BATCHES = 4;

const limits = one<FlowLimits[]>(
  {},
  {},
  { concurrency: { global: 1 } },
  { concurrency: { global: 2 } },
  { concurrency: { global: 3, perGroup: 1 } },
  { concurrency: { global: 4, perProcess: 2 } },
  { concurrency: { perGroup: 1 } },
  { ordered: true },
  { rateLimit: { starts: 10, perSeconds: 1 } },
  { rateLimit: { starts: 5, perSeconds: 1, perGroup: true } },
);

const release = fc
  .tuple(limits, one(true, true, false), one(1, 3, 10, 10))
  .map(
    ([own, isShared, concurrency]): Release =>
      isShared ? sharedRelease(own, concurrency) : { concurrency, work: { a: own, b: own } },
  );

function sharedRelease(q: FlowLimits, concurrency: number): Release {
  return { concurrency, work: { a: { queue: "q" }, b: { queue: "q" } }, queues: { q } };
}

const handlers = one<NonNullable<Scenario["handlers"]>[]>(
  [["a", "b"]],
  [["a"], ["b"]],
  [["a"], ["b"]],
  [["a"], ["a", "b"]],
  [["a"], ["a"], ["b"]],
  [["a", "b"], ["a", "b"], ["b"]],
);

const batch = fc.record({
  size: one<number[]>(1, 10, 120, 240),
  works: one(["a"], ["b"], ["a", "b"]),
  groups: one(0, 0, 1, 3, 240, 240),
  /** Shifts the groups, so that a debounce key comes again in another one. */
  firstGroup: one(0, 1),
  priorities: one<number[]>(1, 1, 3, 241),
  ms: one(0, 5, 200, 600),
  wait: one(undefined, undefined, undefined, undefined, "brief", "delay", "backoff", "backoff"),
});

type Batch = typeof batch extends fc.Arbitrary<infer T> ? T : never;

function jobsOf(batch: Batch, isDebounced: boolean): readonly EnqueuedJob[] {
  const { size, works, groups, firstGroup, priorities, ms, wait } = batch;
  const delaySeconds = wait && { brief: 5, delay: LONG_WAIT_SECONDS, backoff: undefined }[wait];
  return Array.from({ length: size }, (_, i) => {
    // A slow Job among short ones leaves reservations waiting.
    const call: Behaviour = { ms: i % 100 === 60 ? 4_000 : ms };
    return {
      work: works[i % works.length] as string,
      input: { calls: [wait === "backoff" ? { ...call, end: "throw" } : call] },
      priority: (i * 37) % priorities,
      ...(groups > 0 && { group: `g${firstGroup + (i % groups)}` }),
      ...(wait === "backoff" && { backoffLimit: 1, backoff: LONG_BACKOFF }),
      ...(isDebounced ? { debounce: { key: `k${i}`, seconds: 0 } } : { delaySeconds }),
    };
  });
}

const pause = fc
  .tuple(one("a", "b"), some({ group: one("g0", "g1"), until: one(START + 20_000) }, 0.7))
  .map((args): Action => ({ kind: "call", method: "pauseWork", args }));

/** A batch, and sometimes a pause or a fault while its Jobs are being claimed. */
const round = fc.record({
  afterMs: one<number[]>(0, 200, 1_500, 10_000),
  machine: fc.nat(MACHINES - 1),
  batch,
  disturbance: fc.oneof({ weight: 10, arbitrary: fc.constant(undefined) }, pause, fault),
});

const fields = {
  rounds: fc.array(round, { minLength: 2, maxLength: MAX_BATCHES }),
  isDebounced: one(false, false, true),
  release,
  handlers,
  seed: fc.noShrink(fc.nat()),
};

type Fields = typeof fields;

/** The first batch is a long backlog with these fields, and nothing disturbs it. */
const beginningWith = (own: fc.Arbitrary<Partial<Batch>>): Fields["rounds"] =>
  fc.tuple(round, round, own).map(([first, next, given]) => {
    const batch: Batch = { ...first.batch, size: 120, ms: 600, wait: undefined, ...given };
    return [
      { ...first, batch, disturbance: undefined },
      { ...next, afterMs: 20_000, batch: { ...next.batch, size: 10 } },
    ];
  });

const scenariosOf = (own: Partial<Fields>): fc.Arbitrary<Scenario> =>
  fc.record({ ...fields, ...own }).map(({ rounds, isDebounced, ...rest }) => ({
    ...rest,
    machines: rest.handlers.length,
    steps: rounds.flatMap(({ afterMs, machine, batch, disturbance }) => {
      const args = [jobsOf(batch, isDebounced), {}];
      const action: Action = { kind: "call", method: "enqueueMany", args };
      const step = { afterMs, machine, action };
      return disturbance ? [step, { afterMs: 50, machine, action: disturbance }] : [step];
    }),
  }));

export const backlogs = scenariosOf({});

/** Workers with one handler each compete for the global limit of a shared queue. */
export const contests = scenariosOf({
  rounds: beginningWith(fc.record({ works: one(["a", "b"]), groups: one(0, 0, 1, 3) })),
  release: one(1, 2).map((global) => sharedRelease({ concurrency: { global } }, 3)),
  handlers: one([["a"], ["b"]], [["a"], ["a"], ["b"]]),
});

/** A few groups with long lines wait for their own limit, and not for slots. */
export const limitedGroups = scenariosOf({
  rounds: beginningWith(fc.record({ size: one(60), groups: one(1, 3) })),
  release: one<FlowLimits[]>({ concurrency: { perGroup: 1 } }, { ordered: true }).map((own) =>
    sharedRelease(own, 10),
  ),
  isDebounced: one(false),
});

/** A few groups with several priorities compete for a few slots. */
export const scarceSlots = scenariosOf({
  rounds: beginningWith(fc.record({ works: one(["a"]), groups: one(3), priorities: one(7, 241) })),
  release: one(1, 2).map((concurrency) => sharedRelease({}, concurrency)),
  handlers: one([["a", "b"]], [["a"], ["a", "b"]]),
});
