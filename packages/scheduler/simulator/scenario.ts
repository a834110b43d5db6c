import fc from "fast-check";
import type {
  BulkFilter,
  CronJobInput,
  EnqueuedJob,
  JobContext,
  JobDefaults,
  JobsFilter,
  Scheduler,
  SchedulerOptions,
  StopOptions,
  WorkDefinition,
} from "../src/index.ts";

// A scenario is JSON, so that it can be shrunk, printed and replayed. Its names come from small
// sets, so that features meet. The type check fails if a method or option of the scheduler, or a
// field of a definition, Job, schedule or filter, has no generator.

/** The instant at which every scenario begins. */
export const START = Date.UTC(2027, 0, 29, 23, 59);
export const MACHINES = 3;

/** What a handler does in one call. */
export interface Behaviour {
  readonly ms?: number;
  readonly end?: "throw" | "exitCode" | "permanent" | "snooze" | "snoozeInStep" | "complete";
  /** The handler first runs a step, or runs it beside the rest of its work. */
  readonly step?: "before" | "beside";
  /** How long it keeps running after its signal was aborted. */
  readonly cleanUpMs?: number;
  readonly reports?: true;
}

/** A Job's input. After the last behaviour, its handler succeeds at once. */
export interface Input {
  readonly calls: readonly Behaviour[];
  /** Identifies the request that made the Job. It is added when the request is sent. */
  readonly tag?: string;
}

/** The behaviour that makes a handler call each function of its context. */
export const CONTEXT_CALLS: Readonly<Record<FunctionsOf<JobContext>, Behaviour>> = {
  step: { step: "before" },
  progress: { reports: true },
  log: { reports: true },
  snooze: { end: "snooze" },
  complete: { end: "complete" },
};

type FunctionsOf<T> = { [K in keyof T]-?: T[K] extends CallableFunction ? K : never }[keyof T];

/** `T` with `true` for each of the fields `K`, whose values are not JSON. */
type WithFlags<T, K extends keyof T> = Omit<T, K> & { readonly [Name in K]?: true };

/** Its `input` is a schema that accepts any input, and its `middleware` wraps each error. */
export type Definition = WithFlags<Omit<WorkDefinition, "handler">, "input" | "middleware">;

/** The code that a machine runs. The options that are left out here are always set. */
export interface Release
  extends WithFlags<
      Omit<SchedulerOptions, "store" | "work" | "authorize" | "onEvent">,
      "middleware" | "zones"
    >,
    NonNullable<Parameters<Scheduler["start"]>[0]> {
  readonly work: Readonly<Partial<Record<"a" | "b", Definition>>>;
  /** It runs Jobs only in `runDue`, until the last step. */
  readonly isScript?: true;
}

/** Stands for the option `transaction`, which only a run on PostgreSQL passes on. */
export interface TransactionPlan {
  /** How long it stays open after the call. */
  readonly ms: number;
  readonly rollsBack?: true;
}

/** A deploy calls `start` and `stop`. */
export type Method = Exclude<keyof Scheduler, "start" | "stop">;

export type Action =
  /** An argument such as `#2` stands for the id of the third Job that was created. */
  | { readonly kind: "call"; readonly method: Method; readonly args: readonly unknown[] }
  | Deploy
  | { readonly kind: "crash" | "outage" | "delay" | "stepClock"; readonly ms: number }
  | { readonly kind: "loseReplies"; readonly count: number };

interface Deploy extends StopOptions {
  readonly kind: "deploy";
  readonly release?: Release;
}

export interface Step {
  /** The time since the previous step, which may still be under way. */
  readonly afterMs: number;
  readonly machine: number;
  readonly action: Action;
}

export interface Scenario {
  /** For latencies, jitter and ids. */
  readonly seed: number;
  readonly release: Release;
  /** How many machines run from the beginning. */
  readonly machines: number;
  readonly steps: readonly Step[];
}

const one = fc.constantFrom;
const yes = fc.constant(true as const);

type Generators<T> = { readonly [K in keyof T]-?: fc.Arbitrary<T[K]> };

