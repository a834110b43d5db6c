// Samples every arbitrary of the `/testing` entries, and throws at a value that is not valid.
// stacks-testing.test.ts runs it in the consumer project, with `import` or `require` as argument.
import assert from "node:assert/strict";
import { createRequire } from "node:module";

const load = process.argv[2] === "require" ? createRequire(import.meta.url) : (id) => import(id);
const fc = await load("fast-check");
const cron = await load("@mesh/cron");
const jobs = await load("@mesh/jobs");
const concurrency = await load("@mesh/concurrency");
const declaration = await load("@mesh/declaration");

const now = Date.UTC(2026, 9, 13);
const createJob = (spec) => jobs.createJob(spec, { jobId: "a", namespace: "default", now }).state;
const createSchedule = (spec) =>
  concurrency.createSchedule({ name: "a", schedule: "* * * * *", ...spec }, { uid: "a", now });
const parseJob = (fields) =>
  declaration.parseManifest({ kind: "Job", name: "a", image: "busybox:1.36", ...fields });
const isInstant = (value) => assert(Number.isSafeInteger(value));

/** For each export, the check of a value, followed by the arguments of the export. */
const CHECKS = {
  cron: {
    cronCase: [({ text }) => cron.parseCron(text)],
    cronExpression: [(expression) => assert.equal(typeof expression, "object")],
    cronText: [(text) => cron.parseCron(text)],
    instantNear: [(instant) => assert(Math.abs(instant - now) < 6 * 60_000), now, 5],
    timeZoneName: [(timezone) => createSchedule({ timezone })],
  },
  jobs: {
    backoffs: [(backoff) => createJob({ name: "a", backoff })],
    failurePolicies: [(failurePolicy) => createJob({ name: "a", failurePolicy })],
    jobEvents: [(event) => jobs.parseJobEvent(event), ["a"]],
    jobHistories: [({ spec, events }) => [createJob(spec), events.map(jobs.parseJobEvent)]],
    jobNames: [(name) => createJob({ name })],
    jobPolicies: [createJob],
    jobSpecs: [createJob],
    jobStates: [(state) => jobs.transitionJob(state, { type: "timeReached", at: now })],
  },
  concurrency: {
    activeRuns: [(runs) => assert(runs.every(({ id, status }) => id && status))],
    cronTexts: [(text) => cron.parseCron(text)],
    instants: [isInstant],
    scheduleEvents: [(events) => assert(events.length <= 40 && events.every(({ type }) => type))],
    scheduleSpecs: [createSchedule],
    scheduleStates: [(state) => concurrency.parseScheduleState(state)],
    timeZones: [(timezone) => createSchedule({ timezone })],
  },
  declaration: {
    appliedStates: [({ resources }) => assert(resources.every(({ key, hash }) => key && hash))],
    containers: [
      (container) =>
        declaration.parseManifest({
          kind: "Module",
          module: "kone",
          version: 1,
          resources: [container],
        }),
      "web",
      [],
    ],
    cronJobManifests: [(manifest) => declaration.parseManifest(manifest)],
    declarations: [(one) => declaration.planApply(one, { v: 1, generation: 0, resources: [] })],
    jobManifests: [(manifest) => declaration.parseManifest(manifest)],
    labels: [(name) => parseJob({ name })],
    manifests: [(manifest) => declaration.parseManifest(manifest)],
    moduleManifests: [(manifest) => declaration.parseManifest(manifest)],
    pinnedImages: [(image) => parseJob({ image })],
    schedules: [(text) => cron.parseCron(text)],
  },
};

let values = 0;
for (const [name, checks] of Object.entries(CHECKS)) {
  const entry = await load(`@mesh/${name}/testing`);
  assert.deepEqual(Object.keys(entry).sort(), Object.keys(checks));
  for (const [arbitrary, [check, ...args]] of Object.entries(checks)) {
    for (const value of await fc.sample(entry[arbitrary](...args), { numRuns: 20, seed: 1 })) {
      check(value);
      values += 1;
    }
  }
}
console.log(JSON.stringify({ version: fc.__version, values }));
