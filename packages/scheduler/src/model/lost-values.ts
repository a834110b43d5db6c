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
  return `JSON cannot hold the ${type}${where}: use plain data, with bytes as Base64`;
}

/** The stored value, in which reading what was lost throws a `PermanentError`. */
export function withLossesGuarded(value: unknown, losses: readonly Loss[], what: string): unknown {
  const root = { value };
  for (const loss of losses.filter(({ isUsable }) => !isUsable).reverse()) {
    const path = ["value", ...loss.path];
    const name = path.pop() as string;
    const holder: object = path.reduce((outer, key) => Reflect.get(outer, key), root);
    const get = (copy: object, key: string | symbol): unknown => {
      if (key in copy || !isUse(key)) return Reflect.get(copy, key);
      throw new PermanentError(`${what} was not stored whole: ${describeLoss(loss)}`);
    };
    Reflect.set(holder, name, new Proxy(Reflect.get(holder, name), { get }));
  }
  return root.value;
}

/** Awaiting, printing or serializing a value reads some of its fields without using it. */
const isUse = (key: string | symbol): boolean =>
  typeof key === "symbol"
    ? key === Symbol.iterator || key === Symbol.asyncIterator
    : key !== "then" && key !== "toJSON";
