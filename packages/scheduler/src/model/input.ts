import { isPlainMap, pointerTo, setOwn } from "@mesh/input";
import { isCallError, rangeError, typeError } from "./errors.ts";
import { type Loss, lossOf } from "./lost-values.ts";
import { headlineOf } from "./thrown.ts";

// A Job's input is stored as JSON. Beside it, its spec lists the strings that were `Date`s.

type Path = readonly (string | number)[];

interface WithInput {
  readonly input?: unknown;
}

interface WithDates extends WithInput {
  readonly dates?: readonly Path[];
}

/** `createJob` refuses deeper data, such as a cycle, and all that is not plain. */
const MAX_INPUT_DEPTH = 32;
/** The default of the option `maxInputBytes`, and the limit of a schedule's template. */
export const DEFAULT_INPUT_BYTES = 256 * 1024;
/** The ceiling of that option. */
export const MAX_INPUT_BYTES = 8 * 2 ** 20;

/** Further losses of one input are not reported. */
const MAX_LOSSES = 20;

/** The size that an input may have, and what an error says about it. */
export interface InputLimit {
  readonly maxBytes: number;
  /** The Job or template. */
  readonly of: string;
  /** Whether `maxInputBytes` applies to it. */
  readonly canBeRaised?: boolean;
}

export function inputTooLarge({ maxBytes, of, canBeRaised }: InputLimit, size: string): Error {
  const allowed = `at most ${Math.floor(maxBytes / 1024)} are allowed`;
  const raise = canBeRaised && maxBytes < MAX_INPUT_BYTES ? ", or raise maxInputBytes" : "";
  const fix = `store it elsewhere and pass its key${raise}`;
  return rangeError("limitExceeded", `the input of ${of} has ${size} KiB, ${allowed}: ${fix}`);
}

/** What JSON loses of the results of `toJSON`, by their paths without the indexes of lists. */
export type InputLosses = Map<string, Loss>;

/** The progress of `encodeInput`. */
interface Walk {
  readonly limit: InputLimit;
  readonly path: (string | number)[];
  /** The objects that the path leads through. */
  readonly ancestors: object[];
  readonly dates: Path[];
  readonly losses: InputLosses;
  /** The JSON has at least this size so far. */
  bytes: number;
  /** False once it has met what `createJob` would refuse without this encoding. */
  isPlain: boolean;
}

/**
 * The Job or template as it is stored: its input is what `JSON.stringify` keeps of it. What has no
 * faithful JSON stays, so that `createJob` refuses it with its path. An input of more than twice
 * the limit is refused before all of it is copied. In the result of a `toJSON`, which may hold
 * more than its handler reads, such a value is added to `losses` instead.
 */
export function encodeInput<T extends WithInput>(
  job: T,
  limit: InputLimit,
  losses: InputLosses = new Map(),
): T {
  if (job.input === undefined) return job;
  const walk: Walk = { limit, path: [], ancestors: [], dates: [], losses, bytes: 0, isPlain: true };
  try {
    const input = encodeValue(job.input, walk);
    return { ...job, input, ...(walk.dates.length > 0 && { dates: walk.dates }) };
  } catch (error) {
    if (isCallError(error)) throw error;
    // `createJob` explains what is wrong with plain data.
    if (walk.isPlain) return job;
    const where = pointerTo(["input", ...walk.path]);
    throw typeError("invalidArgument", `${where} cannot be read: ${headlineOf(error).message}`);
  }
}

function encodeValue(value: unknown, walk: Walk): unknown {
  spend(walk, typeof value === "string" || typeof value === "number" ? `${value}`.length : 1);
  if (typeof value !== "object" || value === null) return value;
  if (walk.path.length > MAX_INPUT_DEPTH) throw tooDeep(walk);
  if (hasJson(value) || isBoxed(value)) return encodeOwnJson(value, walk);
  if (!Array.isArray(value)) return hasOnlyFields(value) ? encodeFields(value, walk) : value;
  spend(walk, value.length);
  const copy = Array.from(value.keys(), (index) => encodeChild(value, index, walk) ?? null);
  return hasNamedFields(value) ? value : copy;
}

function encodeFields(value: object, walk: Walk): object {
  walk.isPlain &&= isPlainMap(value);
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    const field = encodeChild(value, key, walk);
    if (field === undefined) continue;
    spend(walk, key.length + 1);
    setOwn(copy, key, field);
  }
  return copy;
}

