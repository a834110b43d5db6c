import * as fc from "fast-check";
import type { CronJobInput, EnqueuedJob } from "../src/index.ts";
import {
  behaviour,
  CALLS,
  callsOf,
  fault,
  jobFields,
  one,
  release,
  schedule,
  some,
  work,
} from "./generators.ts";
import {
  type Action,
  MACHINES,
  type Method,
  type Release,
  type Scenario,
  START,
  type Step,
} from "./scenario.ts";

// Three ways to put steps together: a wide mix, a few that repeat, and the life of one schedule.

const METHODS = Object.keys(CALLS) as Method[];
const calls = METHODS.map((method) => ({ weight: CALLS[method][0], arbitrary: callsOf(method) }));

const timing = {
  afterMs: one(0, 0, 5, 200, 200, 1_500, 1_500, 10_000),
  machine: fc.nat(MACHINES - 1),
};

const step = fc.record({
  ...timing,
  action: fc.oneof(...calls, { weight: 12, arbitrary: fault }),
});

const nameOf = (action: Action): string => (action.kind === "call" ? action.method : action.kind);
const FAULTS = ["deploy", "crash", "outage", "delay", "stepClock", "loseReplies"];

/**
 * A scenario has only some kinds of steps, and its Jobs share some fields. That makes a few
 * features meet often, where an even mix would make all of them meet rarely.
 */
export const mixed: fc.Arbitrary<Scenario> = fc
  .record({
    steps: fc.array(step, { maxLength: 120, size: "max" }),
    methods: fc.subarray(METHODS),
    // A fault excuses what the laws otherwise forbid, so half of the scenarios have none.
    faults: fc.oneof(fc.constant([]), fc.subarray(FAULTS)),
    shared: some(jobFields, 0.25),
    release,
    machines: fc.integer({ min: 1, max: MACHINES }),
    seed: fc.noShrink(fc.nat()),
  })
  .map(({ steps, methods, faults, shared, ...rest }) => {
    const kinds = new Set(["enqueue", ...methods, ...faults]);
    const kept = steps.filter(({ action }) => kinds.has(nameOf(action)));
    return { ...rest, steps: kept.map((one) => ({ ...one, action: share(one.action, shared) })) };
  });

function share(action: Action, shared: Partial<EnqueuedJob>): Action {
  if (action.kind !== "call" || !action.method.startsWith("enqueue")) return action;
  const complete = (own: EnqueuedJob): EnqueuedJob => {
    const { id, unique, startAt, delaySeconds, after, ...rest } = { ...shared, ...own };
    const start = startAt === undefined ? { delaySeconds } : { startAt };
    return rest.debounce === undefined ? { ...rest, ...start, id, unique, after } : rest;
  };
  const [jobs, options] = action.args as [EnqueuedJob | EnqueuedJob[], unknown];
  return { ...action, args: [Array.isArray(jobs) ? jobs.map(complete) : complete(jobs), options] };
}

/** The fields that change what happens to a Job, each with the operations that it affects most. */
const FEATURES: readonly (readonly [fields: (keyof EnqueuedJob)[], operations: Method[]])[] = [
  [["id"], ["delete", "retry"]],
  [["unique"], ["cancel", "cancel", "retry"]],
  [["debounce"], ["retry", "retryMany", "promote"]],
  [
    ["after", "onDependencyFailure"],
    ["runDue", "runDue", "cancel", "delete", "delete"],
  ],
  [["group"], ["pauseWork", "setLimits"]],
  [
    ["startAt", "activeDeadlineSeconds"],
    ["promote", "pauseWork"],
  ],
  [["ttlSecondsAfterFinished"], ["rerun", "delete"]],
  [["backoffLimit"], ["cancel", "promote"]],
];
const OPERATIONS: readonly Method[] = [
  "cancel",
  "retry",
  "retryMany",
  "rerun",
  "promote",
  "delete",
  "pauseWork",
  "setLimits",
  "runDue",
];

/**
 * A scenario that repeats a few requests and operations, as a real service does. Its Jobs use two
 * or three features, so the same id or key comes again while an earlier Job is in each state.
 */
