// JSON silently turns many objects into `{}`. A handler may return one and never use it, as in
// `step("ping", () => fetch(url))`, so the loss is reported, and only its use is an error.

import { PermanentError } from "./errors.ts";

/** A part of a value that JSON does not keep. */
export interface Loss {
  readonly path: readonly string[];
  readonly type: string;
  /** True if the copy may still be what the handler wants, as with the own fields of an error. */
  readonly isUsable?: true;
}

const KEPT = ["Array", "String", "Number", "Boolean", "Arguments", "Module"];

/** What JSON loses of this object, after its `toJSON`, and leaving its fields aside. */
export function lossOf(value: object): Omit<Loss, "path"> | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === null || prototype === Object.prototype) return undefined;
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (KEPT.includes(type)) return undefined;
  if (ArrayBuffer.isView(value) || type === "Response" || type === "Request") return { type };
  if (isObservable(value)) return { type: "Observable", isUsable: true };
  const keys = Object.keys(value);
  if (type === "Error" || value instanceof Error)
    return keys.includes("message") ? undefined : { type: "Error", isUsable: true };
  if (typeof Reflect.get(value, "pipe") === "function") return { type: "stream", isUsable: true };
  if (keys.length > 0) return undefined;
  if (type !== "Object") return { type };
  // The getters and methods of a class without own fields read private ones.
  const hasMembers = Object.getOwnPropertyNames(prototype).some((name) => !(name in {}));
  return hasMembers ? { type: "instance with only private fields", isUsable: true } : undefined;
}

/** Recognises RxJS by its operators, and other libraries by the key that they interoperate with. */
export function isObservable(value: unknown): boolean {
  if (typeof value !== "object" || value === null || !("subscribe" in value)) return false;
  const has = (key: PropertyKey): boolean => typeof Reflect.get(value, key) === "function";
  const interop: PropertyKey = Reflect.get(Symbol, "observable") ?? "@@observable";
  return has("subscribe") && (has("pipe") || has(interop));
}

export function describeLoss({ path, type }: Loss): string {
  const where = path.length === 0 ? "" : ` at ${path.join(".")}`;
  if (type === "Observable") {
    return `Mesh does not subscribe to the Observable${where}: await lastValueFrom(observable)`;
  }
  if (isTypedArray({ type }))
    return `the ${type}${where} becomes an object of numbers: use an array, or bytes as Base64`;
  return `JSON cannot hold the ${type}${where}: use plain data, with bytes as Base64`;
}

/**
 * Changes the stored value, so that reading a member of what was lost, such as the `ok` of a
 * `Response`, throws a `PermanentError`. The guard is a prototype, which no copy looks at.
 */
export function withLossesGuarded(value: unknown, losses: readonly Loss[], what: string): unknown {
  for (const loss of losses.filter(({ isUsable }) => !isUsable)) {
    const copy = loss.path.reduce((outer, key) => Reflect.get(outer, key), value as object);
    if (isTypedArray(loss)) {
      // Its JSON has all the items. Without a length, `Buffer.from` and the like would take none.
      Object.defineProperty(copy, "length", { value: Object.keys(copy).length, writable: true });
      continue;
    }
    const members = membersOf(loss.type);
    const get = (base: object, key: PropertyKey, own: object): unknown => {
      if (key in base || !members.includes(key)) return Reflect.get(base, key, own);
      throw new PermanentError(`${what} was not stored whole: ${describeLoss(loss)}`);
    };
    Object.setPrototypeOf(copy, new Proxy(Object.prototype, { get }));
  }
  return value;
}

const isTypedArray = ({ type }: Pick<Loss, "type">): boolean => type.endsWith("Array");

const ITERATORS: readonly PropertyKey[] = [Symbol.iterator, Symbol.asyncIterator];

/** What a program would read of a value with this type, and its JSON lacks. */
function membersOf(type: string): readonly PropertyKey[] {
  let prototype: object | null | undefined = Reflect.get(globalThis, type)?.prototype;
  if (!prototype) return ["next", ...ITERATORS];
  const members: PropertyKey[] = type.endsWith("ArrayBuffer") ? [Symbol.iterator] : [];
  for (; prototype; prototype = Object.getPrototypeOf(prototype))
    members.push(...Reflect.ownKeys(prototype));
  // Awaiting, printing or serializing a value reads some members without using it.
  return members.filter((key) =>
    typeof key === "symbol" ? ITERATORS.includes(key) : key !== "then" && key !== "toJSON",
  );
}
