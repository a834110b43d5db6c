import * as fc from "fast-check";
import type {
  BulkFilter,
  CronJobInput,
  EnqueuedJob,
  FlowLimits,
  Forcing,
  JobDefaults,
  JobsFilter,
  Scheduler,
} from "../src/index.ts";
import {
  type Action,
  type Behaviour,
  type Definition,
  type Deploy,
  type Input,
  type Method,
  type Release,
  START,
  type TransactionPlan,
} from "./scenario.ts";

// Generates the releases, calls and faults of a scenario. Names come from small sets, so that
// features meet. The type check fails if a method or option of the scheduler, or a field of a
// definition, Job, schedule or filter, has no generator.

export const one = fc.constantFrom;
const yes = fc.constant(true as const);

type Generators<T> = { readonly [K in keyof T]-?: fc.Arbitrary<T[K]> };

/** An object that has each field with the given probability, and always those in `required`. */
export function some<T>(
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

export const work = one("a", "a", "a", "b");
const group = one("g", "h");
const key = one("k", "l");
const namespace = one("default", "other");
const count = one(1, 2, 3);
const instant = one(0, 1, 5, 20, 60, 120).map((seconds) => START + 1_000 * seconds);
const job = one<(number | string)[]>(0, 1, 2, 3, 5, 8, -1, -1, -2, "busy", "busy", "busy").map(
  (index) => `#${index}`,
);
const name = one("s", "T.t");

export const behaviour = some<Behaviour>(
  {
    ms: one(20, 300, 2_000, 8_000),
    end: one(
      "throw",
      "throw",
      "retryAfter",
      "exitCode",
      "permanent",
      "snooze",
      "snoozeInStep",
      "rateLimit",
      "groupRateLimit",
      "complete",
    ),
    step: one("before", "beside"),
    stepOption: one("key", "delaySeconds"),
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
    { kind: "List", delaysSeconds: [1, 6, 2], jitter: 0.5 },
  ),
  failurePolicy: one(
    { rules: [{ action: "Fail", onExitCodes: { in: [64] } }] },
    { rules: [{ action: "Ignore", onExitCodes: { in: [64] } }], maxIgnored: 2 },
  ),
  attemptDeadlineSeconds: one(1, 5),
  activeDeadlineSeconds: one(1, 5, 30),
  ttlSecondsAfterFinished: one(0, 10),
  ttlSecondsAfterSucceeded: one(0, 10),
  ttlSecondsAfterFailed: one(0, 10),
  countsLost: yes,
  priority: one(1, -1),
};

const input = fc.array(behaviour, { maxLength: 3 }).map((calls): Input => ({ calls }));
const template = { ...policy, work, input, group };

export const jobFields: Generators<EnqueuedJob> = {
  ...template,
  id: one("x", "y"),
  startAt: instant,
  delaySeconds: one(1, 5, 20),
  unique: key,
  debounce: some({ key, seconds: one(0, 1, 3), maxSeconds: one(3, 6) }, 0.5, ["key", "seconds"]),
  after: fc.array(job, { minLength: 1, maxLength: 2 }),
  onDependencyFailure: one("Wait", "Fail", "Continue"),
};

const newJob = some(jobFields, 0.08, ["work", "input"]);

/** Each occurs in every minute when a scenario begins, and is refused without its dialect. */
const IN_DIALECT = {
  "cron-parser": "10/20 * * L * FRI,SAT",
  vixie: "* * 29,30 JAN 7",
  kubernetes: "0/1 * ? * *",
  quartz: "45 * * ? * * 2026-2028",
  eventbridge: "cron(* * ? * 6,7 2027)",
  cloudflare: "* * LW * 7,1",
  spring: "15 * * 29W,30,L * FRI-SUN",
};

export const schedule: fc.Arbitrary<CronJobInput> = some<CronJobInput>(
  {
    kind: one("CronJob"),
    name,
    key,
    schedule: one("* * * * *", "*/2 * * * *", "0 0 * * *"),
    dialect: one(
      "cron-parser",
      "cron-parser",
      "vixie",
      "kubernetes",
      "quartz",
      "eventbridge",
      "cloudflare",
      "spring",
    ),
    everySeconds: one(7, 20),
    everyWeeks: one(2),
    everyDays: one(1, 2),
    timezone: one("Europe/Belgrade"),
    dst: one("Once", "Literal"),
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
).map(({ schedule, dialect, everyWeeks, everyDays, monthlyPosition, dst, ...rest }) => {
  if (rest.everySeconds !== undefined) return rest;
  return {
    ...rest,
    schedule: dialect ? IN_DIALECT[dialect] : schedule,
    dialect,
    ...(rest.startAt !== undefined && (everyDays ? { everyDays } : { everyWeeks })),
    monthlyPosition,
    dst,
  };
});

const filter: Generators<JobsFilter> = {
  namespace,
  work,
  group,
  unique: key,
  status: one("pending", "running", "succeeded", "failed", "cancelled"),
  since: instant,
  until: instant,
  search: one("throw", "x"),
  parent: one("x", "y"),
  queue: one("q", "a"),
  isDue: one(true, false),
};

const limitFields: Generators<FlowLimits> = {
  concurrency: some({ global: one(2, 3), perProcess: one(1, 2), perGroup: one(1) }, 0.5),
  rateLimit: some({ starts: count, perSeconds: one(1, 3), perGroup: yes }, 0.5, [
    "starts",
    "perSeconds",
  ]),
  ordered: yes,
};
const limits = some(limitFields, 0.4);

// No simulated handler catches an error of a class of its own, or has `undo` or a contract.
type Unused = "errors" | "result" | "progress" | "stream" | "messages" | "~contract" | "undo";

const definition = some<Omit<Definition, Unused>>(
  {
    ...limitFields,
    queue: one("q"),
    defaults: some(policy, 0.15),
    input: yes,
    middleware: yes,
    onSucceeded: yes,
    onError: yes,
    onFailed: yes,
  },
  0.3,
);

export const release = some<Release>(
  {
    work: some({ a: definition, b: definition }, 0.8, ["a"]),
    queues: some({ q: limits }, 1, ["q"]),
    concurrency: one(1, 3),
    prefetch: one<false | number>(false, 200),
    leaseSeconds: one(3, 9),
    graceSeconds: one(0, 2),
    keepDays: some<NonNullable<Release["keepDays"]>>({
      jobs: count,
      succeeded: count,
      failed: count,
      ledger: count,
      evidence: count,
    }),
    middleware: yes,
    zones: yes,
    title: one("Shop"),
    redact: one(["tag"]),
    registers: one(undefined, true as const),
    isScript: one(undefined, undefined, true as const),
  },
  0.5,
  ["work"],
).map(withValidQueues);

/** A handler in the queue has no limits of its own. If `a` is in it, so is `b`. */
function withValidQueues({ work, queues, ...rest }: Release): Release {
  const entries = Object.entries(work).map(([name, { queue = work.a?.queue, ...own }]) => {
    const { concurrency, rateLimit, ordered, ...others } = own;
    return [name, queue && queues ? { ...others, queue } : own] as const;
  });
  const isUsed = entries.some(([, definition]) => "queue" in definition);
  return { ...rest, work: Object.fromEntries(entries), ...(isUsed && { queues }) };
}

const inNamespace = some({ namespace }, 0.2);
const transaction = some<TransactionPlan>({ ms: one(0, 300, 4_000), rollsBack: yes }, 0.3, ["ms"]);
const briefTransaction = one<TransactionPlan[]>({ ms: 20 });
const enqueueOptions = some({ namespace, transaction }, 0.2);
const bulk = some<BulkFilter>({ ...filter, dryRun: yes }, 0.15);
const jobsQuery = some({
  ...filter,
  limit: count,
  cursor: yes,
  order: one("newest", "oldest"),
  offset: one(0, 1, 3),
  includeProgress: yes,
});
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
export const CALLS: {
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
  cancel: [6, job, some({ namespace, transaction }, 0.2)],
  retry: [4, job, some({ namespace, discardMessage: one("unsent"), force: yes }, 0.1)],
  rerun: [2, job, inNamespace],
  jobs: [1, jobsQuery],
  counts: [1, inNamespace],
  retryMany: [2, some<BulkFilter & Forcing>({ ...filter, dryRun: yes, force: yes }, 0.15)],
  cancelMany: [1, bulk],
  promote: [2, job, inNamespace],
  reschedule: [
    2,
    job,
    some({ namespace, startAt: instant, delaySeconds: one(0, 5), priority: one(1, -1) }, 0.4),
  ],
  send: [1, job, one("m", "n"), one(0), some({ namespace, transaction, idempotencyKey: key }, 0.4)],
  promoteMany: [1, bulk],
  delete: [2, job, some({ namespace, transaction }, 0.2)],
  deleteMany: [1, bulk],
  pauseWork: [6, work, some({ namespace, group, until: instant, reason }, 0.4)],
  resumeWork: [3, work, some({ namespace, group }, 0.4)],
  workers: [1],
  queues: [1],
  setLimits: [
    2,
    one("a", "b", "q", "q"),
    fc.oneof(limits, one(null, { concurrency: { global: null } }, { rateLimit: null })),
    some({ namespace, group }, 0.15),
  ],
  groupLimits: [1, one("a", "q"), some({ namespace, group, cursor: key, limit: count })],
  runDue: [2, some({ maxSeconds: one(1, 10), concurrency: count }, 0.5, ["maxSeconds"])],
  apply: [5, schedule, some({ namespace, transaction: briefTransaction }, 0.2)],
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
  remove: [1, name, some({ ...ofSchedule, transaction: briefTransaction })],
  handler: [1, one("about", "overview", "queue/jobs", "queue/workers", "schedules")],
});

function covering<const T extends { readonly [M in Method]: Covering<M> }>(calls: T): T {
  return calls;
}

export function callsOf(method: Method): fc.Arbitrary<Action> {
  const [, ...args] = CALLS[method];
  return fc.tuple(...args).map((args) => ({ kind: "call", method, args }));
}

const lasting = (kind: string, ...durations: number[]): fc.Arbitrary<Action> =>
  one(...durations).map((ms) => ({ kind, ms }) as Action);

const deploy = some<Deploy>({ kind: one("deploy"), release, drainSeconds: one(1, 10) }, 0.5, [
  "kind",
]);

export const fault = fc.oneof(
  deploy,
  lasting("crash", 0, 5_000, 40_000),
  lasting("outage", 500, 5_000, 40_000),
  lasting("delay", 0, 20, 400),
  lasting("stepClock", 2_000, -2_000, 60_000, -60_000),
  count.map((count): Action => ({ kind: "loseReplies", count })),
);