function encodeChild(parent: object, key: string | number, walk: Walk): unknown {
  walk.ancestors.push(parent);
  walk.path.push(key);
  const child: unknown = Reflect.get(parent, key);
  const encoded = child === undefined ? undefined : encodeValue(child, walk);
  walk.path.pop();
  walk.ancestors.pop();
  return encoded;
}

function encodeOwnJson(value: object, walk: Walk): unknown {
  walk.isPlain = false;
  // A replacer is slow, and a Date has no parts.
  const isDate = Reflect.get(value, "toJSON") === Date.prototype.toJSON;
  const text: string | undefined = JSON.stringify(value, isDate ? undefined : lossFinder(walk));
  spend(walk, text?.length ?? 0);
  const json: unknown = text && JSON.parse(text);
  if (Object.prototype.toString.call(value) !== "[object Date]") return json;
  if (json === null) {
    const where = pointerTo(["input", ...walk.path]);
    throw typeError("invalidArgument", `${where} is an invalid Date: pass a valid one, or null`);
  }
  walk.dates.push([...walk.path]);
  return json;
}

/** A replacer that changes nothing, and adds what JSON loses to the walk's `losses`. */
function lossFinder({ path, losses }: Walk): (this: object, key: string, json: unknown) => unknown {
  /** The objects that are being serialized, outermost first. */
  const open: { readonly key: string | number; readonly json: object }[] = [];
  return function (name, json) {
    while (open.length > 0 && open.at(-1)?.json !== this) open.pop();
    const key = Array.isArray(this) ? Number(name) : name;
    const type = losses.size < MAX_LOSSES ? lostTypeOf(json, this, name) : undefined;
    if (type !== undefined) {
      // The first key is the empty one that `JSON.stringify` gives its argument.
      const keys = ["input", ...path, ...[...open.map((outer) => outer.key), key].slice(1)];
      const field = pointerTo(keys.map((one) => (typeof one === "number" ? "*" : one)));
      if (!losses.has(field)) losses.set(field, { type, path: keys.map(String) });
    }
    if (typeof json === "object" && json !== null) open.push({ key, json });
    return json;
  };
}

/** Names what an input would be refused for. `json` is a field of `parent`, after its `toJSON`. */
function lostTypeOf(json: unknown, parent: object, key: string): string | undefined {
  if (typeof json === "function" || typeof json === "symbol") return typeof json;
  if (typeof json === "number") return Number.isFinite(json) ? undefined : `${json}`;
  if (typeof json !== "object") return undefined;
  try {
    // A getter must run only once.
    const given: unknown = Object.getOwnPropertyDescriptor(parent, key)?.value;
    if (Buffer.isBuffer(given)) return "Buffer";
    if (json === null) return given instanceof Date ? "invalid Date" : undefined;
    if (Array.isArray(json)) return hasNamedFields(json) ? "named field of the list" : undefined;
    if (hasOnlyFields(json)) return undefined;
    return isPlainMap(json) ? "symbol key" : (lossOf(json)?.type ?? json.constructor.name);
  } catch {
    // A proxy can refuse to be inspected, although JSON reads it.
    return undefined;
  }
}

function spend(walk: Walk, bytes: number): void {
  walk.bytes += bytes;
  const most = 2 * walk.limit.maxBytes;
  if (walk.bytes > most) throw inputTooLarge(walk.limit, `more than ${Math.floor(most / 1024)}`);
}

function tooDeep({ ancestors, path, isPlain }: Walk): Error {
  if (isPlain) return new RangeError("the input is too deep");
  const repeat = ancestors.findIndex((one, depth) => ancestors.indexOf(one) < depth);
  const where = pointerTo(["input", ...(repeat < 0 ? [] : path.slice(0, repeat))]);
  const what = repeat < 0 ? `nests deeper than ${MAX_INPUT_DEPTH} levels` : "contains itself";
  return typeError("invalidArgument", `${where} ${what}: pass only what the handler needs`);
}

/**
 * Whether the object's data is in its own named fields. A symbol key of a plain object may be data,
 * such as a query's operator, while that of an instance belongs to its library.
 */
function hasOnlyFields(value: object): boolean {
  if (!isPlainMap(value)) return !(Symbol.iterator in value && "has" in value) && !lossOf(value);
  const isEnumerable = (key: symbol): boolean => ({}).propertyIsEnumerable.call(value, key);
  return !Object.getOwnPropertySymbols(value).some(isEnumerable);
}

const hasNamedFields = (list: readonly unknown[]): boolean =>
  Number.isNaN(Number(Object.keys(list).at(-1) ?? 0));

const isBoxed = (value: object): boolean =>
  value instanceof String || value instanceof Number || value instanceof Boolean;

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
