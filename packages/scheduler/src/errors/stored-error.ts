// Reads the text of `messageOf`, which is all that is stored of an error. What that text omits or
// truncates is left out, and no text makes these functions throw.

import { unescapeLines } from "./thrown.ts";

/** Where an error's message ends. */
const DETAILS = /\n +(?:at |code: |\{ |errors: |\.\.\. \d)/;
const NAME_AND_MESSAGE = /^([\w$.]+): (.*)$/s;
/** The first line of a nested error. A cause has its owner's indent, and one of `errors` more. */
const NESTED = /\n( *)(?:Caused by|errors\[(.*?)\]): /;

type Fields = Record<string, unknown>;

/** An error with the name, message, fields and nested errors in the text, which is its stack. */
export function errorFrom(text: string): Error {
  const [own = "", ...parts] = text.split(NESTED);
  const root = ownError(own);
  const latestByIndent = new Map([[0, root]]);
  for (let i = 0; i < parts.length; i += 3) {
    const [indent = "", key, part = ""] = parts.slice(i, i + 3);
    const owner = latestByIndent.get(indent.length - (key === undefined ? 0 : 2));
    const error = ownError(part);
    latestByIndent.set(indent.length, error);
    const value = NAME_AND_MESSAGE.test(part) ? error : (dataFrom(error.message) ?? error.message);
    if (owner === undefined || key === "__proto__") continue;
    if (key === undefined) owner.cause = value;
    else if (key === "0") owner.errors = [value];
    else if (Array.isArray(owner.errors)) owner.errors.push(value);
    else owner.errors = { ...(owner.errors as Fields), [key]: value };
  }
  return Object.assign(root, { stack: text });
}

function ownError(text: string): Error & Fields {
  const [head = ""] = text.split(DETAILS, 1);
  const [, name = "Error", escaped = head] = NAME_AND_MESSAGE.exec(head) ?? [];
  const message = unescapeLines(escaped);
  const detail = (line: RegExp): string | undefined => line.exec(text.slice(head.length))?.[1];
  // A thrown object without a message is stored as its fields.
  const list = (detail(/\n +(\{ [^\n]*)/) ?? head).replace(/\.\.\.$/, "... }");
  const fields: Fields = { ...(list.startsWith("{ ") && (dataFrom(list) as Fields)) };
  const code = detail(/\n +code: ([^\n]*)/);
  const errors = detail(/\n +errors: ([^\n]*)/);
  if (code !== undefined) fields.code = jsonFrom(code) ?? code;
  if (errors !== undefined) fields.errors = errors;
  return Object.assign(new Error(message), fields, { name, message, stack: text });
}

const PLACEHOLDERS = ["[omitted]", "[object]", "undefined"];
const MAX_DEPTH = 4;

function dataFrom(text: string, depth = 0): unknown {
  if (PLACEHOLDERS.includes(text) || text.endsWith("...") || depth > MAX_DEPTH) return undefined;
  if (/^\[.*\]$/s.test(text)) return itemsOf(text).map((item) => dataFrom(item, depth + 1));
  if (!/^\{.*\}$/s.test(text)) return text === "null" ? null : (jsonFrom(text) ?? text);
  const entries = itemsOf(text).flatMap((item) => {
    const [, key, rest = ""] = /^(.*?): (.*)$/s.exec(item) ?? [];
    const value = dataFrom(rest, depth + 1);
    return key === undefined || key === "__proto__" || value === undefined ? [] : [[key, value]];
  });
  return Object.fromEntries(entries);
}

/** A whole string, a truncated one, or one character. */
const TOKEN = /"(?:[^"\\]|\\.)*"(?=, | \}|\]|$)|"(?:[^"\\]|\\.)*\\?\.\.\.(?=, | \}|\]|$)|./gs;

/** What the outermost commas between two brackets separate. */
function itemsOf(list: string): readonly string[] {
  const items = [""];
  let depth = 0;
  for (const token of list.slice(1, -1).trim().match(TOKEN) ?? []) {
    if (token === "[" || token === "{") depth += 1;
    if (token === "]" || token === "}") depth -= 1;
    if (token === "," && depth === 0) items.push("");
    else items[items.length - 1] += token;
  }
  return items.map((item) => item.trim()).filter((item) => item !== "" && item !== "...");
}

function jsonFrom(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
