// Masks the fields of the `redact` option in data, and their values in free text such as errors.

import { inspect } from "node:util";
import { groupBy } from "../model/collections.ts";
import type { Scrub } from "../model/values.ts";

/** Returns a copy of a JSON value without hidden fields and their values. */
export type Mask = (value: unknown) => unknown;

/** Anything deeper is masked, so that no value overflows the stack. */
const MAX_DEPTH = 64;

/**
 * Returns a function that makes a `Mask` which knows the values hidden in its `sources`. A field is
 * a name or the dotted end of a path. Letter case and array indexes do not count.
 */
export function maskFactory(fields: readonly string[]): (sources: readonly unknown[]) => Mask {
  // `input.password` may be meant from the Job's root, and must not silently hide nothing.
  const paths = [
    ...new Set(
      fields.flatMap((field) => [field, field.replace(/^(?:input|result|progress)\./i, "")]),
    ),
  ];
  const endings = paths.map((path) => `.${path.toLowerCase()}`);
  const isHidden = (path: string): boolean => endings.some((ending) => path.endsWith(ending));
  const withoutAssignments = assignmentScrubber(paths);

  /** `path` is undefined inside a hidden field. */
  const collect = (
    found: Set<string>,
    value: unknown,
    path: string | undefined,
    depth: number,
  ): void => {
    const inner = embeddedJson(value) ?? value;
    if (path === undefined && (typeof value === "string" || typeof value === "number"))
      found.add(String(value));
    if (typeof inner !== "object" || inner === null || depth > MAX_DEPTH) return;
    if (Array.isArray(inner)) {
      for (const item of inner) collect(found, item, path, depth + 1);
      return;
    }
    for (const name of Object.keys(inner)) {
      const next = path === undefined ? path : pathTo(path, name);
      const item: unknown = Reflect.get(inner, name);
      collect(found, item, next && isHidden(next) ? undefined : next, depth + 1);
    }
  };

  const copy = (scrub: Scrub, value: unknown, path: string, depth: number): unknown => {
    if (isHidden(path) || depth > MAX_DEPTH) return MASK;
    if (typeof value === "number") return scrub(String(value)) === MASK ? MASK : value;
    if (typeof value === "string") {
      const parsed = embeddedJson(value);
      const json = parsed && JSON.stringify(copy(scrub, parsed, path, depth + 1));
      return json?.includes(MASK) ? json : scrub(value);
    }
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((item) => copy(scrub, item, path, depth + 1));
    return Object.fromEntries(
      Object.entries(value).map(([name, item]) => [
        scrub(name),
        copy(scrub, item, pathTo(path, name), depth + 1),
      ]),
    );
  };

  return (sources) => {
    const found = new Set<string>();
    collect(found, sources, "", 0);
    const withoutValues = valueScrubber(found);
    return (value) => copy((text) => withoutAssignments(withoutValues(text)), value, "", 0);
  };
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

const MASK = "[redacted]";

/** Shorter values occur in any text by chance. */
const MIN_LENGTH = 3;
/** Shorter values are masked only as whole words, and never when cut off. */
const MIN_PART_LENGTH = 6;
const ALPHANUMERIC = /[a-z\d]/i;

/** Searching a string for each of this many secrets is cheaper than indexing their spellings. */
const FEW_SECRETS = 32;
/** The first characters that every spelling leaves as they are, even a truncated one. */
const PLAIN_START = new RegExp(String.raw`^[\w.-]{0,${MIN_PART_LENGTH}}`);

/** Masks the values, in any of their spellings, and when truncated. */
function valueScrubber(values: ReadonlySet<string>): Scrub {
  const secrets: string[] = [];
  for (const value of values) {
    if (value.length >= MIN_LENGTH) secrets.push(value);
    if (!value.includes("\n")) continue;
    // `inspect` prints a long string line by line.
    for (const line of value.split(/\r?\n/)) if (line.length >= MIN_PART_LENGTH) secrets.push(line);
  }
  let scrub: Scrub | undefined;
  return (text) => {
    // A list makes a mask for each of its Jobs, and most errors quote no secret.
    const mayOccur = (secret: string) => text.includes(PLAIN_START.exec(secret)?.[0] ?? "");
    if (secrets.length <= FEW_SECRETS && !secrets.some(mayOccur)) return text;
    scrub ??= indexedScrubber(new Set(secrets.flatMap(spellingsOf)));
    return scrub(text);
  };
}

/** Masks any number of secrets in one pass. */
function indexedScrubber(secrets: ReadonlySet<string>): Scrub {
  const byStart = groupBy([...secrets], (secret) => secret.slice(0, MIN_LENGTH));
  const lengthsByStart = new Map(
    [...byStart].map(([start, own]) => [
      start,
      [...new Set(own.map(({ length }) => length))].sort((a, b) => b - a),
    ]),
  );
  const isWholeAt = (text: string, at: number, length: number): boolean =>
    at + length <= text.length &&
    secrets.has(text.slice(at, at + length)) &&
    (length >= MIN_PART_LENGTH ||
      !ALPHANUMERIC.test(text.charAt(at - 1) + text.charAt(at + length)));
  const lengthAt = (text: string, at: number): number => {
    const start = text.slice(at, at + MIN_LENGTH);
    const lengths = lengthsByStart.get(start);
    if (lengths === undefined) return 0;
    const whole = lengths.find((length) => isWholeAt(text, at, length));
    if (whole !== undefined) return whole;
    const cut = text.slice(at, at + (lengths[0] as number) + 3).search(/…|\.\.\./);
    if (cut < MIN_PART_LENGTH) return 0;
    const part = text.slice(at, at + cut);
    return byStart.get(start)?.some((secret) => secret.startsWith(part)) ? cut : 0;
  };
  return (text) => {
    let shown = "";
    let end = 0;
    for (let at = 0; at < text.length; at += 1) {
      const length = lengthAt(text, at);
      if (length === 0) continue;
      shown += text.slice(end, at) + MASK;
      end = at + length;
      at = end - 1;
    }
    return shown + text.slice(end);
  };
}

/** The value as it is, and as JSON, `util.inspect` and the parts of a URL spell it. */
function spellingsOf(value: string): readonly string[] {
  if (/^[\w.-]*$/.test(value)) return [value];
  const wellFormed = value.replace(/\p{Cs}/gu, "\ufffd");
  const url = Object.assign(new URL("http://host"), { password: value, search: `?${value}` });
  return [
    value,
    JSON.stringify(value).slice(1, -1),
    inspect(value, ON_ONE_LINE).slice(1, -1),
    encodeURIComponent(wellFormed),
    encodeURI(wellFormed),
    new URLSearchParams({ "": value }).toString().slice(1),
    url.password,
    url.search.slice(1),
  ].filter(({ length }) => length >= MIN_LENGTH);
}

const ON_ONE_LINE = { breakLength: Infinity, maxStringLength: Infinity };

/** Masks the value of `name=value`, `name: value` and `"name":"value"`. */
function assignmentScrubber(names: readonly string[]): Scrub {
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
