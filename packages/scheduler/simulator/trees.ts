import fc from "fast-check";
import { behaviour, callsOf, fault, jobFields, one, release, some, work } from "./generators.ts";
import { type Action, type Input, MACHINES, type Scenario, type Wait } from "./scenario.ts";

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
