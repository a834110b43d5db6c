// Valid calls of every export of the four pure packages, for `wrong-arguments.test.ts`.
import * as concurrency from "@mesh/concurrency";
import * as cron from "@mesh/cron";
import * as crontab from "@mesh/cron/crontab";
import * as tzif from "@mesh/cron/tzif";
import * as jobs from "@mesh/jobs";
import * as declaration from "../src/index.ts";
import * as yaml from "../src/yaml.ts";
import { BOUND as bound } from "./host-bound.ts";

/**
 * The arguments in order, by the name that an error must mention; `a|b` allows either. A name ends
 * in `?` if the argument may be `undefined`.
 */
export type Call = Readonly<Record<string, unknown>>;

/** What a package returned. A database may change the type of its instants, but drops no field. */
export const RETURNED = new WeakSet<object>();

function returned<T extends object>(value: T): T {
  RETURNED.add(value);
  return value;
}

const at = (time: string): number => Date.parse(`2027-01-11T${time}Z`);
const [before, now, later] = [at("08:00"), at("12:00"), at("16:00")];
/** Its offset is not whole hours, so that an hourly schedule differs from one in UTC. */
const timeZone = "Asia/Kathmandu";
const text = "0 * * * *";
const guard = { "error?": new Error("other") };

// Cron.

const timing = { schedule: text, timezone: timeZone };
const bounded = {
  ...timing,
  startAt: "2027-01-11T10:00:00.000Z",
  endAt: "2027-01-11T14:00:00.000Z",
};
const dialect = { dialect: "quartz" } as const;
const parsed = [cron.parseCron(text), cron.parseSchedule("0 0 * * * ?", dialect)].map(returned);
const withCron = (rest: Call = {}): Call[] =>
  parsed.map((one) => ({ "cron|schedule": one, ...rest }));
const zoned = { "options?": { timeZone } };
const window = { after: before, through: later };
const expression = { "text|expression|schedule": text };

/** A TZif file of version 1 with a single offset, 0. */
const utcFile = new Uint8Array(54);
utcFile.set(new TextEncoder().encode("TZif"));
utcFile.set([1, 0, 0, 0, 4], 39);
const files = { UTC: utcFile };

const CRON = {
  admitCron: expression,
  admitSchedule: { ...expression, "options?": { dialect: "vixie" } },
  admitTimeZone: { "name|time zone": timeZone },
  checkTiming: [now, later].map((after) => ({ timing: bounded, "options?": { after } })),
  describeCron: withCron(),
  describeTiming: { timing: bounded },
  engineZones: { "options?": { version: "2026f" } },
  formatCron: withCron(),
  isCronSyntaxError: guard,
  isSatisfiable: withCron(),
  isTimeZone: { "name|time zone": timeZone },
  isTimeZoneError: guard,
  localTime: { at: now, options: { timeZone } },
  matchesCron: withCron({ at: at("12:15"), ...zoned }),
  nextOccurrence: withCron({ after: now, ...zoned }),
  occurrences: withCron({ window, ...zoned }),
  occurrencesBetween: withCron({ window, ...zoned }),
  parseCron: expression,
  parseSchedule: { ...expression, "options?": { dialect: "vixie" } },
  previousOccurrence: withCron({ before: now, ...zoned }),
  safeParseCron: expression,
  safeParseSchedule: { ...expression, "options?": { dialect: "vixie" } },
  timetable: { timing: bounded },
};

const CRONTAB = {
  convertCrontab: { text, options: { dialect: "kubernetes" } },
  convertTimings: { text, options: { dialect: "kubernetes" } },
  dialectStarts: { schedule: text, options: { dialect: "vixie", after: now, limit: 2, timeZone } },
};

const TIMETABLE = {
  first: { after: before, "through?": later },
  last: window,
  between: { ...window, "limit?": 3 },
  excluded: { after: before, through: later + 86_400_000 },
};

const ZONE_SOURCE = {
  findZone: { "name?": "UTC" },
  zoneNames: {},
  zoneOffsets: { name: "UTC", window: { from: before, through: later } },
};

// Concurrency.