export const repetitive: fc.Arbitrary<Scenario> = fc
  .tuple(
    fc.subarray([...FEATURES], { minLength: 2, maxLength: 3 }),
    fc.noShrink(fc.nat(999)),
    fc.subarray([...OPERATIONS], { maxLength: 1 }),
    one(0, 0, 0, 1),
  )
  .chain(([features, index, others, faults]) => {
    const names = features.flatMap(([fields]) => fields);
    const related = features.flatMap(([, operations]) => operations);
    const methods = [related[index % related.length] as Method, ...others];
    const own = Object.fromEntries(names.map((name) => [name, jobFields[name]]));
    const input = fc.array(behaviour, { minLength: 1, maxLength: 2 }).map((calls) => ({ calls }));
    const request = some<Record<string, unknown>>({ ...own, work, input }, 0.8, [
      "work",
      "input",
    ]).map((job) => share(callOf("enqueue", job, {}), {}));
    const times = (count: number, action: fc.Arbitrary<Action>) => Array(count).fill(action);
    const actions = methods.flatMap((method) => times(3, callsOf(method)));
    return fc.record({
      actions: fc.tuple<Action[]>(...times(5, request), ...actions, ...times(faults, fault)),
      steps: fc.array(fc.record({ ...timing, index: fc.nat(99) }), { maxLength: 80, size: "max" }),
      release: fc.oneof(release, one<Release[]>({ work: { a: {} } })),
      isScript: fc.constant(methods.includes("runDue")),
      machines: fc.integer({ min: 1, max: MACHINES }),
      seed: fc.noShrink(fc.nat()),
    });
  })
  .map(({ actions, steps, release: { isScript: _, ...release }, isScript, ...rest }) => ({
    ...rest,
    release: isScript ? { ...release, isScript } : release,
    steps: steps.map(({ index, ...when }) => ({
      ...when,
      action: actions[index % actions.length] as Action,
    })),
  }));

const callOf = (method: Method, ...args: unknown[]): Action => ({ kind: "call", method, args });

/** A call that declares the schedule `s` with these fields. */
const declare = (fields: fc.Arbitrary<object>): fc.Arbitrary<Action> =>
  fc
    .tuple(fields, fc.boolean())
    .map(([spec, isSync]) =>
      isSync ? callOf("sync", [spec], { owner: "k" }) : callOf("apply", spec, {}),
    );

const historyLimits = some(
  { successfulJobsHistoryLimit: one(0, 1, 2), failedJobsHistoryLimit: one(0, 1, 2) },
  0.6,
);

/** The 30th, which begins a minute into a scenario, is the second last day of its month. */
const calendar = some(
  { monthlyPosition: one(-1, -2, -2, -3), excludedDates: one(["2027-01-30"], ["2027-01-31"]) },
  0.4,
  ["monthlyPosition"],
);

/** Without the fields that an interval refuses. */
function withoutCalendar<Spec extends Partial<CronJobInput>>(spec: Spec) {
  const { everyWeeks, everyDays, monthlyPosition, dst, ...rest } = spec;
  return rest;
}

/** One or two fields of another schedule, which do not conflict with any timing. */
const edit = fc
  .tuple(schedule, fc.nat())
  .map(([{ name, key, schedule, dialect, everySeconds, ...others }, index]) => {
    const fields = Object.entries(withoutCalendar(others));
    return Object.fromEntries(fields.slice(index % fields.length).slice(0, 2));
  });

const operation = fc.oneof(
  one(callOf("suspend", "s", {}), callOf("resume", "s", {})),
  one(callOf("resume", "s", { catchUp: true }), callOf("trigger", "s", {})),
  one(callOf("remove", "s", {}), callOf("sync", [], { owner: "k" })),
  one(callOf("suspendAll", {}), callOf("resumeAll"), callOf("resumeAll")),
  one(callOf("pauseWork", "a", { until: START + 60_000 }), callOf("cancelMany", { work: "a" })),
  one(callOf("retryMany", { work: "a" }), callOf("rerun", "s-202701300000", {})),
  fc.constant(callOf("backfill", "s", { from: START, to: START + 60_000 })),
);

