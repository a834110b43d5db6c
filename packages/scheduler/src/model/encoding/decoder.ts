// Makes a value from its stored JSON and marks.

import { setOwn } from "@mesh/input";
import { asLost, asMethod, failureOf, type LostIn } from "./lost-values.ts";
import { BYTES, type Encoded, type Mark } from "./marks.ts";

/** The members that the original did not list either, or that must not be passed on. */
const UNLISTED = ["getter", "hidden field", "credential"];
/**
 * No stand-in can guard these, because a program compares or enumerates them. So a handler's read
 * of the field that holds one throws.
 */
const UNREADABLE = ["symbol", "symbol key", "circular reference", "unreadable value"];

/**
 * The value that was encoded. It reuses and changes the objects of `value`. `step` is given for the
 * result that a handler receives, and absent for a value that is shown or was passed to a call.
 */
export function decodeValue(encoded: Partial<Encoded>, step?: LostIn): unknown {
  const { value, dates = [], types = [] } = encoded;
  const root = { value };
  for (const path of dates) restore(root, [path, "Date"], step);
  for (const mark of types) restore(root, mark, step);
  return root.value;
}

function restore(root: object, [path, type, kept]: Mark, step: LostIn | undefined): void {
  const keys = ["value", ...path];
  const key = `${keys.pop()}`;
  const parent = keys.reduce<object>((outer, one) => Object(ownField(outer, one)), root);
  const stored = ownField(parent, key);
  const hide = (member: PropertyDescriptor): void =>
    void Object.defineProperty(parent, key, { configurable: true, ...member });
  const fail = failureOf({ path, type }, step);
  const set = (value: unknown): void =>
    void Object.defineProperty(parent, key, { value, writable: true, enumerable: true });
  if (kept !== undefined) hide({ value: kept, writable: true });
  else if (type === "method") hide({ value: asMethod(fail), writable: true, enumerable: false });
  else if (UNLISTED.includes(type) || (step && UNREADABLE.includes(type))) hide({ get: fail, set });
  else if (type === "undefined") setOwn(parent as Record<string, unknown>, key, undefined);
  // Redaction may have replaced the part, or an object above it.
  else if (stored !== undefined) set(restored(stored, type) ?? lost(stored, type, fail));
}

const ownField = (parent: object, key: string | number): unknown =>
  Object.getOwnPropertyDescriptor(parent, key)?.value;

/** The value of a type that is kept. A text that redaction has changed stays as it is. */
function restored(stored: unknown, type: string): unknown {
  if (type.startsWith("Temporal.")) return restoredTemporal(stored, type);
  if (typeof stored !== "string") return undefined;
  if (type === "Date") return new Date(stored).toJSON() === stored ? new Date(stored) : stored;
  if (type === "invalid Date") return new Date(Number.NaN);
  if (type === "number") return Number(stored);
  if (type === "bigint") return /^-?\d+$/.test(stored) ? BigInt(stored) : stored;
  const bytes = Buffer.from(stored, "base64");
  if (!BYTES.test(type) || bytes.toString("base64") !== stored) return stored;
  if (type === "Buffer") return bytes;
  return Reflect.construct(Reflect.get(globalThis, type), [new Uint8Array(bytes).buffer]);
}

/** Undefined on a runtime without `Temporal`, or without the value's time zone. */
function restoredTemporal(stored: unknown, type: string): unknown {
  try {
    const kind = Reflect.get(Temporal, type.slice("Temporal.".length));
    // The offset is not binding, because the rules of a time zone can change while a Job waits.
    return kind.from(stored, { offset: "prefer" });
  } catch {
    return undefined;
  }
}

const lost = (stored: unknown, type: string, fail: () => never): unknown =>
  asLost(type.startsWith("Temporal.") ? { toJSON: () => stored } : stored, type, fail);
