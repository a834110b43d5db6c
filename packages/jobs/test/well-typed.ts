// Generators of values that compile, however odd. Each is checked against its type: a field, a
// variant or a literal that is added to the type and not here is a compile error.
import * as fc from "fast-check";
import type {
  Backoff,
  FailurePolicy,
  FailureReason,
  FailureRule,
  JobPolicy,
  JobWaitFor,
  NextRetryOptions,
  TaskReport,
  TransitionEvent,
} from "../src/index.ts";

/** One generator for each field of `T`, also for the optional ones. */
type Fields<T> = { readonly [K in keyof Required<T>]: fc.Arbitrary<T[K]> };

/** The generators for each value of the discriminant `Key`. */
type Variants<T, Key extends keyof T> = {
  readonly [Name in T[Key] & string]: FieldsOf<T, Key, Name>;
};

/** If several variants have this name, the fields of all of them. */
type FieldsOf<T, Key extends keyof T, Name> = (
  T extends unknown
    ? Name extends T[Key]
      ? (fields: Fields<Omit<T, Key>>) => void
      : never
    : never
) extends (fields: infer All) => void
  ? All
  : never;

/** An optional field is absent, an explicit `undefined`, or a value. */
const ABSENT = Symbol("absent");
const optional = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.oneof(fc.constantFrom(ABSENT as never, undefined), value, value);

function recordOf<T>(fields: Fields<T>): fc.Arbitrary<T> {
  return fc
    .record<Record<string, unknown>>(fields)
    .map((all) => Object.fromEntries(Object.entries(all).filter(([, v]) => v !== ABSENT)) as T);
}

function variantsOf<T, Key extends keyof T>(key: Key, variants: Variants<T, Key>): fc.Arbitrary<T> {
  const all = Object.entries(variants as Record<string, object>).map(([name, fields]) =>
    recordOf({ ...fields, [key]: fc.constant(name) } as Fields<T>),
  );
  return fc.oneof(...all);
}

const literals = <T extends string>(all: Record<T, 0>): fc.Arbitrary<T> =>
  fc.constantFrom(...(Object.keys(all) as T[]));

/** Mostly the usual value, so that one odd field does not hide the others. */
const mostly = <T>(usual: fc.Arbitrary<T>, odd: fc.Arbitrary<T>): fc.Arbitrary<T> =>
  fc.oneof({ arbitrary: usual, weight: 30 }, { arbitrary: odd, weight: 1 });

const anyNumber = fc.oneof(
  fc.constantFrom(0, -0, -0.5, -300, 0.5, 2 ** 32, 1e15, Infinity, -Infinity, Number.NaN),
  fc.double(),
  fc.nat(5000),
);
const characters = fc.constantFrom("a", "é", "€", "😀", "\0", "\ud800", "\udc00");
const anyText = fc
  .tuple(fc.string({ unit: characters }), fc.constantFrom(0, 1, 700, 5000))
  .map(([text, times]) => text.repeat(times));
const number = (min: number, max: number) => mostly(fc.integer({ min, max }), anyNumber);
const id = mostly(fc.constant("a"), anyText);
const flag = optional(fc.boolean());
const time = mostly(
  fc.integer({ min: 0, max: 1_000_000 }).map((tenths) => tenths / 10),
  anyNumber,
);

const delaySeconds = mostly(fc.double({ min: 0, max: 700, noNaN: true }), anyNumber);
const jitter = optional(mostly(fc.constantFrom(0, 0.2, 1), anyNumber));
const codes = fc.array(number(0, 2), { maxLength: 2 });

const rules = recordOf<FailureRule>({
  action: literals<FailureRule["action"]>({ Fail: 0, Ignore: 0, Count: 0 }),
  onExitCodes: optional(
    fc.oneof(
      codes.map((list) => ({ in: list })),
      codes.map((list) => ({ in: undefined, notIn: list })),
    ),
  ),
  onReasons: optional(fc.subarray(["nodeLost", "outOfMemory"] as const, { minLength: 1 })),
});