/** An object that has each field with the given probability, and always those in `required`. */
function some<T>(
  fields: Generators<T>,
  share = 0.25,
  required: (keyof T)[] = [],
): fc.Arbitrary<T> & { readonly fields: Generators<T> } {
  const entries = Object.entries<fc.Arbitrary<unknown>>(fields).map(([name, arbitrary]) => {
    const absent = { arbitrary: fc.constant(undefined), weight: Math.round(100 * (1 - share)) };
    const present = { arbitrary, weight: Math.round(100 * share) };
    const optional = fc.oneof({ withCrossShrink: true }, absent, present);
    return [name, required.includes(name as keyof T) ? arbitrary : optional];
  });
  const record = fc.record(Object.fromEntries(entries));
  return Object.assign(
    record.map((value) => JSON.parse(JSON.stringify(value))),
    { fields },
  );
}

const work = one("a", "a", "a", "b");
const group = one("g", "h");
const key = one("k", "l");
const namespace = one("default", "other");
const count = one(1, 2, 3);
const instant = one(0, 1, 5, 20, 60, 120).map((seconds) => START + 1_000 * seconds);
const job = fc.nat(9).map((index) => `#${index}`);
const name = one("s", "t");

const behaviour = some<Behaviour>(
  {
    ms: one(20, 300, 2_000, 8_000),
    end: one("throw", "throw", "exitCode", "permanent", "snooze", "snoozeInStep", "complete"),
    step: one("before", "beside"),
    cleanUpMs: one(100, 1_500, 30_000),
    reports: yes,
  },
  0.5,
);

const policy: Generators<JobDefaults> = {
  backoffLimit: count,
  backoff: one(
    { kind: "Constant", delaySeconds: 2 },
    { kind: "Exponential", delaySeconds: 1, factor: 3, maxSeconds: 8, jitter: 0.5 },
  ),
  failurePolicy: one(
    { rules: [{ action: "Fail", onExitCodes: { in: [64] } }] },
    { rules: [{ action: "Ignore", onExitCodes: { in: [64] } }], maxIgnored: 2 },
  ),
  attemptDeadlineSeconds: one(1, 5),
  activeDeadlineSeconds: one(1, 5, 30),
  ttlSecondsAfterFinished: one(0, 10),
  countsLost: yes,
  priority: one(1, -1),
};

const input = fc.array(behaviour, { maxLength: 3 }).map((calls): Input => ({ calls }));
const template = { ...policy, work, input, group };

const jobFields: Generators<EnqueuedJob> = {
  ...template,
  id: one("x", "y"),
  startAt: instant,
  unique: key,
  debounce: some({ key, seconds: one(0, 1, 3), maxSeconds: one(3, 6) }, 0.5, ["key", "seconds"]),
  after: fc.array(job, { minLength: 1, maxLength: 2 }),
};

const newJob = some(jobFields, 0.08, ["work", "input"]);

const schedule: fc.Arbitrary<CronJobInput> = some<CronJobInput>(
  {
    kind: one("CronJob"),
    name,
    key,
    schedule: one("* * * * *", "*/2 * * * *", "0 0 * * *"),
    everySeconds: one(7, 20),
    timezone: one("Europe/Belgrade"),
    dst: one("Once"),
    monthlyPosition: one(-2),
    excludedDates: one(["2027-01-30"]),
    startAt: instant,
    endAt: instant,
    spreadSeconds: one(5, 40),
    concurrencyPolicy: one("Allow", "Forbid", "Replace", "Queue", "Skip", "Supersede"),
    missed: one("All", "Latest", "None"),
    missedScheduleLimit: count,
    startingDeadlineSeconds: one(2, 30),
    suspended: fc.boolean(),
    successfulJobsHistoryLimit: one(0, 1),
    failedJobsHistoryLimit: one(0, 1),
    jobTemplate: some(template, 0.15, ["work", "input"]),
  },
  0.2,
  ["name", "schedule", "jobTemplate"],
).map(({ schedule, monthlyPosition, dst, ...rest }) =>
  rest.everySeconds === undefined ? { ...rest, schedule, monthlyPosition, dst } : rest,
);

const filter: Generators<JobsFilter> = {
  namespace,
  work,
  group,
  status: one("pending", "running", "succeeded", "failed", "cancelled"),
  since: instant,
  until: instant,
  search: one("throw", "x"),
};

