import { isPlainMap } from "@mesh/input";
import { isCallError, typeError } from "./errors.ts";

// A Job's input is stored as JSON. Beside it, its spec lists the strings that were `Date`s.

type Path = readonly (string | number)[];

interface WithInput {
  readonly input?: unknown;
}

interface WithDates extends WithInput {
  readonly dates?: readonly Path[];
}

/** `createJob` refuses deeper data, such as a cycle, and all that is not plain. */
export const MAX_INPUT_DEPTH = 32;

/**
 * The Job or template as it is stored: each object with `toJSON` in its input is replaced by its
 * JSON. What has no faithful JSON stays, so that `createJob` refuses it with its path.
 */
export function encodeInput<T extends WithInput>(job: T): T {
  const dates: Path[] = [];
  try {
    const input = encodeValue(job.input, [], dates);
    return input === job.input ? job : { ...job, input, ...(dates.length > 0 && { dates }) };
  } catch (error) {
    if (isCallError(error)) throw error;
    return job;
  }
}

/** Copies only what changes. `path` is one array for the whole walk. */
function encodeValue(value: unknown, path: (string | number)[], dates: Path[]): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (path.length > MAX_INPUT_DEPTH) throw new RangeError("the input is too deep");
  if (hasJson(value)) {
    const json: unknown = JSON.parse(JSON.stringify(value));
    if (Object.prototype.toString.call(value) !== "[object Date]") return json;
    if (json === null) {
      const where = ["", "input", ...path].join("/");
      throw typeError("invalidArgument", `${where} is an invalid Date: pass a valid one, or null`);
    }
    dates.push([...path]);
    return json;
  }
  const isList = Array.isArray(value);
  if (!isList && !isPlainMap(value)) return value;
  let copy: object | undefined;
  for (const key of isList ? value.keys() : Object.keys(value)) {
    // A getter must run only once.
    const field: unknown = Object.getOwnPropertyDescriptor(value, key)?.value;
    path.push(key);
    const encoded = encodeValue(field, path, dates);
    path.pop();
    if (Object.is(encoded, field)) continue;
    copy ??= isList ? [...value] : { ...value };
    Reflect.set(copy, key, encoded);
  }
  return copy ?? value;
}

/** The JSON of a `Buffer` is a list of numbers, which no handler expects. */
const hasJson = (value: object): boolean =>
  typeof Reflect.get(value, "toJSON") === "function" && !ArrayBuffer.isView(value);

/** The fields that give another Job the same stored input. */
export function copyOfInput({ input, dates }: WithDates): WithInput {
  return dates === undefined ? { input } : ({ input, dates } as WithInput);
}

/** The inverse of `encodeInput`, as far as `Date`s go. */
export function decodeInput<T extends WithInput>(stored: T): T {
  if ((stored as WithDates).dates === undefined) return stored;
  const { dates = [], ...job } = stored as WithDates;
  const decoded = { ...job, input: structuredClone(job.input) };
  for (const path of dates) reviveDate(decoded, ["input", ...path]);
  return decoded as T;
}

/** Redaction may have replaced the string, or an object above it. */
function reviveDate(parent: object, [key = "", ...rest]: Path): void {
  const value: unknown = Object.getOwnPropertyDescriptor(parent, key)?.value;
  if (rest.length > 0) reviveDate(Object(value), rest);
  else if (typeof value === "string" && new Date(value).toJSON() === value)
    Reflect.set(parent, key, new Date(value));
}
