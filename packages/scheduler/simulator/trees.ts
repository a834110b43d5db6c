import * as fc from "fast-check";
import type { EnqueuedJob } from "../src/index.ts";
import { behaviour, callsOf, fault, jobFields, one, release, some, work } from "./generators.ts";
import {
  type Action,
  type Input,
  MACHINES,
  type Method,
  type Scenario,
  type Step,
  type Wait,
} from "./scenario.ts";

// Scenarios whose Jobs wait for children and messages, while operators and faults interfere.

const calls = fc.array(behaviour, { maxLength: 1 });
const message = fc.record({ message: one("m", "n"), timeoutSeconds: one(1, 5, 3_600) });
const { debounce, after, onDependencyFailure, startAt, ...fields } = jobFields;

function inputOf(depth: number): fc.Arbitrary<Input> {
  const leaf = fc.record({ calls });
  const input = depth === 1 ? leaf : fc.oneof(leaf, leaf, inputOf(depth - 1));
  const children = fc.record({
    children: fc.array(some({ ...fields, work, input }, 0.08, ["work", "input"]), { maxLength: 3 }),
    onFailure: one("Fail", "Continue"),
  });
  const waits = fc.array<Wait>(fc.oneof(children, message), { minLength: 1, maxLength: 2 });
  return fc.record({ calls, waits });
}

const input = inputOf(2);
const enqueue = some({ ...fields, after, input }, 0.12, ["work", "input"]).map(
  (job): Action => ({ kind: "call", method: "enqueue", args: [job, {}] }),
);
const apply = fc
  .record({
    name: one("s"),
    everySeconds: one(45),
    concurrencyPolicy: one("Forbid", "Replace"),
    jobTemplate: fc.record({ work, input }),
  })
  .map((spec): Action => ({ kind: "call", method: "apply", args: [spec, {}] }));
const OPERATIONS = ["cancel", "retry", "retryMany", "delete", "promote", "reschedule"] as const;

export const trees: fc.Arbitrary<Scenario> = fc
  .subarray([...OPERATIONS.map(callsOf), apply, fault, fault], { maxLength: 4 })
  .chain((others) =>
    fc.record({
      seed: fc.noShrink(fc.nat()),
      machines: fc.integer({ min: 1, max: MACHINES }),
      release,
      steps: fc.array(
        fc.record({
          afterMs: one(0, 2, 5, 200, 1_000, 5_000),
          machine: fc.nat(MACHINES - 1),
          action: fc.oneof(enqueue, enqueue, callsOf("send"), callsOf("send"), ...others),
        }),
        { maxLength: 30, size: "max" },
      ),
    }),
  );

/** Succeeds at once, fails once after a second, or runs until a failure elsewhere cancels it. */
const leaf = one<Input[]>(
  { calls: [] },
  { calls: [] },
  { calls: [{ ms: 1_000, end: "permanent" }] },
  { calls: [{ ms: 8_000 }] },
);

/** The Jobs between the root and the leaves have the handler `b`, so that a filter selects them. */
function treeOf(depth: number): fc.Arbitrary<Input> {
  const jobOf = (name: string, input: fc.Arbitrary<Input>) =>
    some({ work: one(name), input, ttlSecondsAfterFinished: one(0, 10) }, 0.3, ["work", "input"]);
  const child: fc.Arbitrary<EnqueuedJob> =
    depth === 1 ? jobOf("a", leaf) : fc.oneof(jobOf("a", leaf), jobOf("b", treeOf(depth - 1)));
  const children = fc.array(child, { minLength: 2, maxLength: 3 });
  const wait = fc.record({ children, onFailure: one("Fail", "Fail", "Fail", "Continue") });
  return wait.map((only) => ({ calls: [], waits: [only] }));
}

const callAfter = (afterMs: number, method: Method, ...args: unknown[]): Step => ({
  afterMs,
  machine: 0,
  action: { kind: "call", method, args },
});

const interference = fc.oneof(
  {
    weight: 5,
    arbitrary: one(
      callAfter(200, "cancelMany", { work: "b" }),
      callAfter(2_000, "deleteMany", { status: "succeeded" }),
      callAfter(2_000, "deleteMany", { status: "cancelled" }),
      callAfter(2_000, "deleteMany", { work: "b" }),
      callAfter(2_000, "retryMany", { work: "b" }),
    ),
  },
  { weight: 1, arbitrary: fault.map((action): Step => ({ afterMs: 500, machine: 1, action })) },
);

/** Trees that fail, and are retried after cancellations, cleanups and retention. */
export const retriedTrees: fc.Arbitrary<Scenario> = fc
  .record({
    seed: fc.noShrink(fc.nat()),
    roots: fc.array(treeOf(3), { minLength: 2, maxLength: 3 }),
    rounds: fc.array(fc.array(interference, { minLength: 1, maxLength: 4 }), {
      minLength: 2,
      maxLength: 3,
    }),
  })
  .map(({ seed, roots, rounds }) => {
    const enqueues = roots.map((input) => callAfter(0, "enqueue", { work: "a", input }, {}));
    const retries = roots.map((_, i) => callAfter(i === 0 ? 15_000 : 0, "retry", `#${i}`, {}));
    const steps = [...enqueues, ...rounds.flatMap((round) => [...round, ...retries])];
    return { seed, machines: 2, release: { work: { a: {}, b: {} } }, steps };
  });
