// JSON silently turns many objects into `{}`. A step may return one that its handler never uses, as
// in `step("ping", () => fetch(url))`, so there only its use is an error.

import { quote } from "@mesh/input";
import { PermanentError } from "../../errors/errors.ts";
import { onInstanceTest } from "../../errors/instance-tests.ts";
import { causesOf, fieldOf } from "../../errors/thrown.ts";
import { type Path, shortened } from "./marks.ts";

/** A part of a step's result that was not stored. */
export interface Loss {
  readonly path: Path;
  readonly type: string;
}

/** The step whose result has lost a part. `order` is its sequence number within its Job. */
export interface LostIn {
  readonly name: string;
  readonly jobId: string;
  readonly order: number;
}

/** The type of each part that `asLost` has made, so that it is not stored again as data. */
const LOST = /* @__PURE__ */ Symbol.for("mesh.lost");
const PRINT = /* @__PURE__ */ Symbol.for("nodejs.util.inspect.custom");

export const tagOf = (value: object): string =>
  Object.prototype.toString.call(value).slice("[object ".length, -1);

/** The type of a part that `asLost` has made. */
export const typeOfLost = (value: object): string | undefined =>
  LOST in value ? (value[LOST] as string) : undefined;

/** The name of an instance's type, if its own fields do not hold its data. */
export function lostTypeOf(value: object): string | undefined {
  const tag = tagOf(value);
  if (value instanceof Map || value instanceof Set) return value instanceof Map ? "Map" : "Set";
  if (isObservable(value)) return "Observable";
  const keys = Object.keys(value);
  if (tag === "Error" || value instanceof Error)
    return keys.includes("message") ? undefined : "Error";
  if (typeof Reflect.get(value, "pipe") === "function") return "stream";
  const isCollection = Symbol.iterator in value && "has" in value;
  if (isCollection || tag === "Response" || tag === "Request")
    return tag === "Object" ? "collection" : tag;
  if (keys.length > 0) return undefined;
  if (tag !== "Object") return tag;
  // The getters and methods of a class without own fields read private ones.
  const members = Object.getOwnPropertyNames(Object.getPrototypeOf(value));
  return members.some((name) => !(name in {})) ? "instance with only private fields" : undefined;
}

export const isEmitter = (value: object): boolean =>
  typeof Reflect.get(value, "emit") === "function" && "removeListener" in value;

/** Whether this is a connection, or the settings of a request as axios and gaxios return them. */
export const isClient = (value: object): boolean =>
  "validateStatus" in value || ("connect" in value && isEmitter(value));

/** Recognises RxJS by its operators, and other libraries by the key that they interoperate with. */
export function isObservable(value: unknown): boolean {
  if (typeof value !== "object" || value === null || LOST in value) return false;
  const has = (key: PropertyKey): boolean => typeof Reflect.get(value, key) === "function";
  const interop: PropertyKey = Reflect.get(Symbol, "observable") ?? "@@observable";
  return "subscribe" in value && has("subscribe") && (has("pipe") || has(interop));
}

/** What to store instead of a value with this type. */
export function helpFor(type: string): string {
  if (type === "Observable") return "await lastValueFrom(observable), as Mesh does not subscribe";
  if (type === "Map") return "use Object.fromEntries(map), or an array";
  if (type === "Set") return "use an array";
  if (type === "circular reference") return "keep only the fields that you need";
  if (type === "getter" || type === "hidden field") return "copy its value into a field";
  if (type === "credential") return "read it from your settings";
  if (type.startsWith("Temporal.")) return "define Temporal globally, with the value's time zone";
  if (type === "Error") return "use its code or message, without its class";
  if (type === "ArrayBuffer") return "use a Buffer";
  if (type === "invalid Date") return "use a valid one, or null";
  return /NaN|Infinity/.test(type) ? "use a finite number, or null" : "use plain data";
}

/**
 * Changes the stored fields of what was lost, so that reading any other member, such as the `ok` of
 * a `Response`, throws a `PermanentError`. The guard is a prototype, which no copy looks at.
 */
export function asLost(stored: unknown, type: string, fail: () => never): unknown {
  if (typeof stored !== "object" || stored === null || tagOf(stored) !== "Object") return stored;
  if (type === "function") return fail;
  if (type === "Error") {
    onInstanceTest(stored, fail);
    return Object.setPrototypeOf(stored, Error.prototype);
  }
  const print = (): string => `[${type}]`;
  const base = { [LOST]: type, [PRINT]: print };
  // Awaiting, printing or serializing a value reads some members without using it.
  const isUse = (key: string | symbol): boolean =>
    typeof key === "symbol"
      ? USES.includes(key)
      : !(key in base) && !["then", "toJSON"].includes(key);
  const get = (_: object, key: string | symbol, own: object): unknown =>
    isUse(key) ? fail() : Reflect.get(base, key, own);
  const getPrototypeOf = (): object => Reflect.get(globalThis, type)?.prototype ?? Object.prototype;
  return Object.setPrototypeOf(stored, new Proxy(base, { get, getPrototypeOf }));
}

const USES: readonly symbol[] = [Symbol.iterator, Symbol.asyncIterator, Symbol.toPrimitive];

/** A stand-in for a function that an instance had. Like a method, it is left out of a copy. */
export const asMethod = (fail: () => never): object => Object.assign(fail, { [LOST]: "method" });

/** A stand-in for a whole result that was not stored. It can be awaited, printed and returned. */
export function asUnstored(reason: string, isArray: boolean, step: LostIn): unknown {
  const fail = (): never => {
    throw lossError(`was not stored: ${reason}`, step);
  };
  const isSafe = (key: string | symbol): boolean =>
    typeof key === "symbol" ? !USES.includes(key) : key === "then";
  // Printing reads the target, without the traps.
  const target = Object.assign(isArray ? [] : {}, { [LOST]: "value", [PRINT]: () => "[lost]" });
  return new Proxy(target, {
    get: (own, key) => (isSafe(key) ? Reflect.get(own, key) : fail()),
    has: (own, key) => (isSafe(key) ? key in own : fail()),
    getOwnPropertyDescriptor: (own, key) =>
      isSafe(key) ? Reflect.getOwnPropertyDescriptor(own, key) : fail(),
    ownKeys: fail,
  });
}

/** A function that throws the error for using what was lost. */
export const failureOf =
  ({ path, type }: Loss, step: LostIn | undefined) =>
  (): never => {
    const where = path.length === 0 ? "" : ` at ${shortened(path.join("."))}`;
    const lost = `JSON cannot hold the ${type}${where}: ${helpFor(type)}`;
    throw lossError(`was not stored whole: ${lost}`, step);
  };

function lossError(what: string, step: LostIn | undefined): Error {
  if (step === undefined) return new PermanentError(`the value ${what}`);
  const { name, ...lostIn } = step;
  const next = "if this fails the Job, retrying it runs that step again";
  const error = new PermanentError(`the result of the step ${quote(name)} ${what}; ${next}`);
  return Object.assign(error, { lostIn });
}

/** The error from using a part, if it is a stand-in. */
export function errorOfUse(part: object): unknown {
  try {
    return void (typeOfLost(part) && Reflect.get(part, Symbol.toPrimitive));
  } catch (error) {
    return error;
  }
}

/** The sequence numbers of this Job's steps whose lost parts have caused `error`. */
export function lossesBehind(error: unknown, jobId: string): readonly number[] {
  return [...causesOf(error)].flatMap((cause) => {
    const step = fieldOf(cause, "lostIn") as Omit<LostIn, "name"> | undefined;
    return step?.jobId === jobId ? step.order : [];
  });
}
