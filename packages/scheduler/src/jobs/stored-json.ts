// Reads the JSON in a Job's data: that which a string holds, and that which is too long to parse
// without an interruption.

import { setOwn } from "@mesh/input";
import type { Paced } from "../runtime/pacing.ts";

/** The object or array that a string holds, such as the body of a webhook. */
export function embeddedJson(value: unknown): object | undefined {
  if (typeof value !== "string") return undefined;
  // Most strings are ruled out by their first character, which is faster than a pattern.
  const first = value.charAt(0);
  if ((first > " " && first !== "{" && first !== "[") || !/^[\s[]*\{\s*"/.test(value))
    return undefined;
  try {
    return JSON.parse(value);
  } catch {
    return undefined;
  }
}

/** About how many characters are parsed at a time. */
const PIECE = 512 * 1024;
/** A container below this depth is parsed whole, because each level scans its start again. */
const MAX_DEPTH = 16;

/** Like `JSON.parse` for valid JSON. */
export function* parseInPieces(json: string): Paced<unknown> {
  if (json.length <= PIECE || !/^[[{]/.test(json)) return JSON.parse(json);
  return (yield* parseContainer(json, 0, 0)).value;
}

/** `end` is the offset after the closing bracket. */
function* parseContainer(
  json: string,
  start: number,
  depth: number,
): Paced<{ readonly value: unknown; readonly end: number }> {
  const isArray = json[start] === "[";
  const value: unknown[] | Record<string, unknown> = isArray ? [] : {};
  let end = start;
  do {
    const from = end + 1;
    const scan = scanItems(json, from, depth < MAX_DEPTH ? PIECE : Infinity);
    let items: object;
    if (scan.end !== undefined) {
      end = scan.end;
      items = JSON.parse(isArray ? `[${json.slice(from, end)}]` : `{${json.slice(from, end)}}`);
    } else {
      const inner = yield* parseContainer(json, scan.innerStart, depth + 1);
      const name = json.slice(from, scan.innerStart).replace(/:\s*$/, "");
      items = isArray ? [inner.value] : { [JSON.parse(name)]: inner.value };
      end = scanItems(json, inner.end, 0).end as number;
    }
    if (Array.isArray(value)) for (const item of items as unknown[]) value.push(item);
    else for (const [name, item] of Object.entries(items)) setOwn(value, name, item);
    yield;
  } while (json[end] === ",");
  return { value, end: end + 1 };
}

/**
 * Finds the comma or bracket that ends the items within about `length` characters. If the first
 * item is a longer container, it has only the start of that.
 */
function scanItems(
  json: string,
  from: number,
  length: number,
): { readonly end: number | undefined; readonly innerStart: number } {
  let end: number | undefined;
  let innerStart = from;
  let depth = 0;
  for (let at = from; at < json.length; at += 1) {
    if (at - from > length && (end !== undefined || depth > 0)) return { end, innerStart };
    const character = json[at];
    if (character === '"') at = closingQuoteOf(json, at);
    else if (character === "," && depth === 0) end = at;
    else if (character === "[" || character === "{") {
      if (depth === 0) innerStart = at;
      depth += 1;
    } else if (character === "]" || character === "}") {
      if (depth === 0) return { end: at, innerStart };
      depth -= 1;
    }
  }
  throw new SyntaxError("the stored JSON ends before its closing bracket");
}

function closingQuoteOf(json: string, opening: number): number {
  for (let at = json.indexOf('"', opening + 1); at !== -1; at = json.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (json[at - 1 - backslashes] === "\\") backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return json.length;
}
