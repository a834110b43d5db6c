import {
  type Check,
  type Diagnostic,
  isLabel,
  isPlainMap,
  listOf,
  mapOf,
  nearestName,
  numberFrom,
  oneOf,
  problem,
  readPlain,
  someOf,
  text,
  unknownName,
  variantOf,
  wholeNumber,
  withoutNulls,
} from "@mesh/input";
import {
  backoffLimitOf,
  type JobPolicy,
  MAX_SECONDS,
  RESOURCE_KINDS,
  type Resources,
  withDefaultRequests,
} from "../model/spec.ts";
import { exitCode } from "./bounds.ts";
import { checkUnusedDelays, shapeOfDelays } from "./delay-list.ts";
import { JobSpecError } from "./errors.ts";

const MAX_RETRIES = 10_000;

/** The levels of the deepest setting, `/failurePolicy/rules/0/onExitCodes/in`. */
const SETTINGS_DEPTH = 5;

const policyFields = /* @__PURE__ */ shapesOfPolicy();
const policyNames = /* @__PURE__ */ Object.keys(policyFields);

/** Checks the fields of `JobPolicy`, and the `resources` of a spec that has an image. */
export const specShape: Check = /* @__PURE__ */ shapeOfSpec();

/**
 * Field names that `findMisspelled` has found not to be typos. They are cached because a program
 * uses the same custom fields in every spec.
 */
const customFields = /* @__PURE__ */ new Set<string>();

/**
 * A copy of the spec with its defaults filled in: `backoffLimit`, and `resources` if it has an
 * image. Throws a `JobSpecError` that lists every problem.
 */
export function fillSpec(spec: unknown, { nameInUse }: { nameInUse: boolean }): object {
  const { copy, problems } = readPlain(spec, specShape, prepareSpec);
  if (isPlainMap(copy)) findMisspelled(copy, problems);
  const unused = isPlainMap(copy) ? checkUnusedDelays(copy) : undefined;
  if (unused !== undefined) problems.push(unused);
  if (nameInUse) {
    problems.push(
      problem("job.name-in-use", "/name", "an active Job of this namespace has this name", {
        help: "choose another name, or wait until that Job has ended",
      }),
    );
  }
  if (problems.length > 0) throw new JobSpecError(problems);
  const filled = { backoffLimit: backoffLimitOf(copy as JobPolicy), ...(copy as object) };
  if (!hasImage(filled)) return filled;
  return { ...filled, resources: withDefaultRequests(filled.resources) };
}

/** The spec without `null` in the fields that this package reads. Custom fields keep theirs. */
export function withoutNullSettings<T>(spec: T): T {
  const fields = hasImage(spec) ? [...policyNames, "resources"] : policyNames;
  return withoutNulls(spec, SETTINGS_DEPTH, fields);
}

export const isPolicyField = (name: string): boolean => Object.hasOwn(policyFields, name);

/** The checks for the fields that decide a retry. */
export function shapesOfRetries(): Readonly<
  Record<"backoffLimit" | "backoff" | "activeDeadlineSeconds" | "failurePolicy", Check>
> {
  const count = wholeNumber(0, MAX_RETRIES);
  return {
    backoffLimit: count,
    backoff: shapeOfBackoff(),
    activeDeadlineSeconds: wholeNumber(1, MAX_SECONDS),
    failurePolicy: mapOf({ rules: listOf(shapeOfRule()) }, { maxIgnored: count }),
  };
}

function shapesOfPolicy(): Readonly<Record<string, Check>> {
  const { failurePolicy, ...limits } = shapesOfRetries();
  return {
    ...limits,
    attemptDeadlineSeconds: wholeNumber(1, MAX_SECONDS),
    ttlSecondsAfterFinished: wholeNumber(0, MAX_SECONDS),
    ttlSecondsAfterSucceeded: wholeNumber(0, MAX_SECONDS),
    ttlSecondsAfterFailed: wholeNumber(0, MAX_SECONDS),
    failurePolicy,
  };
}

function shapeOfSpec(): Check {
  const open = { open: true };
  const amounts = { cpu: text, memory: text };
  const resources = mapOf({}, { ...amounts, limits: mapOf({}, amounts) });
  const quantities = mapOf({}, { resources }, open);
  const policy = mapOf({ name: jobName }, policyFields, open);
  return (value, pointer, problems) => {
    policy(value, pointer, problems);
    if (hasImage(value)) quantities(value, pointer, problems);
  };
}

function shapeOfBackoff(): Check {
  const delaySeconds = numberFrom(0, MAX_SECONDS);
  const jitter = numberFrom(0, 1);
  const factor = numberFrom(1, 100);
  return variantOf("kind", {
    None: mapOf({ kind: text }),
    Constant: mapOf({ kind: text, delaySeconds }, { jitter }),
    Exponential: mapOf({ kind: text, delaySeconds }, { factor, maxSeconds: delaySeconds, jitter }),
    List: mapOf({ kind: text, delaysSeconds: shapeOfDelays() }, { jitter }),
  });
}

function shapeOfRule(): Check {
  const codes = listOf(exitCode);
  return someOf(
    mapOf(
      { action: oneOf(["Fail", "Ignore", "Count"]) },
      {
        onExitCodes: someOf(mapOf({}, { in: codes, notIn: codes }), ["in", "notIn"], 1),
        onReasons: listOf(oneOf(["nodeLost", "outOfMemory", "neverStarted"]), 1),
      },
    ),
    ["onExitCodes", "onReasons"],
    2,
  );
}

function jobName(value: unknown, pointer: string, problems: Diagnostic[]): void {
  const before = problems.length;
  text(value, pointer, problems);
  if (problems.length > before || isLabel(value as string)) return;
  problems.push(
    problem("name.invalid", pointer, "must be a DNS-1123 label", {
      found: JSON.stringify(value),
      help: "use 1 to 63 characters from a-z, 0-9 and -, with no - at the start or end",
    }),
  );
}

/**
 * Finds fields that are misspelled, such as `backofLimit`, or that have another name here, such
 * as `retries`. If they were ignored, the Job would not be retried. All other unknown fields are
 * the caller's own.
 */
export function findMisspelled(spec: object, problems: Diagnostic[]): void {
  for (const name of Object.keys(spec)) {
    if (isPolicyField(name) || customFields.has(name)) continue;
    if (Reflect.get(spec, name) === undefined) continue;
    const suggestion = nearestName(name, policyNames, { sure: true });
    if (suggestion === undefined) {
      if (customFields.size < 100) customFields.add(name);
      continue;
    }
    problems.push(unknownName(name, "", policyNames, suggestion));
  }
}

/** A new spec's copy as it is stored: without `null` settings, and with strings as quantities. */
function prepareSpec(copy: unknown): unknown {
  const spec = withoutNullSettings(copy);
  if (hasImage(spec)) [spec.resources, spec.resources?.limits].forEach(writeAmountsAsText);
  return spec;
}

/** Replaces a `cpu` or `memory` that is a number with its digits, because a Job keeps strings. */
function writeAmountsAsText(amounts: unknown): void {
  if (!isPlainMap(amounts)) return;
  for (const kind of RESOURCE_KINDS) {
    if (typeof amounts[kind] === "number") Object.assign(amounts, { [kind]: `${amounts[kind]}` });
  }
}

function hasImage(value: unknown): value is { image: unknown; resources?: Resources } {
  return typeof value === "object" && value !== null && "image" in value;
}
