// Masks credentials and the fields of the `redact` option in data, and their values in free text.

import { knownValueFinder, maskRanges } from "@mesh/input";
import { isCredential, REDACTED as MASK, withoutCredentials } from "../errors/credentials.ts";
import type { Scrub } from "../model/values.ts";

/** Returns a copy of a JSON value without hidden fields and their values. */
export type Mask = (value: unknown) => unknown;

/** Anything deeper is masked, so that no value overflows the stack. */
const MAX_DEPTH = 64;

/**
 * Returns a function that makes a `Mask` which knows the values hidden in its `sources`, and other
 * `secrets`. A field is a name or the dotted end of a path, and is shown if it starts with `!`.
 * Letter case and array indexes do not count.
 */
export function maskFactory(
  fields: readonly string[],
): (sources: readonly unknown[], secrets?: readonly string[]) => Mask {
  const { hiddenPaths, isHidden, isShown } = rulesOf(fields);
  const secretsIn = secretFinder(fields);
  const withoutAssignments = assignmentScrubber(hiddenPaths);

  const copy = (scrub: Scrub, value: unknown, path: string, depth: number): unknown => {
    if (depth > MAX_DEPTH) return MASK;
    if (typeof value === "number") return scrub(String(value)) === MASK ? MASK : value;
    if (typeof value === "string") {
      const parsed = embeddedJson(value);
      const json = parsed && JSON.stringify(copy(scrub, parsed, path, depth + 1));
      if (json?.includes(MASK)) return json;
      return isShown(path) || parsed ? scrub(value) : withoutCredentials(scrub(value), MASK);
    }
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => copy(scrub, item, path, depth + 1));
    return Object.fromEntries(
      Object.entries(value).map(([name, item]) => [
        withoutCredentials(scrub(name), MASK),
        isHidden(value, name, path) ? MASK : copy(scrub, item, pathTo(path, name), depth + 1),
      ]),
    );
  };

  return (sources, secrets = []) => {
    const withoutValues = valueScrubber(new Set([...secretsIn(sources), ...secrets]));
    return (value) => copy((text) => withoutAssignments(withoutValues(text)), value, "", 0);
  };
}

/** Returns a function that lists the strings and numbers in the hidden fields of a JSON value. */
export function secretFinder(fields: readonly string[]): (value: unknown) => readonly string[] {
  const { isHidden } = rulesOf(fields);
  /** `path` is undefined inside a hidden field. */
  const collect = (
    found: Set<string>,
    value: unknown,
    path: string | undefined,
    depth: number,
  ): void => {
    const inner = embeddedJson(value) ?? value;
    if (path === undefined && (typeof value === "string" || typeof value === "number")) {
      found.add(String(value));
      // An error can quote the token of a header without its scheme.
      found.add(String(value).replace(/^(Bearer|Basic) /i, ""));
    }
    if (typeof inner !== "object" || inner === null || depth > MAX_DEPTH) return;
    if (Array.isArray(inner)) {
      for (const item of inner) collect(found, item, path, depth + 1);
      return;
    }
    for (const [name, item] of Object.entries(inner)) {
      const isInside = path === undefined || isHidden(inner, name, path);
      collect(found, item, isInside ? undefined : pathTo(path, name), depth + 1);
    }
  };
  return (value) => {
    const found = new Set<string>();
    collect(found, value, "", 0);
    return [...found];
  };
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

function rulesOf(fields: readonly string[]) {
  const hiddenPaths = pathsOf(fields.filter((field) => !field.startsWith("!")));
  const isListed = matcherOf(hiddenPaths);
  const isShown = shownMatcher(fields);
  /** `path` is that of the parent. */
  const isHidden = (parent: object, name: string, path: string): boolean => {
    const own = pathTo(path, name);
    if (isListed(own)) return true;
    return !isShown(own) && isCredential(labelOf(parent, name), Reflect.get(parent, name));
  };
  return { hiddenPaths, isHidden, isShown };
}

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

/** The object or array that a string holds, such as the body of a webhook. */
function embeddedJson(value: unknown): object | undefined {
  if (typeof value !== "string" || !/^[\s[]*\{\s*"/.test(value)) return undefined;
  try {
    return JSON.parse(value);
  } catch {
    return undefined;
  }
}

/** Masks the values, in any of their spellings, and when truncated. */
function valueScrubber(values: ReadonlySet<string>): Scrub {
  const find = knownValueFinder(values, { minLength: 3, minPartLength: 6 });
  return (text) => maskRanges(text, find(text), MASK);
}

/** Masks the value of `name=value`, `name: value` and `"name":"value"`. */
function assignmentScrubber(names: readonly string[]): Scrub {
  if (names.length === 0) return (text) => text;
  const escaped = names.map((name) => name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const label = new RegExp(String.raw`(?<!\w)(?:${escaped.join("|")})\\?["']? ?[:=][ \t]*`, "gi");
  return (text) => {
    let shown = "";
    let end = 0;
    for (let match = label.exec(text); match !== null; match = label.exec(text)) {
      const start = label.lastIndex;
      const length = valueLength(text.slice(start));
      if (length === 0) continue;
      shown += text.slice(end, start) + MASK;
      end = start + length;
      label.lastIndex = end;
    }
    return shown + text.slice(end);
  };
}

const SCALAR =
  /^(?:"(?:[^"\\]|\\.)*"?|\\".*?(?:\\"|$)|'[^']*'?|(?:Bearer |Basic )?[^\s&]*[^\s,;&])/;

/** The length of the word, quoted string, object or array with which the text starts. */
function valueLength(text: string): number {
  if (!/^[[{]/.test(text)) return SCALAR.exec(text)?.[0].length ?? 0;
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"?|[[\]{}]/g)) {
    if ("[{".includes(token)) depth += 1;
    if ("]}".includes(token)) depth -= 1;
    if (depth === 0) return index + 1;
  }
  return text.length;
}
