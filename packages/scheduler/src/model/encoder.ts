// The one encoder of inputs, results, step results and messages. A value is stored as plain JSON,
// which SQL can read, beside the paths of the parts that JSON has no type for.

import { isPlainMap, setOwn } from "@mesh/input";
import { withoutCredentials } from "../errors/credentials.ts";
import { headlineOf } from "../errors/thrown.ts";
import {
  asLost,
  failureOf,
  gettersOf,
  helpFor,
  lostTypeOf,
  tagOf,
  typeOfLost,
} from "./lost-values.ts";

export type Path = readonly (string | number)[];

/** Where a stored value had something other than its JSON. */
export interface TypeMarks {
  /** The strings that were `Date`s. */
  readonly dates?: readonly Path[];
  /** The other parts, each with its type: bytes, `undefined` in a list, or what was lost. */
  readonly types?: readonly (readonly [Path, string])[];
}

export interface Encoded extends TypeMarks {
  readonly value: unknown;
}

/** Why a value cannot be stored. */
export interface Refusal {
  readonly path: Path;
  readonly message: string;
  readonly help: string;
  readonly isTooLarge?: true;
}

export interface EncodeOptions {
  /** Encoding stops early at twice this size. The caller checks the exact size of the JSON. */
  readonly maxBytes: number;
  /**
   * Accepts what is not data, such as a function or a `Response`, which a step often returns
   * without meaning to. Using such a part of the decoded value throws.
   */
  readonly allowsLosses?: boolean;
}

interface Walk extends EncodeOptions {
  readonly path: (string | number)[];
  /** The objects that the path leads through. */
  readonly ancestors: object[];
  readonly dates: Path[];
  readonly types: [Path, string][];
  /** The JSON has about this size so far. */
  bytes: number;
  refusal?: Refusal;
}

/** Cycles are looked for only below this depth, which ordinary data does not reach. */
const CYCLE_DEPTH = 32;
const BYTES = /^(Buffer|(Big)?(Int|Uint|Float)\d+(Clamped)?Array)$/;
/** Only Bun gives these a `toJSON`. A handler would take its plain result for the instance. */
const WEB_COLLECTIONS = ["Headers", "URLSearchParams", "FormData"];

/**
 * A copy that JSON keeps, from which `decodeValue` makes an equal value. An instance becomes its
 * own fields, or the result of its `toJSON`. Each getter and `toJSON` runs once. It never throws.
 */
export function encodeValue(given: unknown, options: EncodeOptions): Encoded | Refusal {
  const walk: Walk = { ...options, path: [], ancestors: [], dates: [], types: [], bytes: 0 };
  try {
    const value = copyOf(given, walk);
    const { dates, types } = walk;
    return { value, ...(dates.length > 0 && { dates }), ...(types.length > 0 && { types }) };
  } catch (error) {
    const message = `cannot be read: ${headlineOf(error).message.slice(0, 500)}`;
    return walk.refusal ?? { path: walk.path, message, help: "use plain data" };
  }
}

function copyOf(given: unknown, walk: Walk): unknown {
  const value = hasOwnJson(given, walk) ? given.toJSON(`${walk.path.at(-1) ?? ""}`) : given;
  spend(walk, typeof value === "string" || typeof value === "number" ? `${value}`.length : 1);
  switch (typeof value) {
    case "object":
      return value && copyObject(value, walk);
    case "number":
      return Number.isFinite(value) ? value : refuseType(walk, `${value}`);
    case "function":
      return copyFunction(walk);
    case "bigint":
    case "symbol":
      return refuseType(walk, typeof value);
    default:
      return value;
  }
}

function copyObject(value: object, walk: Walk): unknown {
  if (Array.isArray(value)) return copyList(value, walk);
  const wasLost = typeOfLost(value);
  if (wasLost !== undefined) return copyLost(value, wasLost, walk);
  if (isPlainMap(value)) {
    // A symbol key of a plain object may be data, such as a query's operator.
    const isData = (key: symbol): boolean =>
      ({}).propertyIsEnumerable.call(value, key) && typeof Reflect.get(value, key) !== "function";
    if (Object.getOwnPropertySymbols(value).some(isData)) refuseType(walk, "symbol key");
    return copyFields(value, walk);
  }
  const tag = Buffer.isBuffer(value) ? "Buffer" : tagOf(value);
  if (tag === "Date") return copyDate(value as Date, walk);
  if (ArrayBuffer.isView(value) && BYTES.test(tag)) {
    spend(walk, value.byteLength);
    mark(walk, tag);
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString("base64");
  }
  if (["String", "Number", "Boolean"].includes(tag)) return copyOf(value.valueOf(), walk);
  const lost = lostTypeOf(value);
  if (lost !== undefined) return copyLost(value, lost, walk);
  const copy = copyFields(value, walk);
  // A getter is not run, because it may compute or load anything. Reading it from the copy throws.
  for (const name of gettersOf(value)) if (!Object.hasOwn(value, name)) mark(walk, "getter", name);
  return copy;
}

function copyLost(value: object, type: string, walk: Walk): object {
  if (!walk.allowsLosses || ["Map", "Set", "Observable"].includes(type)) refuseType(walk, type);
  mark(walk, type);
  if (type !== "Error") return copyFields(value, walk);
  // An error, as in the result of `Promise.allSettled`, loses only its class and its stack.
  const { name, message, cause } = value as Error;
  const fields = { name, message: withoutCredentials(`${message}`), cause, ...value };
  return copyFields(Object.setPrototypeOf(fields, Error.prototype), walk);
}

