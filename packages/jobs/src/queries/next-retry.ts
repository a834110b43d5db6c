import {
  argumentTypeError,
  type Check,
  checkId,
  checkList,
  checkObject,
  type Diagnostic,
  describeProblems,
  flag,
  instant,
  isPlainMap,
  later,
  mapOf,
  nearestName,
  problem,
  quote,
  unknownName,
  type When,
  wholeNumber,
  withoutNulls,
} from "@mesh/input";
import type { FailureReason, Job } from "../model/job.ts";
import { backoffLimitOf, type JobPolicy, type NullablePolicy } from "../model/spec.ts";
import { fitDelayMs, fitExitCode, floorTime } from "../parse/bounds.ts";
import { checkUnusedDelays } from "../parse/delay-list.ts";
import {
  findMisspelled,
  isPolicyField,
  shapesOfRetries,
  withoutNullSettings,
} from "../parse/spec.ts";
import {
  dependsOnExitCode,
  type Failure,
  ignoredAmong,
  type NextRetry,
  planRetry,
} from "../policy/retry.ts";

/** The failure that `nextRetry` decides about. */
export interface NextRetryOptions {
  /** How many attempts have failed, including this one. */
  readonly failures: number;
  /** When this attempt failed. The delay counts from here. */
  readonly now: When;
  /** From when `activeDeadlineSeconds` counts. Required if the policy has it. */
  readonly createdAt?: When | null | undefined;
  /** What `jitter` is computed from, such as the work's id. Required if the backoff has it. */
  readonly seed?: string | number | bigint | null | undefined;
  /** Replaces the backoff, like the `retryAfterMs` of a report. */
  readonly retryAfterMs?: number | null | undefined;
  /** Prevents the retry, with the reason `failurePolicy`, like the `isPermanent` of a report. */
  readonly isPermanent?: boolean | null | undefined;
  /**
   * This attempt's exit code. Required if `failurePolicy` treats codes differently. As in a report,
   * the `null` of a killed process counts as 1.
   */
  readonly exitCode?: number | null | undefined;
  /** What the `onReasons` of a rule match, such as `outOfMemory`. Absent if the work exited. */
  readonly reason?: string | null | undefined;
  /**
   * The failures before this one, oldest first, of which an `Ignore` rule may have left some
   * uncounted. If absent, they are taken to be like this one.
   */
  readonly earlierFailures?: readonly Ending[] | null | undefined;
}

type Ending = Pick<NextRetryOptions, "exitCode" | "reason">;

const OPTIONS = ["failures", "now", "createdAt", "seed", "retryAfterMs", "isPermanent"];
/** A row of the caller's can have similar names, so a typo of these is not looked for. */
const ENDING_OPTIONS = ["exitCode", "reason", "earlierFailures"];
const BACKOFF_FIELDS = ["kind", "delaySeconds", "delaysSeconds", "factor", "maxSeconds", "jitter"];

/** A policy with one of these fields is a whole spec or template, so it may have custom fields. */
const SPEC_FIELDS = ["name", "work", "image"];

/** Matches the snake-case names that retry libraries give to a delay and its growth. */
const DELAY_NAME =
  /delay|backoff|retry_?(after|wait|time|interval)|(min|max)_?(timeout|interval)|multiplier|jitter/;

/** A numeric field whose name has one of these words is taken for a misplaced retry delay. */
const DURATION_WORDS = [
  "base",
  "cooldown",
  "duration",
  "exponential",
  "factor",
  "interval",
  "intervals",
  "millis",
  "milliseconds",
  "minutes",
  "ms",
  "pause",
  "retry",
  "seconds",
  "secs",
  "sleep",
  "wait",
];

/** A field whose name has one of these words is not a retry delay, as in `timeoutMs`. */
const OTHER_DURATIONS = ["age", "deadline", "period", "timeout", "ttl"];

const policyShape: Check = /* @__PURE__ */ later(shapeOfPolicy);
const optionsShape: Check = /* @__PURE__ */ later(shapeOfOptions);