const definition = some<Definition>(
  {
    concurrency: some({ global: one(2, 3), perProcess: one(1, 2), perGroup: one(1) }, 0.5),
    rateLimit: some({ starts: count, perSeconds: one(1, 3), perGroup: yes }, 0.5, [
      "starts",
      "perSeconds",
    ]),
    ordered: yes,
    defaults: some(policy, 0.15),
    input: yes,
    middleware: yes,
  },
  0.3,
);

const release = some<Release>(
  {
    work: some({ a: definition, b: definition }, 0.8, ["a"]),
    concurrency: one(1, 3),
    prefetch: one(false as const),
    leaseSeconds: one(3, 9),
    graceSeconds: one(0, 2),
    keepDays: some<NonNullable<Release["keepDays"]>>({
      jobs: count,
      ledger: count,
      evidence: count,
    }),
    middleware: yes,
    zones: yes,
    title: one("Shop"),
    redact: one(["tag"]),
    isScript: one(undefined, undefined, true as const),
  },
  0.5,
  ["work"],
);

const inNamespace = some({ namespace }, 0.2);
const transaction = some<TransactionPlan>({ ms: one(0, 300, 4_000), rollsBack: yes }, 0.3, ["ms"]);
const enqueueOptions = some({ namespace, transaction }, 0.2);
const bulk = some<BulkFilter>({ ...filter, dryRun: yes }, 0.15);
const ofSchedule = { namespace, key };
const range = some({ ...ofSchedule, from: instant, to: instant, only: one("missed") }, 0.2, [
  "from",
  "to",
]);
const reason = one("busy");
const runsQuery = some({
  ...ofSchedule,
  schedule: name,
  outcome: one("create", "skip"),
  only: one(["missed"], ["failed"]),
  since: instant,
  until: instant,
  limit: count,
});

/** If the last parameter of a method is an object, its generator must have every field. */
type Covering<M extends Method> =
  Required<Parameters<Scheduler[M]>> extends readonly [...unknown[], infer Options extends object]
    ? Options extends Request
      ? unknown
      : readonly [...unknown[], { readonly fields: Record<keyof Options, unknown> }]
    : unknown;

/** How often each method is called, and the generators of its arguments. */
const CALLS: {
  readonly [M in Method]: readonly [weight: number, ...fc.Arbitrary<unknown>[]];
} = covering({
  enqueue: [20, newJob, enqueueOptions],
  enqueueMany: [4, fc.array(newJob, { maxLength: 6 }), enqueueOptions],
  job: [1, job, inNamespace],
  whyJob: [2, job, inNamespace],
  waitFor: [
    1,
    job,
    some({ namespace, timeoutSeconds: one(1, 5), signal: yes }, 0.2, ["timeoutSeconds"]),
  ],
  cancel: [6, job, inNamespace],
  retry: [4, job, inNamespace],
  rerun: [2, job, inNamespace],
  jobs: [1, some({ ...filter, limit: count, cursor: yes })],
  counts: [1, inNamespace],
  retryMany: [2, bulk],
  cancelMany: [1, bulk],
  pauseWork: [6, work, some({ namespace, group, until: instant, reason }, 0.4)],
  resumeWork: [3, work, some({ namespace, group }, 0.4)],
  workers: [1],
  runDue: [2, some({ maxSeconds: one(1, 10), concurrency: count }, 0.5, ["maxSeconds"])],
  apply: [5, schedule, some({ namespace, transaction: one<TransactionPlan[]>({ ms: 20 }) }, 0.2)],
  sync: [2, fc.array(schedule, { maxLength: 2 }), some({ owner: key, namespace }, 0.2, ["owner"])],
  schedules: [1, some({ ...ofSchedule, name, after: name, limit: count })],
  runs: [1, runsQuery],
  why: [1, name, some({ ...ofSchedule, at: instant })],
  trigger: [2, name, some(ofSchedule)],
  suspend: [1, name, some(ofSchedule)],
  resume: [1, name, some({ ...ofSchedule, catchUp: yes })],
  suspendAll: [1, some({ until: instant, reason, because: reason }, 0.4)],
  resumeAll: [1],
  backfill: [1, name, range],
  withoutRun: [1, name, range],
  remove: [1, name, some(ofSchedule)],
  handler: [1, one("about", "overview", "queue/jobs", "queue/workers", "schedules")],
});

function covering<const T extends { readonly [M in Method]: Covering<M> }>(calls: T): T {
  return calls;
}

