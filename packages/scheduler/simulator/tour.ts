import * as fc from "fast-check";
import type { EnqueuedJob } from "../src/index.ts";
import { one } from "./generators.ts";
import {
  type Action,
  type Behaviour,
  LONG_WAIT_SECONDS,
  MACHINES,
  type Method,
  type Release,
  type Scenario,
  type Wait,
} from "./scenario.ts";

// A scenario that uses each feature once, so that the laws about rare features have a case.

const release: Release = {
  work: {
    a: { onError: true, onFailed: true },
    b: { ordered: true, rateLimit: { starts: 1, perSeconds: 1 } },
  },
};

const call = (method: Method, ...args: unknown[]): Action => ({ kind: "call", method, args });
const enqueue = (fields: Partial<EnqueuedJob>, ...calls: Behaviour[]): Action =>
  call("enqueue", { work: "a", input: { calls }, ...fields }, {});
const waitFor = (wait: Wait): Action => enqueue({ input: { calls: [], waits: [wait] } });

const jobTemplate = { work: "a", input: { calls: [{ ms: 300 }] } };
const inLine = { work: "b", group: "g" };
const debounce = { key: "k", seconds: 0 };
const snooze: Behaviour = { end: "snooze" };
const monthly = { name: "t", schedule: "0 0 * * *", jobTemplate };
const queued = { concurrencyPolicy: "Queue", successfulJobsHistoryLimit: 1, jobTemplate };

const JOBS: readonly Action[] = [
  enqueue({ id: "x" }, { ms: 2_000 }),
  enqueue({ id: "x" }),
  enqueue({ after: ["#0"] }),
  enqueue({ backoffLimit: 1 }, { step: "before", end: "throw" }, { step: "before", end: "throw" }),
  enqueue({}, snooze, snooze, snooze),
  enqueue({ delaySeconds: 1 }),
  enqueue(inLine, { ms: 300 }),
  enqueue(inLine),
  enqueue({ debounce }),
  waitFor({ children: [jobTemplate], onFailure: "Fail" }),
  waitFor({ message: "m", timeoutSeconds: LONG_WAIT_SECONDS }),
  call("send", "#-1", "m", 0, {}),
  waitFor({ message: "m", timeoutSeconds: LONG_WAIT_SECONDS }),
  enqueue({ debounce }),
  call("pauseWork", "b", { group: "h" }),
  enqueue({ work: "b", group: "h" }),
  call("resumeWork", "b", { group: "h" }),
  enqueue({ work: "b", group: "h" }, { end: "groupRateLimit" }),
];

/** These come last, because the laws about waits stop at a schedule. */
const SCHEDULES: readonly Action[] = [
  call("apply", { name: "s", everySeconds: 20, ...queued }, {}),
  call("apply", { ...monthly, monthlyPosition: -2 }, {}),
  call("apply", { ...monthly, monthlyPosition: -3 }, {}),
];

const stepsOf = (actions: readonly Action[]) =>
  actions.map((action) =>
    fc.record({ afterMs: one(200, 1_500), machine: fc.nat(MACHINES - 1), action: one(action) }),
  );

export const tours: fc.Arbitrary<Scenario> = fc.record({
  seed: fc.noShrink(fc.nat()),
  machines: fc.integer({ min: 1, max: MACHINES }),
  release: one(release),
  steps: fc.tuple(...stepsOf([...JOBS, ...SCHEDULES])),
});