export const policies: fc.Arbitrary<JobPolicy> = recordOf<JobPolicy & { handler?: unknown }>({
  name: id,
  handler: optional(id),
  backoffLimit: optional(number(0, 4)),
  backoff: optional(
    variantsOf<Backoff, "kind">("kind", {
      None: {},
      Constant: { delaySeconds, jitter },
      List: { delaysSeconds: fc.array(delaySeconds, { maxLength: 4 }), jitter },
      Exponential: {
        delaySeconds,
        jitter,
        factor: optional(number(1, 3)),
        maxSeconds: optional(delaySeconds),
      },
    }),
  ),
  activeDeadlineSeconds: optional(number(1, 2000)),
  attemptDeadlineSeconds: optional(number(1, 60)),
  ttlSecondsAfterFinished: optional(number(0, 60)),
  ttlSecondsAfterSucceeded: optional(number(0, 60)),
  ttlSecondsAfterFailed: optional(number(0, 60)),
  failurePolicy: optional(
    recordOf<FailurePolicy>({
      rules: fc.array(rules, { maxLength: 2 }),
      maxIgnored: optional(number(0, 2)),
    }),
  ),
});

/** The options of `nextRetry` with the types that a report and a state have too. */
export interface RetryOptions extends NextRetryOptions {
  readonly now: number;
  readonly createdAt?: number | undefined;
  readonly seed?: string | undefined;
  readonly retryAfterMs?: number | undefined;
  readonly isPermanent?: boolean | undefined;
  readonly exitCode: number;
  readonly reason?: FailureReason | undefined;
}

/** The `failures` and the `now` of later failures come from the Job. */
export const retryOptions: fc.Arbitrary<RetryOptions> = recordOf<RetryOptions>({
  exitCode: number(0, 2),
  reason: optional(fc.constantFrom("nodeLost", "outOfMemory")),
  earlierFailures: fc.constant(undefined),
  failures: fc.constant(1),
  now: time,
  createdAt: time,
  seed: id,
  retryAfterMs: optional(anyNumber),
  isPermanent: flag,
});

const ending = {
  message: optional(anyText),
  isPermanent: flag,
  isWorkerError: flag,
  retryAfterMs: optional(anyNumber),
};

const reports = variantsOf<TaskReport, "status">("status", {
  running: { containerId: optional(anyText) },
  healthy: { containerId: optional(anyText) },
  stopped: { ...ending, exitCode: anyNumber },
  failed: {
    ...ending,
    exitCode: optional(anyNumber),
    reason: optional(
      literals<FailureReason>({
        nodeLost: 0,
        outOfMemory: 0,
        neverStarted: 0,
        deadlineExceeded: 0,
        engineError: 0,
        unknown: 0,
      }),
    ),
  },
  removed: {},
});

const waits = variantsOf<JobWaitFor, "kind">("kind", {
  message: { name: id, key: fc.constantFrom(undefined, null, "", "call"), until: anyNumber },
  children: {
    name: id,
    call: id,
    count: number(0, 3),
    onFailure: fc.constantFrom("Fail", "Continue"),
  },
});

/** Stands for the id of the Job's current task. */
export const CURRENT = "current";
const ofTask = { at: time, taskId: mostly(fc.constant(CURRENT), anyText) };

const others = variantsOf<Exclude<TransitionEvent, TaskReport>, "type">("type", {
  taskAssigned: { ...ofTask, nodeId: id },
  taskSnoozed: {
    ...ofTask,
    until: anyNumber,
    isCounted: flag,
    reason: optional(anyText),
    waits: optional(fc.array(waits, { maxLength: 2 })),
  },
  retryRequested: { at: time, deadlineSeconds: optional(anyNumber), includesCancelled: flag },
  cancelRequested: { at: time, message: optional(anyText) },
  deleteRequested: { at: time },
  suspendRequested: { at: time },
  resumeRequested: { at: time },
  timeReached: { at: time },
});

type ReportHead = Omit<Extract<TransitionEvent, TaskReport>, keyof TaskReport>;

export const events: fc.Arbitrary<TransitionEvent> = fc.oneof(
  fc
    .tuple(recordOf<ReportHead>({ ...ofTask, type: fc.constant("taskReported") }), reports)
    .map(([head, report]) => ({ ...head, ...report })),
  others,
);
