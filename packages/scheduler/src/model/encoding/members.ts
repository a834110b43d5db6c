// A copy has an object's enumerable fields, or the result of its `toJSON`. A program can read more
// from the original, and must not get `undefined` for that from the copy.

import { isPlainMap } from "@mesh/input";
import { isCredential } from "../../errors/credentials.ts";

/** A member that the copy lacks. Reading it throws, unless its value is `kept`. */
export interface Member {
  readonly name: string;
  readonly type: "getter" | "hidden field";
  readonly kept?: unknown;
}

/** The own fields in `names`, which are not enumerable. */
export const hiddenFieldsOf = (object: object, names: readonly string[]): readonly Member[] =>
  names.flatMap((name): Member | readonly Member[] => {
    // Whatever prints an error reads its stack.
    if (name === "stack") return [];
    const isGetter = Object.getOwnPropertyDescriptor(object, name)?.get !== undefined;
    return isGetter ? { name, type: "getter" } : readMember(object, name, keptIfCount);
  });

/** The own fields in `names` and the getters of an array, such as the `count` of postgres.js. */
export const membersOfList = (list: object, names: readonly string[]): readonly Member[] =>
  [...names, ...getterNamesOf(list)].flatMap((name) => readMember(list, name, keptIfCount));

/** Libraries also hide passwords, so no hidden string or object is kept. */
const keptIfCount = (value: unknown): unknown =>
  value === null || typeof value === "boolean" || Number.isFinite(value) ? value : undefined;

/** The getters of an instance's classes. They are not run, because they may load anything. */
export const gettersOf = (instance: object): readonly Member[] =>
  getterNamesOf(instance)
    .filter((name) => !Object.hasOwn(instance, name))
    .map((name) => ({ name, type: "getter" }));

/** Libraries recognize their own instances by such members, so a copy must not have them. */
const INTERNAL_NAME = /^(\$|_(?!id$))/;

/**
 * The members that an object's `toJSON` has left out of `json`. Their values may be private, so
 * only an `id` and empty objects are kept. Getters are run here: a model has one for each column,
 * and one that is not set must read as `undefined`.
 */
export function omittedFrom(json: object, object: object): readonly Member[] {
  const names = new Set([...Object.keys(object), ...getterNamesOf(object)]);
  // A password is omitted on purpose, and a schema or a rest pattern may still ask for it.
  const isMissed = (name: string): boolean =>
    !Object.hasOwn(json, name) && !INTERNAL_NAME.test(name) && !isCredential(name, "any");
  const omitted = [...names].filter(isMissed);
  return omitted.flatMap((name) => readMember(object, name, name === "id" ? keptId : keptIfEmpty));
}

const keptId = (value: unknown): unknown =>
  typeof value === "string" ? value : keptIfCount(value);

function keptIfEmpty(value: unknown): unknown {
  const json: unknown = Object(value).toJSON?.() ?? value;
  return json === null || (isPlainMap(json) && Object.keys(json).length === 0) ? json : undefined;
}

/** Empty for a method, and for a member that is `undefined` in the original too. */
function readMember(
  object: object,
  name: string,
  keptOf: (value: unknown) => unknown,
): readonly Member[] {
  try {
    const value: unknown = Reflect.get(object, name);
    if (value === undefined || typeof value === "function") return [];
    // A getter that loads a relation must not end the process when its query fails.
    if (value instanceof Promise) value.catch(() => {});
    return [{ name, type: "hidden field", kept: keptOf(value) }];
  } catch {
    return [{ name, type: "getter" }];
  }
}

function getterNamesOf(instance: object): readonly string[] {
  const prototype: object | null = Object.getPrototypeOf(instance);
  // `Array.prototype` is an array itself, in every realm.
  if (prototype === null || Array.isArray(prototype)) return [];
  if (Object.getPrototypeOf(prototype) === null) return [];
  const own = Object.entries(Object.getOwnPropertyDescriptors(prototype));
  return [...own.flatMap(([name, { get }]) => (get ? name : [])), ...getterNamesOf(prototype)];
}