function copyDate(date: Date, walk: Walk): string {
  if (Number.isNaN(date.getTime())) refuseType(walk, "invalid Date");
  mark(walk, "Date");
  return new Date(date.getTime()).toISOString();
}

/** A function inside an instance is left out like its methods, as in the result of a pg query. */
function copyFunction(walk: Walk): object | undefined {
  const isInstance = (outer: object): boolean =>
    !Array.isArray(outer) && (typeOfLost(outer) !== undefined || !isPlainMap(outer));
  if (walk.ancestors.some(isInstance)) return undefined;
  if (!walk.allowsLosses) refuseType(walk, "function");
  mark(walk, "function");
  return {};
}

function copyList(list: readonly unknown[], walk: Walk): unknown[] {
  spend(walk, list.length);
  if (Number.isNaN(Number(Object.keys(list).at(-1) ?? 0)))
    refuseType(walk, "named field of a list");
  enter(list, walk);
  const copy: unknown[] = [];
  for (let index = 0; index < list.length; index += 1) {
    walk.path.push(index);
    const item = copyOf(list[index], walk);
    if (item === undefined) mark(walk, "undefined");
    copy.push(item ?? null);
    walk.path.pop();
  }
  walk.ancestors.pop();
  return copy;
}

function copyFields(value: object, walk: Walk): object {
  enter(value, walk);
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    walk.path.push(key);
    const field = copyOf(Reflect.get(value, key), walk);
    walk.path.pop();
    if (field === undefined) continue;
    spend(walk, key.length);
    setOwn(copy, key, field);
  }
  walk.ancestors.pop();
  return copy;
}

function enter(value: object, walk: Walk): void {
  const { ancestors, path } = walk;
  if (ancestors.push(value) <= CYCLE_DEPTH || ancestors.indexOf(value) === path.length) return;
  const repeat = ancestors.findIndex((one, depth) => ancestors.indexOf(one) < depth);
  const help = "keep only the fields that you need";
  refuse(walk, { path: path.slice(0, repeat), message: "contains itself", help });
}

function hasOwnJson(value: unknown, walk: Walk): value is { toJSON(key: string): unknown } {
  if (typeof value !== "object" || value === null) return false;
  if (typeof Reflect.get(value, "toJSON") !== "function" || ArrayBuffer.isView(value)) return false;
  const tag = tagOf(value);
  return tag !== "Date" && !(walk.allowsLosses && WEB_COLLECTIONS.includes(tag));
}

function mark(walk: Walk, type: string, ...field: Path): void {
  const path = [...walk.path, ...field];
  // Paths repeat their keys. They count a little, so that long keys cannot multiply the size.
  spend(walk, path.join().length / 8);
  if (type === "Date") walk.dates.push(path);
  else walk.types.push([path, type]);
}

function spend(walk: Walk, bytes: number): void {
  walk.bytes += bytes;
  if (walk.bytes <= 2 * walk.maxBytes) return;
  refuse(walk, sizeRefusal(`more than ${Math.floor(walk.maxBytes / 512)}`, walk.maxBytes));
}

export const sizeRefusal = (kibibytes: string | number, maxBytes: number): Refusal => ({
  path: [],
  message: `has ${kibibytes} KiB, at most ${Math.floor(maxBytes / 1024)} are allowed`,
  help: "store it elsewhere and use its key",
  isTooLarge: true,
});

const refuseType = (walk: Walk, type: string): never =>
  refuse(walk, { path: walk.path, message: `is not JSON (${type})`, help: helpFor(type) });

function refuse(walk: Walk, refusal: Refusal): never {
  walk.refusal = refusal;
  throw new TypeError(refusal.message);
}

/**
 * The value that was encoded. It reuses and changes the objects of `value`. `subject` names the
 * value in the error for using a part that was lost.
 */
export function decodeValue(encoded: Partial<Encoded>, subject = "the value"): unknown {
  const { value, dates = [], types = [] } = encoded;
  const root = { value };
  const restore = (path: Path, type: string): void => {
    const keys = ["value", ...path];
    const last = `${keys.pop()}`;
    const parent = keys.reduce((outer, key) => Object(ownField(outer, key)), root as object);
    const stored = ownField(parent, last);
    if (type === "getter")
      Object.defineProperty(parent, last, {
        get: failureOf({ path, type }, subject),
        configurable: true,
      });
    // Redaction may have replaced the part, or an object above it.
    if (stored === undefined) return;
    const decoded = restored(stored, type) ?? asLost(stored, { path, type }, subject);
    setOwn(parent as Record<string, unknown>, last, type === "undefined" ? undefined : decoded);
  };
  for (const path of dates) restore(path, "Date");
  for (const [path, type] of types) restore(path, type);
  return root.value;
}

const ownField = (parent: object, key: string | number): unknown =>
  Object.getOwnPropertyDescriptor(parent, key)?.value;

function restored(stored: unknown, type: string): unknown {
  if (typeof stored !== "string") return undefined;
  if (type === "Date") return new Date(stored).toJSON() === stored ? new Date(stored) : stored;
  const bytes = Buffer.from(stored, "base64");
  if (!BYTES.test(type) || bytes.toString("base64") !== stored) return stored;
  if (type === "Buffer") return bytes;
  return Reflect.construct(Reflect.get(globalThis, type), [new Uint8Array(bytes).buffer]);
}
