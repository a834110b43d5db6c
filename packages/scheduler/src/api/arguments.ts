import type { Check } from "@mesh/input";
import { flag, isLabel, isPlainMap, mapOf, oneOf, quote, wholeNumber } from "@mesh/input";
import { typeError } from "../errors/errors.ts";
import type { JobKey, ScheduleKey } from "../model/records.ts";
import { identityOf } from "../model/schedule.ts";
import type { Definitions } from "../runtime/context.ts";
import { duration } from "../validation/durations.ts";
import {
  anyValue,
  callKey,
  check,
  keyName,
  namespaceName,
  namespaceOf,
  nameUpTo,
  priority,
  satisfying,
  workName,
} from "../validation/input.ts";

/** PostgreSQL cannot store or compare a NUL character. */
const isString = (value: unknown): boolean => typeof value === "string" && !value.includes("\0");
const string = satisfying(isString, "a string without NUL characters");
const discarded: Check = (value, ...rest) =>
  (isPlainMap(value) ? mapOf({ name: keyName }, { key: callKey }) : keyName)(value, ...rest);

const namespace = namespaceName;
const work = satisfying(
  (value) => typeof value === "string" || isPlainMap(value),
  "a definition, or the name of a handler",
);
const signal = satisfying(
  (value) => typeof Object(value).throwIfAborted === "function",
  "an AbortSignal",
);
const cursor = satisfying(
  (value) => value === null || typeof value === "string",
  "the cursor of an entry",
);
const span = { namespace, key: keyName, from: anyValue, to: anyValue, only: anyValue };

/** The options of each call. The call itself checks the values that are marked `anyValue`. */
const OPTIONS = {
  apply: { namespace, transaction: anyValue },
  enqueue: { namespace, transaction: anyValue },
  enqueueMany: { namespace, transaction: anyValue },
  why: { namespace, key: keyName, at: anyValue },
  sync: { namespace, owner: keyName },
  schedules: { namespace, name: string, key: keyName, after: string, limit: anyValue },
  runs: {
    namespace,
    schedule: string,
    key: keyName,
    outcome: oneOf(["create", "skip", "supersede", "expire"]),
    only: anyValue,
    since: anyValue,
    until: anyValue,
    limit: anyValue,
  },
  trigger: { namespace, key: keyName },
  rerun: { namespace },
  withoutRun: span,
  backfill: span,
  suspend: { namespace, key: keyName },
  resume: { namespace, key: keyName, catchUp: flag },
  suspendAll: { until: anyValue, reason: string, because: string },
  remove: { namespace, key: keyName, transaction: anyValue },
  pauseWork: { namespace, group: keyName, until: anyValue, reason: nameUpTo(200) },
  resumeWork: { namespace, group: keyName },
  setLimits: { namespace, group: keyName },
  groupLimits: { namespace, group: keyName, cursor: string, limit: wholeNumber(1, 1_000) },
  waitFor: { namespace, timeoutSeconds: duration, signal },
  watch: { namespace, work, after: cursor, signal },
  whyJob: { namespace },
  job: { namespace, work, steps: flag },
  retry: { namespace, discardMessage: discarded, force: flag },
  promote: { namespace },
  reschedule: { namespace, startAt: anyValue, delaySeconds: duration, priority },
  delete: { namespace, transaction: anyValue },
  cancel: { namespace, transaction: anyValue },
  send: { namespace, transaction: anyValue, key: callKey, idempotencyKey: keyName, work },
} satisfies Record<string, Record<string, Check>>;

export type Call = keyof typeof OPTIONS;

/**
 * The calls whose scope widens when an option is missing, each with the options that may be
 * `undefined`. Any other `undefined` option is refused, because it may be an unset variable.
 */
const MAY_BE_UNDEFINED: Partial<Record<Call, readonly string[]>> = {
  pauseWork: ["until", "reason"],
  resumeWork: [],
  setLimits: [],
  groupLimits: ["cursor", "limit"],
  sync: ["owner"],
};

/** Fields that identify what the scheduler hands out: a Job, schedule, run, event or context. */
const RESULT_FIELDS = [
  ["id", "work", "status"],
  ["uid", "name", "spec"],
  ["schedule", "outcome", "decidedAt"],
  ["type", "at", "message"],
  ["runId", "attempt", "signal"],
];

const KEY_FIELDS = ["id", "jobId", "runId", "name", "schedule"];