/**
 * Whether to retry work that has just failed, and when. A Job with this policy, and `seed` as its
 * id, does the same. There is no retry if its delay would reach the deadline. Without
 * `backoffLimit`, a policy with a `backoff` allows 3 retries, and any other policy none.
 *
 * The policy may be a whole spec or template. Unlike in a Job, `backoffLimit` may be `Infinity` and
 * `activeDeadlineSeconds` may have a fraction. Throws a `TypeError` that names each invalid,
 * missing or misspelled field. Unless the policy has a `backoff`, `name`, `work` or `image`, that
 * includes a delay under another name, such as `delayMs`.
 */
export function nextRetry<Spec extends NullablePolicy>(
  spec: Spec | Partial<NullablePolicy>,
  options: NextRetryOptions,
): NextRetry {
  const policy = withoutNullSettings(spec) as Partial<JobPolicy>;
  checkShape(policy, "policy", policyShape);
  checkShape(options, "options", optionsShape);
  const { backoff, activeDeadlineSeconds = Infinity } = policy;
  const { failures, createdAt = null, seed = null } = options;
  const id = seed === null ? "unused" : checkId(seed, "seed");
  if (createdAt === null && activeDeadlineSeconds !== Infinity) {
    throw argumentTypeError("createdAt is required, because activeDeadlineSeconds counts from it");
  }
  // With a default seed, everything that fails together would also be retried together.
  if (seed === null && backoff?.kind !== "None" && backoff?.jitter) {
    throw argumentTypeError("seed is required with jitter: pass the work's id or a random string");
  }
  if (options.isPermanent) return { retry: false, reason: "failurePolicy" };
  const now = floorTime(options.now);
  const failed = failureOf(policy, options, "exitCode");
  const earlier = checkList(options.earlierFailures ?? [], "earlierFailures").map((one, i) =>
    failureOf(policy, checkObject(one, "earlierFailures[]"), `earlierFailures[${i}].exitCode`),
  );
  const ignoredFailures = ignoredAmong(policy, failures - 1, [...earlier, failed]);
  const job: Job<JobPolicy> = {
    id,
    namespace: "unused",
    spec: { ...policy, name: "unused", backoffLimit: backoffLimitOf(policy) },
    status: "running",
    attempts: failures - ignoredFailures,
    ignoredFailures,
    taskIds: [],
    createdAt: floorTime(createdAt ?? now),
    updatedAt: now,
  };
  return planRetry(job, failed, now, fitDelayMs(options.retryAfterMs ?? undefined));
}

/** A failure as the rules see it. Throws if they need an exit code that it lacks. */
function failureOf(policy: Partial<JobPolicy>, ending: Ending, argument: string): Failure {
  const { exitCode, reason } = ending;
  const failed = {
    exitCode: fitExitCode(exitCode ?? 1),
    ...(reason && { failureReason: reason as FailureReason }),
  };
  const isKnown = typeof exitCode === "number" || exitCode === null;
  if (isKnown || !dependsOnExitCode(policy, failed)) return failed;
  throw argumentTypeError(
    `${argument} must be a number, because failurePolicy has rules for exit codes, found ` +
      `${quote(exitCode)}\nhelp: pass the attempt's exit code, or 1 for a function that threw`,
  );
}

/**
 * Validates the fields of a policy that decide a retry. Other fields are only checked for typos.
 */
function shapeOfPolicy(): Check {
  const count = wholeNumber(0, Infinity);
  const backoffLimit: Check = (value, pointer, problems) => {
    if (value !== Infinity) count(value, pointer, problems);
  };
  const activeDeadlineSeconds = numberThat("a positive number", (seconds) => seconds > 0);
  const fields = { ...shapesOfRetries(), backoffLimit, activeDeadlineSeconds };
  return openMapOf(mapOf({}, fields, { open: true }), (policy, problems) => {
    findMisspelled(policy, problems);
    findMisplaced(policy, Object.keys(fields), problems);
    const unused = checkUnusedDelays(policy);
    if (unused !== undefined) problems.push(unused);
  });
}

