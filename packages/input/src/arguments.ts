import { argumentRangeError, argumentTypeError } from "./argument-error.ts";
import { quote } from "./diagnostic.ts";
import { toEpochMs } from "./when.ts";

// Each check returns its value, or throws an error that names the argument. They run on hot paths,
// so they test only what JavaScript would otherwise coerce into a wrong result.

export function checkObject<T>(value: T, argument: string): T {
  if (typeof value === "object" && value !== null) return value;
  throw wrongArgument(value, argument, "an object");
}

/** Throws for an instant in place of optional options. The index that `map` passes is none. */
export function checkOptions<T>(options: T, field: string): T {
  const isTime =
    typeof options === "number"
      ? !(options < 2 ** 32)
      : ["getTime", "epochMilliseconds", "charAt"].some((name) => name in Object(options));
  if (isTime || options === null)
    throw wrongArgument(options, "options", `an object: { ${field} }`);
  return options;
}

/** Throws if the options have one of these fields and the spec lacks it: it would be ignored. */
export function checkMisplaced(spec: object, options: object, fields: readonly string[]): void {
  const has = (map: object, name: string): boolean => (Object(map)[name] ?? null) !== null;
  for (const name of fields) {
    if (!has(options, name) || has(spec, name)) continue;
    throw argumentTypeError(`${name} belongs in the spec, which is the first argument`);
  }
}

export function checkList<T>(value: readonly T[], argument: string): readonly T[] {
  if (Array.isArray(value)) return value;
  throw wrongArgument(value, argument, "a list");
}

/** Unlike `checkText`, accepts an empty string. */
export function checkString<T extends string>(value: T, argument: string): T {
  if (typeof value === "string") return value;
  throw wrongArgument(value, argument, "a string");
}

/** Accepts every number but `NaN`. */
export function checkNumber(value: unknown, argument: string): number {
  if (isNumber(value)) return value;
  throw wrongArgument(value, argument, "a number");
}

/** An id or a seed as text. A number, as a database returns it, is the same as its digits. */
export function checkId(value: unknown, argument: string): string {
  if (typeof value === "string" && value !== "") return value;
  if (typeof value === "bigint" || Number.isFinite(value)) return String(value);
  throw wrongArgument(value, argument, "a non-empty string or a number");
}

/**
 * The epoch milliseconds of a `When`. Unlike `checkInstant`, it accepts fractions, and `Infinity`
 * for "never".
 */
export function checkWhen(value: unknown, argument: string): number {
  const at = toEpochMs(value);
  if (isNumber(at)) return at;
  throw wrongArgument(at, argument, "epoch milliseconds, a Date, an Instant or a ZonedDateTime");
}

/** Like {@link checkWhen}, for stored data: it accepts only a number. */
export function checkTime(value: unknown, argument: string): number {
  // Without a call of `isNumber`, V8 inlines this check into a Job's transition.
  if (typeof value === "number" && !Number.isNaN(value)) return value;
  throw wrongArgument(value, argument, "epoch milliseconds");
}

/** Accepts an object whose named fields pass {@link checkTime}. */
export function checkTimes<T>(
  value: T,
  argument: string,
  required: readonly (keyof T & string)[],
  optional: readonly (keyof T & string)[] = [],
): T {
  checkObject(value, argument);
  const field =
    required.find((name) => !isNumber(value[name])) ??
    optional.find((name) => value[name] !== undefined && !isNumber(value[name]));
  if (field === undefined) return value;
  throw wrongArgument(value[field], `${argument}.${field}`, "epoch milliseconds");
}

function isNumber(value: unknown): value is number {
  return typeof value === "number" && !Number.isNaN(value);
}

function wrongArgument(value: unknown, argument: string, wanted: string): Error {
  const error = Number.isNaN(value) ? argumentRangeError : argumentTypeError;
  return error(`${argument} must be ${wanted}, found ${quote(value)}`);
}