/** Throws for an option that the call would ignore or misread. */
export function checkCallOptions(call: Call, options: unknown): void {
  if (options === undefined) return;
  const { transaction } = Object(options);
  if (transaction !== undefined && !("transaction" in OPTIONS[call])) {
    const calls = Object.entries(OPTIONS).filter(([, names]) => "transaction" in names);
    const fix = `only ${calls.map(([name]) => name).join(", ")} do; call it after the commit`;
    throw typeError("invalidArgument", `${call} does not support a transaction: ${fix}`);
  }
  check(options, mapOf({}, OPTIONS[call]), `${call} received invalid options`);
  const mayBeUndefined = MAY_BE_UNDEFINED[call];
  if (mayBeUndefined === undefined) return;
  for (const [name, value] of Object.entries(options as object)) {
    if (value !== undefined || mayBeUndefined.includes(name)) continue;
    const fix = "pass a value, or omit the field";
    throw typeError("invalidArgument", `${call}'s ${name} is undefined: ${fix}`);
  }
}

/**
 * The same for a call about one Job or schedule. Its options may also be a value that the scheduler
 * returned, a key such as `{ namespace, id }`, or the index that `ids.map(scheduler.job)` passes.
 */
export function checkTargetOptions(call: Call, target: unknown, options: unknown): void {
  if (typeof options === "number") return;
  const isObject = typeof options === "object" && options !== null && !Array.isArray(options);
  checkCallOptions(call, isObject ? optionsIn(options, call, target) : options);
}

const isResultOfCall = (given: object): boolean =>
  RESULT_FIELDS.some((fields) => fields.every((field) => field in given));

/** The name in the option `work`. That field of a Job or context, given as options, is none. */
export function expectedWork(
  definitions: Definitions | undefined,
  options: unknown,
): string | undefined {
  const { work } = Object(options);
  if (work === undefined || isResultOfCall(options as object)) return undefined;
  const name = definitions?.nameOf(work) ?? work;
  check({ work: name }, mapOf({ work: workName }), "work is neither a definition nor a name");
  return name;
}

function optionsIn(given: object, call: Call, target: unknown): object {
  const isResult = isResultOfCall(given);
  if (!isResult && !isPlainMap(given) && !("namespace" in given)) return given;
  const values = given as Readonly<Record<string, unknown>>;
  const namesTarget = (name: string) => KEY_FIELDS.includes(name) && values[name] === target;
  const others = isResult ? [] : Object.keys(given).filter((name) => !namesTarget(name));
  const names = [...Object.keys(OPTIONS[call]), "transaction", ...others];
  return Object.fromEntries(names.map((name) => [name, values[name]]));
}

/** Throws unless the first argument of a call is a name or an id. */
function checkTarget(call: Call, target: unknown, wanted: string): void {
  if (isString(target)) return;
  throw typeError(
    "invalidArgument",
    `${call} takes ${wanted} as a string without NUL characters, found ${quote(target)}`,
  );
}

/** Throws for options or a schedule name. What a timer or a signal passes to a callback is fine. */
export function checkResumeAll(given: unknown): void {
  const hasOptions = isPlainMap(given) && Object.values(given).some((one) => one !== undefined);
  if (!hasOptions && !(typeof given === "string" && isLabel(given))) return;
  throw typeError("invalidArgument", "resumeAll takes no arguments: use resume for one schedule");
}

/**
 * The namespace of a call, `default` if omitted. Lists cover all namespaces unless a namespace
 * or a schedule is given.
 */
export interface InNamespace {
  readonly namespace?: string | undefined;
}

/** Selects one of the schedules with a name. */
export interface ScheduleScope extends InNamespace {
  /** The schedule's key. If omitted, the call is about the schedule that has none. */
  readonly key?: string | undefined;
}

/** The schedule that a call is about, once its arguments are checked. */
export function scheduleKey(call: Call, name: string, options?: ScheduleScope): ScheduleKey {
  checkTarget(call, name, "the name of a schedule");
  checkTargetOptions(call, name, options);
  return identityOf(namespaceOf(options), name, options?.key);
}

/** The Job that a call is about, once its arguments are checked. */
export function jobKey(call: Call, id: string, options?: InNamespace): JobKey {
  checkTarget(call, id, "the id of a Job");
  checkTargetOptions(call, id, options);
  return { namespace: namespaceOf(options), id };
}