const spec = { name: "report", ...timing, missed: "Latest", spreadSeconds: 60 } as const;
const specs = [spec, { ...spec, startAt: before, endAt: later }];
const fresh = concurrency.createSchedule(spec, { uid: "s1", now: at("06:00") });
const state = returned({ ...fresh, effectiveFrom: at("07:00"), lastScheduleAt: at("08:15") });
const suspended = returned(concurrency.suspendSchedule(state, { now }).schedule);
const decision = returned(concurrency.decideSchedule(state, [], { now }));
const evidence = returned(decision.evidence);
const interval = { firstAt: at("09:15"), lastAt: at("09:15"), count: 1, countIsExact: true };
const decided = [at("11:15"), interval];
const ledger = [
  ...decided,
  { outcome: "create", at: at("10:15") },
  { ...interval, outcome: "skip" },
];
const stateNow = { state, options: { now } };
const rateLimit = { starts: 2, perSeconds: 60 };
const starts = [{ groupKey: "", count: 1, expiresAt: now + 1000 }];
const usage = { running: 1, starts, pausedUntil: before };
const flow = { limits: { rateLimit }, handler: usage, group: usage, now };

const CONCURRENCY = {
  baseOf: { state },
  catchUpRuns: { decision, "options?": { since: before } },
  checkFlowLimits: { "value|map": { rateLimit } },
  checkSchedule: specs.map((one) => ({ "spec|plain data": one, "options?": { now } })),
  createSchedule: specs.map((one) => ({ "spec|schedule": one, options: { uid: "s1", now } })),
  decideSchedule: {
    state,
    active: [{ id: "a", status: "running", occurrenceAt: before }],
    options: { now, decided },
  },
  decideStarts: { facts: flow },
  decideTurns: {
    "policy?": "Forbid",
    runs: { active: [{ id: "a" }], waiting: [{ id: "b", isCatchUp: true }] },
  },
  explainDecision: { decision },
  explainOccurrence: { decisions: [decision], at: at("11:15") },
  explainReason: { reason: "missed", "spec?": spec },
  isScheduleSpecError: guard,
  isScheduleStateError: guard,
  nextOccurrenceOf: stateNow,
  parseEvidence: { evidence },
  parseScheduleState: { schedule: state },
  recoverClock: [before, now].map((time) => ({ state, options: { now: time, decided: ledger } })),
  rememberDecided: { decided: [interval], decision },
  replayDecision: { evidence },
  restoreSchedule: stateNow,
  resumeSchedule: { ...stateNow, state: suspended },
  simulate: { state, options: { from: now, through: later, runSeconds: 90 } },
  stopRequest: { decision },
  suspendSchedule: stateNow,
  updateSchedule: { state, "spec|schedule": { ...spec, schedule: "5 * * * *" }, options: { now } },
};

// Jobs.

const backoff = { kind: "Constant", delaySeconds: 60, jitter: 0.5 } as const;
const policy = { backoffLimit: 5, backoff, activeDeadlineSeconds: 18_000 };
const jobSpec = {
  name: "report",
  ...policy,
  attemptDeadlineSeconds: 60,
  ttlSecondsAfterFinished: 60,
};
const context = { jobId: "j", namespace: "default", now: before };
type State = jobs.JobState<jobs.JobPolicy>;
const after = (from: State, event: jobs.TransitionEvent): State =>
  returned(jobs.transitionJob(from, event).state as State);
const report = (from: State, fields: jobs.TaskReport): State =>
  after(from, { type: "taskReported", taskId: jobs.currentTask(from).id, at: now, ...fields });
const lose = (from: State): State =>
  report(report(from, { status: "running" }), { status: "failed", reason: "nodeLost" });
const waiting = lose(lose(lose(jobs.createJob(jobSpec, context).state)));
const running = report(waiting, { status: "running" });
const failed = report(running, { status: "failed", isPermanent: true });
const states = [
  waiting,
  running,
  failed,
  after(failed, { type: "retryRequested", at: now }),
  after(waiting, { type: "suspendRequested", at: now }),
];
const withState = (rest: Call = {}): Call[] => states.map((one) => ({ state: one, ...rest }));
const event = { type: "timeReached", at: later };

