import type { Debounce } from "@mesh/concurrency/internal";
import type { Check, Diagnostic } from "@mesh/input";
import {
  describeProblems,
  flag,
  isLabel,
  listOf,
  mapOf,
  oneOf,
  problem,
  quote,
  utf8Length,
  wholeNumber,
} from "@mesh/input";
import { rangeError, typeError } from "../errors/errors.ts";
import { sizeRefusal } from "../model/encoding/encoder.ts";
import { DEFAULT_INPUT_BYTES, type InputLimit, inputTooLarge } from "../model/input.ts";
import { DEFAULT_NAMESPACE } from "../model/records.ts";
import type { WorkSpec } from "../model/spec.ts";
import { duration, oneStart } from "./durations.ts";

export type { When } from "../model/enqueued-job.ts";

// What callers pass is checked at once, so that nothing wrong waits in the database.

/** Throws a `TypeError` that lists every problem of a value. */
export function check(value: unknown, shape: Check, headline: string): void {
  const problems: Diagnostic[] = [];
  shape(value, "", problems);
  if (problems.length > 0) throw typeError("invalidArgument", describeProblems(headline, problems));
}

export const priority: Check = wholeNumber(-(2 ** 31), 2 ** 31 - 1);

export const anyValue: Check = () => undefined;

/** Accepts the values that pass a test, which `wanted` describes. */
export const satisfying =
  (isRight: (value: unknown) => boolean, wanted: string): Check =>
  (value, pointer, problems) => {
    if (isRight(value)) return;
    problems.push(problem("shape.type", pointer, `must be ${wanted}`, { found: quote(value) }));
  };

/** A name that every database can store, which rules out NUL and lone surrogates. */
export const nameUpTo = (maxLength: number) =>
  satisfying(
    (value) =>
      typeof value === "string" && value.length <= maxLength && /^[^\p{Cc}\p{Cs}]+$/u.test(value),
    `a string of 1 to ${maxLength} characters, without control characters`,
  );

export const workName = nameUpTo(500);
export const keyName = nameUpTo(200);
/** The key of a step or wait, which can have any length and any characters. */
export const callKey = satisfying((value) => typeof value === "string", "a string");
/** A unique or debounce key can be as long as a file path. */
export const MAX_FLOW_KEY_LENGTH = 4_096;
const flowKey = nameUpTo(MAX_FLOW_KEY_LENGTH);

/** Throws for an unknown option: ignored, it would look as if it were obeyed. */
export function checkNames(call: string, options: unknown, names: readonly string[]): void {
  if (options === undefined) return;
  const shape = mapOf({}, Object.fromEntries(names.map((name) => [name, anyValue])));
  check(options, shape, `${call} received invalid options`);
}

/** Every field of a template. `createJob` checks those that are marked `anyValue`. */
export const TEMPLATE = {
  input: anyValue,
  backoffLimit: anyValue,
  backoff: anyValue,
  activeDeadlineSeconds: anyValue,
  attemptDeadlineSeconds: satisfying((value) => value !== 0, "above 0, or left out for no timeout"),
  ttlSecondsAfterFinished: anyValue,
  ttlSecondsAfterSucceeded: anyValue,
  ttlSecondsAfterFailed: anyValue,
  failurePolicy: anyValue,
  countsLost: flag,
  priority,
  group: keyName,
} satisfies Record<Exclude<keyof WorkSpec, "work" | "name">, Check>;

const MAX_DEPENDENCIES = 1_000;

const dependencyIds: Check = (value, pointer, problems) => {
  if (!Array.isArray(value) || value.length <= MAX_DEPENDENCIES)
    return listOf(keyName)(value, pointer, problems);
  const help = "wait for groups of them with intermediate Jobs";
  problems.push(
    problem("limit.range", pointer, `must have at most ${MAX_DEPENDENCIES} ids`, { help }),
  );
};

