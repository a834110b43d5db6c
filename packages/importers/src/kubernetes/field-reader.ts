import { type Path, pointerTo } from "@mesh/input";
import type { Draft, Obstacle } from "../model/draft.ts";

/** Leaves an object out for what stands at a path in it. */
export function leaveOutAt(draft: Draft, path: Path, obstacle: Obstacle): void {
  draft.leaveOut({ pointer: draft.place + pointerTo(path), ...obstacle });
}

/**
 * A map of an object that comes from outside. What is taken from it is converted by the caller.
 * `checkRest` then leaves the object out for anything else, so that nothing is dropped in silence.
 */
export interface FieldReader {
  readonly path: Path;
  isEmpty(): boolean;
  /** The keys that have not been taken. */
  keys(): readonly string[];
  text(key: string): string | undefined;
  number(key: string): number | undefined;
  numbers(key: string): readonly number[] | undefined;
  flag(key: string): boolean | undefined;
  /** The map at a key, empty if there is none. */
  map(key: string): FieldReader;
  /** The maps in the list at a key, empty if there is none. */
  maps(key: string): readonly FieldReader[];
  strings(key: string): readonly string[] | undefined;
  /** All strings of the map, whatever their keys. */
  entries(): readonly (readonly [string, string])[];
  /** Ignores what makes no difference here. */
  skip(...keys: readonly string[]): void;
  skipAll(): void;
  /** Ignores a key if it has this value, which makes no difference here. */
  skipIf(key: string, value: string | number | boolean): void;
  checkRest(draft: Draft): void;
}

export function readFields(value: unknown, path: Path): FieldReader {
  const left = new Map(Object.entries(isMap(value) ? value : {}));
  const children: FieldReader[] = [];
  const mistyped = new Set<string>();
  const take = <T>(key: string, isRight: (found: unknown) => found is T): T | undefined => {
    const found = left.get(key);
    if (!isRight(found)) {
      mistyped.add(key);
      return undefined;
    }
    left.delete(key);
    return found;
  };
  const child = (found: unknown, at: Path): FieldReader => {
    const reader = readFields(found, at);
    children.push(reader);
    return reader;
  };
  return {
    path,
    isEmpty: () => [...left.values()].every(isNothing),
    keys: () => [...left.keys()],
    text: (key) => take(key, isText)?.toString(),
    number: (key) => take(key, isNumber),
    numbers: (key) => take(key, isListOf(isNumber)),
    flag: (key) => flagOf(take(key, (found): found is unknown => flagOf(found) !== undefined)),
    map: (key) => child(take(key, isMap), [...path, key]),
    maps: (key) =>
      (take(key, isListOf(isMap)) ?? []).map((one, index) => child(one, [...path, key, index])),
    strings: (key) => take(key, isListOf(isText))?.map(String),
    entries: () =>
      [...left.keys()].flatMap((key) => {
        const value = take(key, isText);
        return value === undefined ? [] : [[key, String(value)] as const];
      }),
    skip: (...keys) => {
      for (const key of keys) left.delete(key);
    },
    skipAll: () => left.clear(),
    skipIf: (key, value) => {
      if ((flagOf(left.get(key)) ?? left.get(key)) === value) left.delete(key);
    },
    checkRest: (draft) => {
      for (const [key, found] of left) {
        if (isNothing(found)) continue;
        const obstacle = mistyped.has(key)
          ? {
              code: "kubernetes.manifest",
              message: `${key} has a value of the wrong type`,
              help: "check its quotes and indentation; kubectl explain shows the type",
            }
          : { message: `${key} has no equivalent in Mesh`, accept: key };
        leaveOutAt(draft, [...path, key], obstacle);
      }
      for (const one of children) one.checkRest(draft);
    },
  };
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** A string, or an unquoted value such as a port number that has an obvious string form. */
function isText(value: unknown): value is string | number | boolean {
  return typeof value === "string" || typeof value === "boolean" || Number.isSafeInteger(value);
}

/** kubectl reads YAML 1.1, in which `yes` and `off` are booleans. */
function flagOf(value: unknown): boolean | undefined {
  if (!isText(value)) return undefined;
  if (/^(true|y|yes|on)$/i.test(String(value))) return true;
  return /^(false|n|no|off)$/i.test(String(value)) ? false : undefined;
}

function isNumber(value: unknown): value is number {
  return typeof value === "number";
}

function isListOf<T>(isRight: (value: unknown) => value is T) {
  return (value: unknown): value is readonly T[] => Array.isArray(value) && value.every(isRight);
}

/** Absent, or as good as absent: `null`, and an empty map or list. */
function isNothing(value: unknown): boolean {
  if (value === undefined || value === null) return true;
  return value === "" || (typeof value === "object" && Object.keys(value).length === 0);
}