const JOBS = {
  activeRun: withState({ "options?": { occurrenceAt: now } }),
  archiveTasks: withState({ keep: 3 }),
  assignableAt: withState(),
  createJob: { spec: jobSpec, context },
  currentTask: { state: running },
  deadlineOf: states.map(({ job }) => ({ job: returned(job) })),
  explainFailure: { failure: { reason: "nodeLost", message: "no heartbeat" } },
  explainJobReason: { reason: "nodeLost" },
  failureReasonOf: withState(),
  isJobSpecError: guard,
  isLastAttempt: withState({ at: at("12:59:59") }),
  isStateError: guard,
  isTerminalJob: { status: "failed" },
  isTerminalTask: { status: "failed" },
  isTransitionError: guard,
  nextRetry: { policy, options: { failures: 1, now, createdAt: before, seed: "j" } },
  parseJobEvent: { event },
  parseJobState: { state: failed },
  parseRetryAfter: { "header?": "Fri, 31 Dec 2027 23:59:59 GMT", now },
  pendingEffects: withState(),
  promoteJob: { state: waiting, at: now + 1000 },
  transitionJob: [
    ...withState({ event }),
    { state: running, event: { type: "taskSnoozed", taskId: "j-4", at: now, until: later } },
  ],
};

// Declaration.

const image = `ghcr.io/acme/report@sha256:${"a".repeat(64)}`;
const container = { type: "container", name: "sync", image, schedule: text } as const;
const modules = [
  returned({ kind: "Module", version: 1, module: "report", resources: [container] } as const),
];
const cronJob = { kind: "CronJob", name: "report", ...bounded, jobTemplate: { image } };
const manifest = returned(declaration.parseManifest(cronJob));
const target = { node: "n1", generation: 1 };
const rendered = returned(declaration.renderDeclaration(modules, target));
const empty = declaration.emptyAppliedState();
const plan = returned(declaration.planApply(rendered, empty));
const step = returned(plan.steps[0] as declaration.PlanStep);
const applied = returned(declaration.recordStep(empty, step, { at: before }));

const DECLARATION = {
  checkBound: { "declaration|plain data": rendered, bound },
  compareManifests: { before: manifest, after: manifest },
  containerKind: { container },
  emptyAppliedState: {},
  isCurrent: { plan },
  isDeclarationError: guard,
  parseImageReference: { image },
  parseManifest: { "manifest|plain data": cronJob },
  parseQuantity: { "text|cpu": "100m", kind: "cpu" },
  planApply: { declaration: rendered, applied, "options?": { removeData: true } },
  recordStep: { applied, step, options: { at: now } },
  renderDeclaration: { modules, options: target },
  resourceKey: [{ resource: container }, { resource: { type: "file", path: "/etc/mesh/a" } }],
  safeParseDeclaration: { "declaration|plain data": rendered, bound },
  safeParseImageReference: { image },
  safeParseManifest: { "manifest|plain data": cronJob },
  safeParseQuantity: { "text|cpu": "100m", kind: "cpu" },
  scheduleFromContainer: { container },
  scheduleFromManifest: { cronJob: manifest },
};

const YAML = {
  formatDiagnostic: {
    diagnostic: returned({ ...yaml.parseManifestYaml("a: [").diagnostics[0] }),
    source: "a: [",
  },
  formatManifestYaml: { manifest },
  formatYaml: { value: { name: "report" } },
  parseManifestsYaml: { text: JSON.stringify(cronJob), "options?": { file: "a.yaml" } },
  parseManifestYaml: { text: JSON.stringify(cronJob), "options?": { file: "a.yaml" } },
};

type Table = readonly [name: string, functions: object, rows: Record<string, Call | Call[]>];

export const TABLES: readonly Table[] = [
  ["@mesh/cron", cron, CRON],
  ["@mesh/cron/crontab", crontab, CRONTAB],
  [
    "@mesh/cron/tzif",
    tzif,
    { tzifZones: { files: returned(files), options: { version: "2026f" } } },
  ],
  ["@mesh/concurrency", concurrency, CONCURRENCY],
  ["@mesh/jobs", jobs, JOBS],
  ["@mesh/declaration", declaration, DECLARATION],
  ["@mesh/declaration/yaml", yaml, YAML],
  ["a timetable", cron.timetable(timing), TIMETABLE],
  ["an interval's timetable", cron.timetable({ everySeconds: 3600 }), TIMETABLE],
  [
    "a timetable with excluded dates",
    cron.timetable({ ...timing, excludedDates: ["2027-01-12"] }),
    TIMETABLE,
  ],
  ["the engine's zones", cron.engineZones(), ZONE_SOURCE],
  ["TZif zones", tzif.tzifZones(files, { version: "2026f" }), ZONE_SOURCE],
];