const calls = Object.entries(CALLS).map(([method, [weight, ...args]]) => ({
  weight,
  arbitrary: fc.tuple(...args).map((args) => ({ kind: "call", method, args }) as Action),
}));

const lasting = (kind: string, ...durations: number[]): fc.Arbitrary<Action> =>
  one(...durations).map((ms) => ({ kind, ms }) as Action);

const deploy = some<Deploy>({ kind: one("deploy"), release, drainSeconds: one(1, 10) }, 0.5, [
  "kind",
]);

const fault = fc.oneof(
  deploy,
  lasting("crash", 0, 5_000, 40_000),
  lasting("outage", 500, 5_000, 40_000),
  lasting("delay", 0, 20, 400),
  lasting("stepClock", 2_000, -2_000, 60_000, -60_000),
  count.map((count): Action => ({ kind: "loseReplies", count })),
);

const step = fc.record({
  afterMs: one(0, 0, 5, 200, 200, 1_500, 1_500, 10_000),
  machine: fc.nat(MACHINES - 1),
  action: fc.oneof(...calls, { weight: 12, arbitrary: fault }),
});

const nameOf = (action: Action): string => (action.kind === "call" ? action.method : action.kind);
const FAULTS = ["deploy", "crash", "outage", "delay", "stepClock", "loseReplies"];

/**
 * A scenario has only some kinds of steps, and its Jobs share some fields. That makes a few
 * features meet often, where an even mix would make all of them meet rarely.
 */
const mixed: fc.Arbitrary<Scenario> = fc
  .record({
    steps: fc.array(step, { maxLength: 120, size: "max" }),
    methods: fc.subarray(Object.keys(CALLS)),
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
    const { id, unique, startAt, after, ...rest } = { ...shared, ...own };
    return rest.debounce === undefined ? { ...rest, id, unique, startAt, after } : rest;
  };
  const [jobs, options] = action.args as [EnqueuedJob | EnqueuedJob[], unknown];
  return { ...action, args: [Array.isArray(jobs) ? jobs.map(complete) : complete(jobs), options] };
}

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

/** One or two fields of another schedule, which do not conflict with any timing. */
const edit = fc
  .tuple(schedule, fc.nat())
  .map(([{ name, key, schedule, everySeconds, monthlyPosition, dst, ...rest }, index]) => {
    const fields = Object.entries(rest);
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
const LIVES = [
  {
    weight: 5,
    first: fc
      .tuple(schedule, one(undefined, 7, 20, 20), one(undefined, 15, 40))
      .map(([{ schedule, monthlyPosition, dst, ...rest }, everySeconds, spreadSeconds]) =>
        everySeconds === undefined
          ? { ...rest, everySeconds, schedule: "* * * * *", spreadSeconds }
          : { ...rest, everySeconds, spreadSeconds },
      ),
    edit: fc.oneof(edit, historyLimits, some({ suspended: fc.boolean() }, 1)),
    gapsMs: [5, 200, 1_500, 10_000, 10_000, 25_000],
    maxSteps: 12,
  },
  {
    weight: 2,
    first: calendar.map((fields) => ({ ...fields, schedule: "0 0 * * *" })),
    edit: calendar.map(({ monthlyPosition, excludedDates }) => ({
      monthlyPosition,
      excludedDates,
    })),
    gapsMs: [1_500, 25_000, 40_000],
    maxSteps: 6,
  },
  // Hundreds of short runs, so that reads of one page do not see them all.
  {
    weight: 1,
    first: historyLimits.map((fields) => ({ ...fields, everySeconds: 1, missed: "All" })),
    edit: fc
      .tuple(historyLimits, one([], [{ end: "permanent" }]))
      .map(([fields, calls]) => ({ ...fields, jobTemplate: { work: "a", input: { calls } } })),
    gapsMs: [5_000, 210_000],
    maxSteps: 2,
  },
];

/** A scenario that edits and operates one schedule, so that its features meet. */
function lifeOf({ first, edit, gapsMs, maxSteps }: (typeof LIVES)[number]): fc.Arbitrary<Scenario> {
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

export const scenarios: fc.Arbitrary<Scenario> = fc.oneof(
  { weight: 24, arbitrary: mixed },
  ...LIVES.map((life) => ({ weight: life.weight, arbitrary: lifeOf(life) })),
);