/** How a schedule begins, how it is edited and operated, and the times between those steps. */
const LIVES = {
  frequent: {
    first: fc
      .tuple(schedule.map(withoutCalendar), one(undefined, 7, 20, 20), one(undefined, 15, 40))
      .map(([{ schedule, dialect, ...rest }, everySeconds, spreadSeconds]) =>
        everySeconds === undefined
          ? {
              ...rest,
              everySeconds,
              schedule: dialect ? schedule : "* * * * *",
              dialect,
              spreadSeconds,
            }
          : { ...rest, everySeconds, spreadSeconds },
      ),
    edit: fc.oneof(edit, historyLimits, some({ suspended: fc.boolean() }, 1)),
    gapsMs: [5, 200, 1_500, 10_000, 10_000, 25_000],
    maxSteps: 12,
  },
  monthly: {
    first: calendar.map((fields) => ({ ...fields, schedule: "0 0 * * *" })),
    edit: calendar.map(({ monthlyPosition, excludedDates }) => ({
      monthlyPosition,
      excludedDates,
    })),
    gapsMs: [1_500, 25_000, 40_000],
    maxSteps: 6,
  },
  // Hundreds of short runs, so that reads of one page do not see them all.
  long: {
    first: historyLimits.map((fields) => ({ ...fields, everySeconds: 1, missed: "All" })),
    edit: fc
      .tuple(historyLimits, one([], [{ end: "permanent" }]))
      .map(([fields, calls]) => ({ ...fields, jobTemplate: { work: "a", input: { calls } } })),
    gapsMs: [5_000, 210_000],
    maxSteps: 2,
  },
};

/** A scenario that edits and operates one schedule, so that its features meet. */
export function lifeOf(name: keyof typeof LIVES): fc.Arbitrary<Scenario> {
  const { first, edit, gapsMs, maxSteps } = LIVES[name];
  const isLong = gapsMs.some((ms) => ms > 60_000);
  const jobTemplate = { work: "a", input: { calls: [] } };
  return fc.tuple<[object, boolean]>(first, fc.boolean()).chain(([fields, hasFaults]) => {
    const spec = { jobTemplate, ...fields, name: "s", key: undefined };
    const edits = declare((edit as fc.Arbitrary<object>).map((own) => ({ ...spec, ...own })));
    const actions = isLong ? [edits] : [edits, operation, operation, hasFaults ? fault : operation];
    const stepOf = (action: fc.Arbitrary<Action>, ...gaps: number[]) =>
      fc.record({ afterMs: one(...gaps), machine: fc.nat(MACHINES - 1), action });
    const single = fc.tuple(stepOf(fc.oneof(...actions), ...gapsMs));
    const setSuspended = (suspended: boolean): fc.Arbitrary<Action> =>
      fc.oneof(
        one(callOf(suspended ? "suspend" : "resume", "s", {})),
        declare(one({ ...spec, suspended })),
      );
    const suspension = fc.tuple(...[true, false].map((is) => stepOf(setSuspended(is), ...gapsMs)));
    const part = isLong ? single : fc.oneof(single, single, single, suspension);
    const rest = fc.array<Step[]>(part, { maxLength: maxSteps, size: "max" });
    const last: Step = { afterMs: 10_000, machine: 0, action: callOf("schedules", {}) };
    return fc.record({
      seed: fc.noShrink(fc.nat()),
      release: isLong ? fc.constant({ work: { a: {} } }) : release,
      machines: fc.integer({ min: 1, max: isLong ? 1 : MACHINES }),
      steps: fc
        .tuple(stepOf(declare(fc.constant(spec)), 0, 1_500, 10_000), rest)
        .map(([begin, steps]) => JSON.parse(JSON.stringify([begin, ...steps.flat(), last]))),
    });
  });
}

/** A few Jobs that keep failing, so that their backoffs meet their deadlines. */
export const failing: fc.Arbitrary<Scenario> = fc.record({
  seed: fc.noShrink(fc.nat()),
  machines: fc.integer({ min: 1, max: MACHINES }),
  release: one<Release[]>({ work: { a: { onError: true, onFailed: true } } }),
  steps: fc.array(
    fc.record({
      ...timing,
      action: fc
        .record({
          work: one("a"),
          backoffLimit: fc.nat(4),
          backoff: jobFields.backoff,
          activeDeadlineSeconds: jobFields.activeDeadlineSeconds,
          input: fc.record({ calls: fc.array(fc.oneof(one({ end: "throw" }), behaviour)) }),
        })
        .map((job) => callOf("enqueue", job, {})),
    }),
    { minLength: 1, maxLength: 6 },
  ),
});
