// Masks the hidden fields of data, and their values and other credentials in free text. The masked
// JSON comes in pieces, so a reader that needs only its beginning, or a first match, stops early.

import { knownValueFinder, maskRanges } from "@mesh/input";
import { REDACTED as MASK, withoutCredentials } from "../errors/credentials.ts";
import { SECRET_LENGTHS } from "../jobs/quoted-data.ts";
import { embeddedJson, parseInPieces } from "../jobs/stored-json.ts";
import type { Scrub } from "../model/values.ts";
import { type Paced, runAtOnce } from "../runtime/pacing.ts";
import { type FieldRules, MAX_DEPTH } from "./hidden-fields.ts";

export interface Mask {
  /**
   * The JSON of a masked copy of a JSON value. With `isNeeded`, the middle of a long string that
   * fails this test is left out.
   */
  pieces(value: unknown, isNeeded?: (text: string) => boolean): Iterable<string>;
  copy(value: unknown): Paced<unknown>;
  text: Scrub;
  /** Like `text`, for a text whose start or end may lie within a hidden value. */
  part: Scrub;
}

const MASK_JSON = JSON.stringify(MASK);

/** Returns a function that makes a `Mask` which also hides these values, wherever they occur. */
export function maskFactory(rules: FieldRules): (secrets: readonly string[]) => Mask {
  const withoutAssignments = assignmentScrubber(rules.hiddenPaths);
  return (secrets) => {
    const find = knownValueFinder(secrets, SECRET_LENGTHS);
    const scrub: Scrub = (text) => withoutAssignments(maskRanges(text, find(text), MASK));
    const scrubAll: Scrub = (text) => withoutCredentials(scrub(text), MASK);
    const pieces: Mask["pieces"] = (value, isNeeded = () => true) =>
      jsonPieces({ rules, scrub, scrubAll, isNeeded }, value, "", 0);
    function* copy(value: unknown): Paced<unknown> {
      if (value === undefined) return undefined;
      let json = "";
      for (const piece of pieces(value)) {
        json += piece;
        yield;
      }
      return yield* parseInPieces(json);
    }
    const text: Scrub = (whole) => runAtOnce(copy(whole)) as string;
    const part: Scrub = (cut) =>
      text(maskRanges(cut, find(cut, { isCutAtStart: true, isCutAtEnd: true }), MASK));
    return { pieces, copy, text, part };
  };
}

interface Masking {
  readonly rules: FieldRules;
  /** Masks known values, and what is assigned to a field of `redact`. */
  readonly scrub: Scrub;
  /** Also masks what looks like a credential. */
  readonly scrubAll: Scrub;
  readonly isNeeded: (text: string) => boolean;
}

function* jsonPieces(
  masking: Masking,
  value: unknown,
  path: string,
  depth: number,
): Generator<string, void> {
  const { rules, scrub, scrubAll } = masking;
  if (depth > MAX_DEPTH || (typeof value === "number" && scrub(String(value)) === MASK)) {
    yield MASK_JSON;
  } else if (typeof value === "string") {
    yield '"';
    for (const piece of stringPieces(masking, value, path, depth))
      yield JSON.stringify(piece).slice(1, -1);
    yield '"';
  } else if (typeof value !== "object" || value === null) {
    yield JSON.stringify(value) ?? "null";
  } else if (Array.isArray(value)) {
    yield "[";
    for (const [index, item] of value.entries()) {
      if (index > 0) yield ",";
      yield* jsonPieces(masking, item, path, depth + 1);
    }
    yield "]";
  } else {
    yield "{";
    let comma = "";
    for (const name of Object.keys(value)) {
      const item = Reflect.get(value, name);
      if (item === undefined) continue;
      yield `${comma}${JSON.stringify(scrubAll(name))}:`;
      if (rules.isHidden(value, name, path)) yield MASK_JSON;
      else yield* jsonPieces(masking, item, rules.pathTo(path, name), depth + 1);
      comma = ",";
    }
    yield "}";
  }
}

function* stringPieces(
  masking: Masking,
  text: string,
  path: string,
  depth: number,
): Generator<string, void> {
  const parsed = embeddedJson(text);
  if (parsed !== undefined) {
    const all = jsonPieces({ ...masking, isNeeded: () => true }, parsed, path, depth + 1);
    // Other JSON, such as indented, keeps its form unless something in it is hidden.
    if (isCompact(text, parsed) || (yield* hasMask(all)))
      return yield* jsonPieces(masking, parsed, path, depth + 1);
  }
  const scrub = parsed || masking.rules.isShown(path) ? masking.scrub : masking.scrubAll;
  if (text.length <= 2 * CONTEXT) return yield scrub(text);
  const isNeeded = masking.isNeeded(text);
  for (const piece of textPieces(text, scrub)) {
    yield piece;
    if (!isNeeded && piece !== "") return yield "…";
  }
}

function isCompact(text: string, parsed: object): boolean {
  try {
    return JSON.stringify(parsed) === text;
  } catch {
    // The JSON is nested too deeply for the stack.
    return false;
  }
}

/** Whether a piece has the mask. Yields empty strings, so that the caller can pause. */
function* hasMask(pieces: Iterable<string>): Generator<string, boolean> {
  for (const piece of pieces) {
    if (piece.includes(MASK)) return true;
    yield "";
  }
  return false;
}

/**
 * How much of the text after a cut shows whether a secret straddles it. The option with a password
 * can follow its program by 2 000 characters.
 */
const CONTEXT = 2_100;
/** The first piece is enough for a preview, and each further one has twice the length. */
const PIECE_LENGTH = { min: 256, max: 32_768 };
/** The cuts that are tried in a piece, as distances from its end. */
const CUTS = [0, 7, 19, 37, 61, 89];
/** A URL's password is recognized by the `@` after it, so the context ends with a whole word. */
const REST_OF_WORD = /[^\s"]{0,10000}/y;

/** The scrubbed text in pieces. It is cut only where that cannot change what is masked. */
function* textPieces(text: string, scrub: Scrub): Generator<string, void> {
  let start = 0;
  for (let length = PIECE_LENGTH.min; ; length *= 2) {
    REST_OF_WORD.lastIndex = start + length + CONTEXT;
    const end = REST_OF_WORD.test(text) ? REST_OF_WORD.lastIndex : text.length;
    if (end === text.length) return yield scrub(text.slice(start));
    // The ellipsis marks a value as cut off, so that its beginning is masked.
    const whole = scrub(`${text.slice(start, end)}…`);
    let piece = "";
    for (const distance of CUTS) {
      const cut = start + length - distance;
      if (/[\udc00-\udfff]/.test(text.charAt(cut))) continue;
      const plain = `${text.slice(cut, end)}…`;
      const rest = whole.endsWith(plain) ? plain : scrub(plain);
      if (rest.startsWith(MASK) || !whole.endsWith(rest)) continue;
      piece = whole.slice(0, -rest.length);
      start = cut;
      length = Math.min(length, PIECE_LENGTH.max / 2);
      break;
    }
    yield piece;
  }
}

/** Masks the value of `name=value`, `name: value` and `"name":"value"`. */
function assignmentScrubber(names: readonly string[]): Scrub {
  if (names.length === 0) return (text) => text;
  const escaped = names.map((name) => RegExp.escape(name));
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
