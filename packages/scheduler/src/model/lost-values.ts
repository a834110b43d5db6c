// JSON silently turns many objects into `{}`. A step may return one that its handler never uses, as
// in `step("ping", () => fetch(url))`, so there only its use is an error.

import { PermanentError } from "../errors/errors.ts";
import { onInstanceTest } from "../errors/instance-tests.ts";

/** A part of a step's result that was not stored. */
export interface Loss {
  readonly path: readonly (string | number)[];
  readonly type: string;
}

/** The type of each part that `asLost` has made, so that it is not stored again as data. */
const LOST = /* @__PURE__ */ Symbol.for("mesh.lost");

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

/** Recognises RxJS by its operators, and other libraries by the key that they interoperate with. */
export function isObservable(value: unknown): boolean {
  if (typeof value !== "object" || value === null || !("subscribe" in value)) return false;
  const has = (key: PropertyKey): boolean => typeof Reflect.get(value, key) === "function";
  const interop: PropertyKey = Reflect.get(Symbol, "observable") ?? "@@observable";
  return has("subscribe") && (has("pipe") || has(interop));
}

/** What to store instead of a value with this type. */
export function helpFor(type: string): string {
  if (type === "Observable") return "await lastValueFrom(observable), as Mesh does not subscribe";
  if (type === "Map") return "use Object.fromEntries(map), or an array";
  if (type === "Set") return "use an array";
  if (type === "bigint") return "use a string";
  if (type === "getter") return "copy its value into a field";
  if (type === "Error") return "use its code or message, without its class";
  if (type === "ArrayBuffer") return "use a Buffer";
  if (type === "invalid Date") return "use a valid one, or null";
  return /NaN|Infinity/.test(type) ? "use a finite number, or null" : "use plain data";
}

/**
 * Changes the stored fields of what was lost, so that reading any other member, such as the `ok` of
 * a `Response`, throws a `PermanentError`. The guard is a prototype, which no copy looks at.
 */
export function asLost(stored: unknown, loss: Loss, subject: string): unknown {
  if (typeof stored !== "object" || stored === null || tagOf(stored) !== "Object") return stored;
  const fail = failureOf(loss, subject);
  if (loss.type === "function") return fail;
  if (loss.type === "Error") {
    onInstanceTest(stored, fail);
    return Object.setPrototypeOf(stored, Error.prototype);
  }
  const print = (): string => `[${loss.type}]`;
  const base = { [LOST]: loss.type, [Symbol.for("nodejs.util.inspect.custom")]: print };
  // Awaiting, printing or serializing a value reads some members without using it.
  const isUse = (key: string | symbol): boolean =>
    typeof key === "symbol"
      ? USES.includes(key)
      : !(key in base) && !["then", "toJSON"].includes(key);
  const get = (_: object, key: string | symbol, own: object): unknown =>
    isUse(key) ? fail() : Reflect.get(base, key, own);
  const getPrototypeOf = (): object =>
    Reflect.get(globalThis, loss.type)?.prototype ?? Object.prototype;
  return Object.setPrototypeOf(stored, new Proxy(base, { get, getPrototypeOf }));
}

const USES: readonly symbol[] = [Symbol.iterator, Symbol.asyncIterator, Symbol.toPrimitive];

/** A function that throws the error for using what was lost. */
export const failureOf =
  ({ path, type }: Loss, subject: string) =>
  (): never => {
    const where = path.length === 0 ? "" : ` at ${path.join(".")}`;
    const lost = `JSON cannot hold the ${type}${where}: ${helpFor(type)}`;
    throw new PermanentError(`${subject} was not stored whole: ${lost}`);
  };

/** The names of the getters that an instance has from its classes. */
export function gettersOf(instance: object): readonly string[] {
  const prototype: object | null = Object.getPrototypeOf(instance);
  if (prototype === null || Object.getPrototypeOf(prototype) === null) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return [...own.flatMap(([name, { get }]) => (get ? name : [])), ...gettersOf(prototype)];
}
