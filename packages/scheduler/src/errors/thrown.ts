import { fitText, MAX_MESSAGE_BYTES } from "@mesh/jobs/internal";
import { mayBePrivateField, OMITTED, withoutCredentials } from "./credentials.ts";

/** An error can have an `exitCode` of its own, for the rules of a `failurePolicy`. */
export function exitCodeOf(error: unknown, fallback = 1): number {
  try {
    const { exitCode } = error as { exitCode?: unknown };
    return Number.isInteger(exitCode) && Number(exitCode) > 0 && Number(exitCode) < 256
      ? Number(exitCode)
      : fallback;
  } catch {
    return fallback;
  }
}

/** A thrown value with its `cause` and `errors`, at any depth. */
export function causesOf(error: unknown): ReadonlySet<unknown> {
  const found = new Set([error]);
  for (const one of found) {
    const [cause, errors] = [fieldOf(one, "cause"), fieldOf(one, "errors")];
    if (found.size > MAX_CAUSES) break;
    if (cause !== undefined) found.add(cause);
    for (const inner of Array.isArray(errors) ? errors : []) found.add(inner);
  }
  return found;
}

/** Bounds the search, because a getter can return a new cause each time. */
const MAX_CAUSES = 10_000;

function ownStatusOf(holder: unknown): number | undefined {
  const status = fieldOf(holder, "status") ?? fieldOf(holder, "statusCode");
  return typeof status === "number" ? status : undefined;
}

const STACK_FRAMES = 8;
/** How many nested errors are visited, and how many items of one array or object are shown. */
const MAX_VISITS = 200;
const MAX_ITEMS = 12;
const MAX_DEPTH = 3;
/** Of a long chain, this many lines are kept from each end: the root cause comes last. */
const END_LINES = 20;
const NO_TEXT = "the handler threw a value that has no text";

/**
 * A thrown value as at most 4 KiB of text: its message, `code`, own fields, first stack frames,
 * `errors` and chain of causes, without credentials. Never throws.
 */
export function messageOf(error: unknown): string {
  const own = [...describe(error, "", ""), ...framesOf(error)];
  const nested = nestedLines(error, "", new Set([error]));
  const excess = nested.length - 2 * END_LINES;
  if (excess > 1) nested.splice(END_LINES, excess, `... ${excess} more lines`);
  return fit([...own, ...nested], "\n", MAX_MESSAGE_BYTES);
}

/** The name of a thrown value, and a one-line summary of it. Never throws. */
export function headlineOf(error: unknown): { readonly name: string; readonly message: string } {
  const [message = ""] = fitText(masked(headOf(error)), MAX_MESSAGE_BYTES).split("\n", 1);
  return { name: nameOf(error), message };
}

/** More than can be kept is masked, because a URL that is cut before its `@` has no password. */
const masked = (text: string): string => withoutCredentials(text.slice(0, 2 * MAX_MESSAGE_BYTES));

function nestedLines(error: unknown, indent: string, seen: Set<unknown>): string[] {
  const visit = (value: unknown, label: string, inner: string): string[] => {
    if (seen.size >= MAX_VISITS) return [];
    if (isObject(value) && seen.has(value)) return [`${inner}${label}(shown above)`];
    seen.add(value);
    return [...describe(value, label, inner), ...nestedLines(value, inner, seen)];
  };
  const errors = fieldOf(error, "errors");
  // Validation libraries key their errors by field name.
  const keys = keysOf(errors);
  const lines = keys
    .slice(0, MAX_ITEMS)
    .flatMap((key) => visit(fieldOf(errors, key), `errors[${masked(key)}]: `, `${indent}  `));
  if (keys.length > MAX_ITEMS) lines.push(`${indent}  ... ${keys.length - MAX_ITEMS} more errors`);
  if (typeof errors === "string") lines.push(`${indent}  errors: ${masked(errors)}`);
  const cause = fieldOf(error, "cause");
  return cause === undefined ? lines : [...lines, ...visit(cause, "Caused by: ", indent)];
}

/** Each detail has its own line, so that it survives when the message is truncated. */
function describe(value: unknown, label: string, indent: string): readonly string[] {
  const lines = [`${indent}${label}${escapeLines(masked(headOf(value)))}`];
  const code = fieldOf(value, "code");
  if (typeof code === "string" || typeof code === "number") {
    // Quotes tell the SQLSTATE "23505" from the number, for `errorFrom`.
    const isWord = /^(?!(true|false|null)$)[a-z_].*$/i.test(String(code));
    lines.push(`${indent}  code: ${isWord ? code : dataOf(code, 0)}`);
  }
  if (typeof fieldOf(value, "message") === "string") {
    const fields = fieldsOf(value, 1, [...DESCRIBED, ...(isPlain(value) ? [] : bulkyKeys(value))]);
    // The response itself is not stored, and its status may be all that tells two errors apart.
    const status = ownStatusOf(value) ?? ownStatusOf(fieldOf(value, "response"));
    const lacksStatus =
      status !== undefined && !new RegExp(`\\b${status}\\b`).test(`${lines[0]} ${fields}`);
    const all = lacksStatus
      ? `{ status: ${status}${fields ? `,${fields.slice(1)}` : " }"}`
      : fields;
    if (all !== "") lines.push(`${indent}  ${all}`);
  }
  return lines;
}