/** Finds a delay that a policy gives outside `backoff`, where it would be ignored. */
function findMisplaced(policy: object, known: readonly string[], problems: Diagnostic[]): void {
  const others = namesIn(policy).filter((name) => !known.includes(name));
  if (others.some((name) => SPEC_FIELDS.includes(name))) return;
  const hasOwnFields = others.some((name) => !BACKOFF_FIELDS.includes(name) && !isOption(name));
  const hasBackoff = namesIn(policy).includes("backoff");
  for (const name of others) {
    const isDelay =
      !hasBackoff && (namesDelay(name) || isDuration(name, Reflect.get(policy, name)));
    if (isPolicyField(name) || (hasOwnFields && !isDelay)) continue;
    const unknown = unknownName(name, "", known);
    if (problems.some((misspelled) => misspelled.pointer === unknown.pointer)) continue;
    problems.push({ ...unknown, message: "has no effect here", help: helpFor(name) });
  }
}

function helpFor(misplaced: string): string {
  if (isOption(misplaced)) return "move it into the options";
  if (BACKOFF_FIELDS.includes(misplaced)) return "move it into backoff";
  return 'write backoff: { kind: "Constant", delaySeconds: 1 }, or use the kind "Exponential"';
}

const isOption = (name: string): boolean => [...OPTIONS, ...ENDING_OPTIONS].includes(name);

const namesIn = (map: object): readonly string[] =>
  Object.keys(map).filter((name) => Reflect.get(map, name) !== undefined);

const namesDelay = (name: string): boolean => DELAY_NAME.test(snakeCase(name));

function isDuration(name: string, value: unknown): boolean {
  const words = snakeCase(name).split("_");
  const [first] = [value].flat();
  const isAmount = typeof first === "number" || (typeof first === "string" && /^\d/.test(first));
  return (
    isAmount &&
    words.some((word) => DURATION_WORDS.includes(word)) &&
    !words.some((word) => OTHER_DURATIONS.includes(word))
  );
}

const snakeCase = (name: string): string =>
  name.replace(/(?<=[a-z])(?=[A-Z])|-/g, "_").toLowerCase();

function shapeOfOptions(): Check {
  const time: Check = (value, pointer, problems) =>
    instant(floorTime(value as When), pointer, problems);
  const delay = numberThat("a number", () => true);
  const shape = mapOf(
    { failures: wholeNumber(1, Number.MAX_SAFE_INTEGER), now: time },
    { createdAt: time, retryAfterMs: delay, isPermanent: flag },
    { open: true },
  );
  const fields: Check = (value, pointer, problems) =>
    shape(withoutNulls(value, 1, OPTIONS), pointer, problems);
  return openMapOf(fields, (options, problems) => {
    // An unknown delay option is taken for `retryAfterMs` only if no unrelated field is present.
    // Otherwise the options are probably a row of the caller's, and the delay is one of its
    // columns.
    const others = namesIn(options).filter((name) => !isOption(name));
    const givesDelay = others.every(namesDelay);
    for (const name of Object.keys(options)) {
      const nearest = nearestName(name.replace(/Seconds$/, "Ms"), OPTIONS, { sure: true });
      const meant = givesDelay && others.includes(name) ? "retryAfterMs" : nearest;
      if (meant !== undefined && !(meant in options)) {
        problems.push(unknownName(name, "", OPTIONS, meant));
      }
    }
  });
}

/** Accepts a map with other fields too, unless `findTypos` objects to their names. */
function openMapOf(fields: Check, findTypos: (map: object, problems: Diagnostic[]) => void): Check {
  return (value, pointer, problems) => {
    fields(value, pointer, problems);
    if (isPlainMap(value)) findTypos(value, problems);
  };
}

function numberThat(expected: string, holds: (value: number) => boolean): Check {
  return (value, pointer, problems) => {
    if (typeof value === "number" && holds(value)) return;
    problems.push(problem("shape.type", pointer, `must be ${expected}`, { found: quote(value) }));
  };
}

function checkShape(value: unknown, argument: string, shape: Check): void {
  const problems: Diagnostic[] = [];
  shape(value, "", problems);
  if (problems.length === 0) return;
  throw argumentTypeError(describeProblems(`invalid ${argument}`, problems));
}