const jobFields = mapOf(
  { work: workName },
  {
    ...TEMPLATE,
    id: keyName,
    startAt: anyValue,
    delaySeconds: duration,
    unique: flowKey,
    after: dependencyIds,
    onDependencyFailure: oneOf(["Wait", "Fail", "Continue"]),
    debounce: mapOf({ key: flowKey, seconds: duration }, { maxSeconds: duration }),
  },
);

const jobShape: Check = (value, pointer, problems) => {
  jobFields(value, pointer, problems);
  const job = value as { readonly debounce?: Debounce; readonly [field: string]: unknown };
  if (problems.length === 0) oneStart(job, pointer, problems);
  if (problems.length === 0 && job.onDependencyFailure !== undefined && job.after === undefined) {
    const help = "list the dependencies in after, or remove it";
    problems.push(problem("shape.type", "/onDependencyFailure", "needs after", { help }));
  }
  if (problems.length > 0 || job.debounce === undefined) return;
  for (const field of ["id", "unique", "startAt", "delaySeconds", "after"].filter(
    (name) => job[name] !== undefined,
  )) {
    const help = "remove one of them: debounce decides which Job runs, and when";
    problems.push(problem("shape.type", `/${field}`, "cannot be combined with debounce", { help }));
  }
  const { seconds, maxSeconds = Infinity } = job.debounce;
  if (maxSeconds > 0 && maxSeconds < seconds) {
    const help = "raise maxSeconds, or lower seconds";
    problems.push(problem("limit.range", "/debounce/maxSeconds", "is less than seconds", { help }));
  }
};

export function checkJob(job: unknown): void {
  check(job, jobShape, "this Job cannot be enqueued");
}

const cronJobShape = mapOf(
  { jobTemplate: mapOf({ work: workName }, TEMPLATE) },
  { kind: oneOf(["CronJob"]), key: keyName },
  { open: true },
);

/** The schedule itself is for `createSchedule` to check. */
export function checkCronJob(cronJob: unknown): void {
  check(cronJob, cronJobShape, "this schedule cannot be applied");
}

/** A large input slows down every statement that reads it. */
export function checkInputSize(json: string, limit: InputLimit): void {
  if (json.length * 3 <= limit.maxBytes) return;
  const bytes = utf8Length(json);
  if (bytes > limit.maxBytes)
    throw inputTooLarge(limit, sizeRefusal(Math.ceil(bytes / 1024), limit.maxBytes));
}

/** Throws if the JSON exceeds the default limit of an input. */
export function checkSize(json: string, of: string): void {
  checkInputSize(json, { maxBytes: DEFAULT_INPUT_BYTES, of });
}

export function checkLimit(limit: unknown): void {
  if (Number.isSafeInteger(limit) && Number(limit) >= 1) return;
  throw rangeError("invalidArgument", `limit must be a positive integer, found ${quote(limit)}`);
}

/** Throws for an `only` filter that lists anything but these kinds. */
export function checkOnly(only: unknown, kinds: readonly string[] = ["failed", "missed"]): void {
  if (only === undefined) return;
  const isRight =
    Array.isArray(only) && only.length > 0 && only.every((one) => kinds.includes(one));
  if (isRight) return;
  const found = Array.isArray(only)
    ? only.slice(0, 5).map(quote).join(", ") || "an empty list"
    : `${quote(only)} instead of a list`;
  throw rangeError("invalidArgument", `only can be ${kinds.join(" or ")}, found ${found}`);
}

export function namespaceOf({
  namespace = DEFAULT_NAMESPACE,
}: {
  readonly namespace?: unknown;
} = {}): string {
  if (typeof namespace === "string" && isLabel(namespace)) return namespace;
  const allowed = "1 to 63 lower-case letters, digits and inner hyphens";
  throw typeError("invalidArgument", `namespace must be ${allowed}, found ${quote(namespace)}`);
}

export const namespaceName: Check = (value) => void namespaceOf({ namespace: value });
