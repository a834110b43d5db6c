// Which fields of a JSON value are hidden: credentials, and those of the `redact` option. A field
// of that option is a name or the dotted end of a path, and is shown if it starts with `!`. Letter
// case and array indexes do not count.

import { isCredential } from "../errors/credentials.ts";
import { withoutScheme } from "../jobs/quoted-data.ts";
import { embeddedJson } from "../jobs/stored-json.ts";
import type { Paced } from "../runtime/pacing.ts";

/** Anything deeper is masked, so that no value overflows the stack. */
export const MAX_DEPTH = 64;

export interface FieldRules {
  readonly hiddenPaths: readonly string[];
  /** `path` is that of the parent. */
  isHidden(parent: object, name: string, path: string): boolean;
  isShown(path: string): boolean;
  /** The path of a field. It is empty if no rule needs one. */
  pathTo(path: string, name: string): string;
}

/** How many names the rules remember. Most data repeats a few of them. */
const CACHED_NAMES = 50_000;

export function rulesOf(fields: readonly string[]): FieldRules {
  const hiddenPaths = pathsOf(fields.filter((field) => !field.startsWith("!")));
  const isListed = matcherOf(hiddenPaths);
  const isShown = shownMatcher(fields);
  const endsLikeListed = matcherOf(hiddenPaths.map((path) => path.replace(/^.*\./s, "")));
  const cache = new Map<string, boolean>();
  const mayBeHidden = (name: string): boolean => {
    let found = cache.get(name);
    if (found !== undefined) return found;
    found = name === "value" || isCredential(name, "text") || endsLikeListed(pathTo("", name));
    if (cache.size === CACHED_NAMES) cache.clear();
    if (name.length < 100) cache.set(name, found);
    return found;
  };
  const isHidden = (parent: object, name: string, path: string): boolean => {
    if (!mayBeHidden(name)) return false;
    const own = pathTo(path, name);
    if (isListed(own)) return true;
    return !isShown(own) && isCredential(labelOf(parent, name), Reflect.get(parent, name));
  };
  return { hiddenPaths, isHidden, isShown, pathTo: fields.length === 0 ? () => "" : pathTo };
}

/** How many values are examined between two chances of an interruption. */
const VALUES_PER_SLICE = 2_000;

interface Container {
  readonly value: object;
  /** Undefined inside a hidden field. */
  readonly path: string | undefined;
  readonly depth: number;
}

/** Lists the strings and numbers in the hidden fields of a JSON value. */
export function* secretsIn(rules: FieldRules, whole: unknown): Paced<readonly string[]> {
  const found = new Set<string>();
  const unread: Container[] = [{ value: [whole], path: "", depth: -1 }];
  let count = 0;
  for (let next = unread.pop(); next !== undefined; next = unread.pop()) {
    const { value, path, depth } = next;
    const names = Array.isArray(value) ? undefined : Object.keys(value);
    const { length } = names ?? (value as unknown[]);
    for (let i = 0; i < length; i += 1) {
      const name = names?.[i];
      const item = (value as Record<string, unknown>)[name ?? i];
      const isInside =
        path === undefined || (name !== undefined && rules.isHidden(value, name, path));
      if (isInside && (typeof item === "string" || typeof item === "number"))
        found.add(String(item)).add(withoutScheme(String(item)));
      const inner = embeddedJson(item) ?? item;
      if (typeof inner === "object" && inner !== null && depth < MAX_DEPTH) {
        const own = isInside ? undefined : name === undefined ? path : rules.pathTo(path, name);
        unread.push({ value: inner, path: own, depth: depth + 1 });
      }
      count += 1;
      if (count % VALUES_PER_SLICE === 0) yield;
    }
  }
  return [...found];
}

/** The hidden `fields` that no entry of `redact` shows with `!`. */
export function withoutShown(
  fields: readonly string[],
  redact: readonly string[],
): readonly string[] {
  const isShown = shownMatcher(redact);
  return fields.filter((field) => !isShown(pathTo("", field)));
}

const shownMatcher = (fields: readonly string[]): ((path: string) => boolean) =>
  matcherOf(pathsOf(fields.flatMap((field) => /^!(.*)/s.exec(field)?.[1] ?? [])));

/** In a list of variables or headers, a `value` has its name beside it. */
function labelOf(
  parent: { readonly name?: unknown; readonly key?: unknown },
  field: string,
): string {
  const label = field === "value" ? (parent.name ?? parent.key) : field;
  return typeof label === "string" ? label : field;
}

/** `input.password` may be meant from the Job's root, and must not silently hide nothing. */
const pathsOf = (fields: readonly string[]): readonly string[] => [
  ...new Set(
    fields.flatMap((field) => [field, field.replace(/^(?:input|result|progress)\./i, "")]),
  ),
];

function matcherOf(paths: readonly string[]): (path: string) => boolean {
  const endings = paths.map((path) => `.${path.toLowerCase()}`);
  return (path) => endings.some((ending) => path.endsWith(ending));
}

const pathTo = (path: string, name: string): string => `${path}.${name.toLowerCase()}`;
