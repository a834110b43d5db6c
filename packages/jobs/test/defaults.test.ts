import { expect, it } from "vitest";
import { createJob } from "../src/index.ts";
import { mergeDefaults } from "../src/policy/defaults.ts";

const ignore = { action: "Ignore", onExitCodes: { in: [75] } };
const fail = { action: "Fail", onExitCodes: { in: [64] } };
const lost = (action: string) => ({ action, onReasons: ["nodeLost"] });
const policy = (rules: unknown, maxIgnored?: number) => ({ failurePolicy: { rules, maxIgnored } });

it.each<[object, object]>([
  [{ backoffLimit: undefined }, { backoffLimit: 3 }],
  [{ ttlSecondsAfterFailed: 1 }, { ttlSecondsAfterFinished: 2, ttlSecondsAfterSucceeded: 3 }],
  [{ attemptDeadlineSeconds: 60 }, { activeDeadlineSeconds: 60 }],
  [{ activeDeadlineSeconds: 3600 }, { attemptDeadlineSeconds: 60 }],
  [{}, { attemptDeadlineSeconds: 90, activeDeadlineSeconds: 60 }],
  [policy([fail]), { countsLost: true }],
  [policy([ignore], 3), { countsLost: true }],
])("a Job with %j gets the defaults %j", (job, defaults) => {
  expect(mergeDefaults(job, defaults)).toEqual({ ...job, ...defaults });
});

it.each<[object, object, object]>([
  [{ ttlSecondsAfterFinished: 0 }, { ttlSecondsAfterSucceeded: 1, ttlSecondsAfterFailed: 2 }, {}],
  [{ attemptDeadlineSeconds: 61 }, { activeDeadlineSeconds: 60 }, {}],
  [policy([fail], 3), { countsLost: true }, {}],
  [{ countsLost: true }, policy([ignore], 0), policy([lost("Count"), ignore], 0)],
  [{ countsLost: false }, policy([fail], 3), policy([lost("Ignore"), fail], 3)],
  [
    { countsLost: false },
    policy([ignore, fail], 0),
    policy([lost("Ignore"), { ...ignore, action: "Count" }, fail]),
  ],
])("a Job with %j overrides the defaults %j, also when merged twice", (job, defaults, added) => {
  const merged = mergeDefaults(job, defaults);
  expect(merged).toEqual({ ...job, ...added });
  expect(mergeDefaults(merged, defaults)).toEqual(merged);
});

it.each<object>([{ failurePolicy: false }, policy(undefined, 1), policy([null], 1)])(
  "the invalid %j is left for createJob to refuse",
  (job) => {
    const spec = mergeDefaults({ name: "a", ...job }, { countsLost: true });
    expect(() => createJob(spec, { jobId: "a", namespace: "a", now: 0 })).toThrow("failurePolicy");
  },
);
