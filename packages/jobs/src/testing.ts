import * as fc from "fast-check";
import {
  type Backoff,
  createJob,
  type FailurePolicy,
  type FailureReason,
  type Instant,
  type JobEvent,
  type JobPolicy,
  type JobSpec,
  type JobState,
  transitionJob,
} from "./index.ts";

if (typeof fc.stringMatching !== "function") {
  throw new Error(`@mesh/jobs/testing needs fast-check 3.10 or later, found ${fc.__version}`);
}

/** The history of a Job: create it from `spec` and `context`, then apply the events in order. */
export interface JobHistory<S extends JobPolicy = JobPolicy> {
  readonly spec: S;
  readonly context: {
    readonly jobId: string;
    readonly namespace: string;
    readonly now: Instant;
  };
  readonly events: readonly JobEvent[];
}

/** The option that makes `fc.record` generate ordinary objects, never ones without a prototype. */
const plain = { noNullPrototype: true } as const;

const START = Date.UTC(2026, 9, 13, 9);

const patterns = new Map<string, fc.Arbitrary<string>>();

/** Strings that match a pattern. Building the arbitrary takes 20 ms, so each is built once. */
function matching(pattern: RegExp): fc.Arbitrary<string> {
  const strings = patterns.get(pattern.source) ?? fc.stringMatching(pattern);
  patterns.set(pattern.source, strings);
  return strings;
}

/** Valid names of Jobs: DNS-1123 labels of at most 63 characters. */
export function jobNames(): fc.Arbitrary<string> {
  return matching(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/);
}

/** Valid backoffs of every kind, with and without their optional fields. */
export function backoffs(): fc.Arbitrary<Backoff> {
  const delaySeconds = fc.nat(600);
  const jitter = fc.double({ min: 0, max: 1, noNaN: true });
  return fc.oneof(
    fc.constant<Backoff>({ kind: "None" }),
    fc.record(
      { kind: fc.constant("Constant" as const), delaySeconds, jitter },
      { requiredKeys: ["kind", "delaySeconds"], noNullPrototype: true },
    ),
    fc.record(
      {
        kind: fc.constant("Exponential" as const),
        delaySeconds,
        factor: fc.double({ min: 1, max: 100, noNaN: true }),
        maxSeconds: fc.nat(86_400),
        jitter,
      },
      { requiredKeys: ["kind", "delaySeconds"], noNullPrototype: true },
    ),
    fc.record(
      {
        kind: fc.constant("List" as const),
        // A longer list is valid only with a `backoffLimit`.
        delaysSeconds: fc.array(delaySeconds, { minLength: 1, maxLength: 3 }),
        jitter,
      },
      { requiredKeys: ["kind", "delaysSeconds"], noNullPrototype: true },
    ),
  );
}

/** Valid failure policies of at most three rules, with exit codes from 0 to 4. */
export function failurePolicies(): fc.Arbitrary<FailurePolicy> {
  const action = fc.constantFrom("Fail", "Ignore", "Count");
  const codes = fc.array(fc.nat(4), { maxLength: 3 });
  const onExitCodes = fc.oneof(fc.record({ in: codes }, plain), fc.record({ notIn: codes }, plain));
  const onReasons = fc.uniqueArray(fc.constantFrom("nodeLost", "outOfMemory", "neverStarted"), {
    minLength: 1,
  });
  const rule = fc.oneof(
    fc.record({ action, onExitCodes }, plain),
    fc.record({ action, onReasons }, plain),
    fc.record({ action, onExitCodes, onReasons }, plain),
  );
  return fc.record(
    { rules: fc.array(rule, { maxLength: 3 }), maxIgnored: fc.nat(3) },
    { requiredKeys: ["rules"], noNullPrototype: true },
  );
}

/** Policies with small limits and short times, so that a short history can reach all of them. */
export function jobPolicies(): fc.Arbitrary<JobPolicy> {
  return fc.record(policyFields(), { requiredKeys: ["name"], noNullPrototype: true });
}

/** Whole specs. Every field except `name` and `image` may be absent. */
export function jobSpecs(): fc.Arbitrary<JobSpec> {
  const word = matching(/^[a-z]{1,8}$/);
  return fc.record(
    {
      ...policyFields(),
      image: word,
      command: fc.array(fc.string(), { maxLength: 3 }),
      environment: fc.dictionary(matching(/^[A-Z_]{1,8}$/), fc.string(), {
        maxKeys: 3,
        noNullPrototype: true,
      }),
      resources: fc.record(
        { cpu: fc.constantFrom("250m", "1"), memory: fc.constantFrom("64Mi", "1Gi") },
        { requiredKeys: [], noNullPrototype: true },
      ),
      secrets: fc.array(
        fc.record(
          { name: word, key: word, file: word },
          { requiredKeys: ["name"], noNullPrototype: true },
        ),
        {
          maxLength: 2,
        },
      ),
      placement: fc.array(
        fc.record(
          { key: word, operator: fc.constantFrom("equals", "not_equals"), value: word },
          plain,
        ),
        { maxLength: 2 },
      ),
      volumeClaims: fc.array(
        fc.record(
          { claim: word, target: word.map((name) => `/${name}`), readOnly: fc.boolean() },
          { requiredKeys: ["claim", "target"], noNullPrototype: true },
        ),
        { maxLength: 2 },
      ),
    },
    { requiredKeys: ["name", "image"], noNullPrototype: true },
  );
}