/** A line of a message that looks like one of our details, such as a stack that it quotes. */
const AMBIGUOUS = String.raw`\|*( +(at |code: |\{ |errors: |\.\.\. \d)| *(Caused by: |errors\[))`;
const UNESCAPED = /* @__PURE__ */ new RegExp(`\n(?=${AMBIGUOUS})`, "g");
const ESCAPED = /* @__PURE__ */ new RegExp(`\n\\|(?=${AMBIGUOUS})`, "g");

/** Puts a bar before each such line. */
const escapeLines = (message: string): string => message.replace(UNESCAPED, "\n|");
export const unescapeLines = (stored: string): string => stored.replace(ESCAPED, "\n");

const DESCRIBED = ["name", "message", "stack", "code", "exitCode", "cause", "errors"];
const MAX_FIELD_LENGTH = 200;

/** An error's fields other than flags, numbers and short strings, such as a response or a query. */
function bulkyKeys(error: unknown): readonly string[] {
  return keysOf(error).filter((key) => {
    const value = fieldOf(error, key);
    if (typeof value === "string") return value.length > MAX_FIELD_LENGTH;
    return typeof value !== "number" && typeof value !== "boolean";
  });
}

function headOf(value: unknown): string {
  const message = fieldOf(value, "message");
  if (typeof message === "string") return `${nameOf(value)}: ${message}`;
  if (isArray(value)) return dataOf(value, 0);
  const text = safely(() => String(value));
  // A class with its own toString() knows best.
  if (text !== undefined && !(isObject(value) && text.startsWith("[object "))) return text;
  return fieldsOf(value, 1, ["stack", "cause", "errors"]) || (text ?? NO_TEXT);
}

function nameOf(value: unknown): string {
  const name = fieldOf(value, "name");
  return typeof name === "string" ? name : "Error";
}

function fieldsOf(value: unknown, depth: number, omitted: readonly string[] = []): string {
  const keys = keysOf(value).filter((key) => !omitted.includes(key));
  const fields = keys.slice(0, MAX_ITEMS).map((key) => {
    const field = fieldOf(value, key);
    const text = safely(() => mayBePrivateField(key, field)) ? OMITTED : dataOf(field, depth);
    return isArray(value) ? text : `${key}: ${text}`;
  });
  if (fields.length === 0) return "";
  if (keys.length > MAX_ITEMS) fields.push("...");
  const list = fit(fields, ", ", MAX_MESSAGE_BYTES / 2 ** depth);
  return isArray(value) ? `[${list}]` : `{ ${list} }`;
}

/** Only plain data is expanded: an instance of a class may be a socket or a client. */
function dataOf(value: unknown, depth: number): string {
  if (typeof value === "string") return JSON.stringify(masked(value).slice(0, MAX_MESSAGE_BYTES));
  if (!isObject(value)) return String(value);
  if (depth < MAX_DEPTH && isArray(value)) return fieldsOf(value, depth + 1) || "[]";
  if (depth < MAX_DEPTH && isPlain(value)) return fieldsOf(value, depth + 1) || "{}";
  if (typeof fieldOf(value, "message") === "string") return masked(headOf(value));
  return safely(() => Date.prototype.toISOString.call(value)) ?? "[object]";
}

function framesOf(error: unknown): readonly string[] {
  const stack = fieldOf(error, "stack");
  if (typeof stack !== "string") return [];
  const head = headOf(error);
  // A message may have megabytes: only what can be kept is looked at.
  const calls = stack.slice(stack.startsWith(head) ? head.length : 0).slice(0, MAX_MESSAGE_BYTES);
  const frames = calls.split("\n").filter((line) => /^\s+at /.test(line));
  return frames.length === 0 ? [] : [masked(frames.slice(0, STACK_FRAMES).join("\n"))];
}

/** Joins the parts within the limit: short ones stay whole, and long ones share the rest. */
function fit(parts: readonly string[], separator: string, maxBytes: number): string {
  const items = parts.map((part) => ({ text: fitText(part, maxBytes) }));
  const bySize = [...items].sort((a, b) => Buffer.byteLength(a.text) - Buffer.byteLength(b.text));
  let left = maxBytes - separator.length * parts.length;
  for (const [i, item] of bySize.entries()) {
    item.text = fitText(item.text, Math.floor(left / (bySize.length - i)));
    left -= Buffer.byteLength(item.text);
  }
  return items.map(({ text }) => text).join(separator);
}

/** Getters and proxies can throw on any access. */
function safely<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const isObject = (value: unknown): value is object => Object(value) === value;
const isArray = (value: unknown): boolean => safely(() => Array.isArray(value)) ?? false;
export const fieldOf = (value: unknown, key: PropertyKey): unknown =>
  safely(() => (value as Record<PropertyKey, unknown> | undefined)?.[key]);
const keysOf = (value: unknown): readonly string[] =>
  safely(() => (isObject(value) ? Object.keys(value) : [])) ?? [];

/** True for an object literal of any realm. */
function isPlain(value: unknown): boolean {
  return safely(() => Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value)) === null;
}