/** Valid events of every type. Those that concern a task use one of these ids. */
export function jobEvents(taskIds: readonly string[]): fc.Arbitrary<JobEvent> {
  return fc
    .tuple(step(), fc.constantFrom(...taskIds), fc.integer({ min: -3600, max: 86_400 }))
    .map(([{ action }, taskId, seconds]) => eventOf(action, taskId, START + seconds * 1000));
}

/**
 * Histories as they happen in practice: with events about current, earlier and unknown tasks. Some
 * events are repeated, some arrive after later ones, and sometimes the clock is set back.
 * `maxEvents` is 20 if absent; repetitions are not counted.
 */
export function jobHistories(
  options: { readonly maxEvents?: number } = {},
): fc.Arbitrary<JobHistory> {
  return fc
    .record({
      spec: jobPolicies(),
      jobId: matching(/^[a-z]{1,6}$/),
      steps: fc.array(step(), { maxLength: options.maxEvents ?? 20 }),
    })
    .map(({ spec, jobId, steps }) => {
      const context = { jobId, namespace: "default", now: START };
      return { spec, context, events: unroll(createJob(spec, context).state, steps) };
    });
}

/**
 * Job states that the histories of `jobHistories` lead to. Events that would remove the Job's
 * record are skipped.
 */
export function jobStates(): fc.Arbitrary<JobState<JobPolicy>> {
  return jobHistories().map(({ spec, context, events }) => {
    let state = createJob(spec, context).state;
    for (const event of events) state = transitionJob(state, event).state ?? state;
    return state;
  });
}

function policyFields() {
  return {
    name: jobNames(),
    backoffLimit: fc.nat(4),
    backoff: backoffs(),
    activeDeadlineSeconds: fc.integer({ min: 1, max: 7200 }),
    attemptDeadlineSeconds: fc.integer({ min: 1, max: 600 }),
    ttlSecondsAfterFinished: fc.nat(7200),
    failurePolicy: failurePolicies(),
  };
}

type Action =
  | { readonly type: Exclude<JobEvent["type"], "taskReported"> }
  | {
      readonly type: "taskReported";
      readonly status: "running" | "healthy" | "stopped" | "failed" | "removed";
      readonly exitCode: number;
      readonly hasCode: boolean;
      readonly reason: FailureReason | undefined;
    };

interface Step {
  readonly action: Action;
  /** 0 for the current task, 1 for the one before it; a larger number gives an unknown task. */
  readonly back: number;
  readonly gapSeconds: number;
  readonly repeats: boolean;
  readonly lateBy: number;
}

function step(): fc.Arbitrary<Step> {
  const report = fc.record({
    type: fc.constant("taskReported" as const),
    status: fc.constantFrom("running", "healthy", "stopped", "failed", "removed"),
    exitCode: fc.nat(4),
    hasCode: fc.boolean(),
    reason: fc.option(
      fc.constantFrom<FailureReason>("nodeLost", "outOfMemory", "neverStarted", "engineError"),
      { nil: undefined },
    ),
  });
  const other = fc.record({
    type: fc.constantFrom(
      "taskAssigned",
      "cancelRequested",
      "deleteRequested",
      "suspendRequested",
      "resumeRequested",
      "timeReached",
    ),
  });
  const assignment = fc.constant<Action>({ type: "taskAssigned" });
  return fc.record({
    action: fc.oneof(
      { arbitrary: report, weight: 6 },
      { arbitrary: assignment, weight: 2 },
      { arbitrary: other, weight: 1 },
    ),
    back: fc.constantFrom(0, 0, 0, 0, 1, 99),
    gapSeconds: fc.oneof(fc.integer({ min: -10, max: 60 }), fc.integer({ min: 0, max: 7200 })),
    repeats: fc.boolean(),
    lateBy: fc.constantFrom(0, 0, 0, 1, 2, 3),
  }) as fc.Arbitrary<Step>;
}

/** The events in the order in which they arrive. Some arrive later than they happen. */
function unroll(created: JobState<JobPolicy>, steps: readonly Step[]): readonly JobEvent[] {
  const arrivals: { readonly position: number; readonly event: JobEvent }[] = [];
  let state = created;
  let at = START;
  for (const [i, { action, back, gapSeconds, repeats, lateBy }] of steps.entries()) {
    at += gapSeconds * 1000;
    const taskId = state.job.taskIds.at(-1 - back) ?? "unknown";
    const event = eventOf(action, taskId, at);
    arrivals.push({ position: i + lateBy, event });
    if (repeats) arrivals.push({ position: i + 2 * lateBy, event });
    state = transitionJob(state, event).state ?? state;
  }
  return arrivals.sort((a, b) => a.position - b.position).map(({ event }) => event);
}

function eventOf(action: Action, taskId: string, at: Instant): JobEvent {
  if (action.type === "taskAssigned") return { type: action.type, at, taskId, nodeId: "node-a" };
  if (action.type !== "taskReported") return { type: action.type, at };
  const { type, status, exitCode, hasCode, reason } = action;
  switch (status) {
    case "running":
    case "healthy":
      return { type, at, taskId, status, ...(hasCode ? { containerId: `c-${taskId}` } : {}) };
    case "stopped":
      return { type, at, taskId, status, exitCode };
    case "failed":
      return {
        type,
        at,
        taskId,
        status,
        ...(hasCode ? { exitCode } : {}),
        ...(reason === undefined ? {} : { reason }),
      };
    case "removed":
      return { type, at, taskId, status };
  }
}
