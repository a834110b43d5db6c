import { type Loss, lossOf } from "./lost-values.ts";
import { headlineOf } from "./thrown.ts";

/** `T` after a round trip through JSON: a `Date` becomes a string. */
export type Stored<T> = 0 extends 1 & T
  ? T
  : T extends { toJSON(): infer Json }
    ? Json
    : T extends (infer Item)[]
      ? Item[] extends T
        ? Stored<Item>[]
        : { [K in keyof T]: Stored<T[K]> }
      : T extends object
        ? { [K in keyof T]: Stored<T[K]> }
        : T;

/** A result as it is stored: its value, or why that could not be stored. */
export interface Outcome {
  readonly value?: unknown;
  readonly error?: string;
}

/** Further losses of one value are not reported. */
const MAX_LOSSES = 1_000;
export const MAX_RESULT_BYTES = 256 * 1024;
/** A value of up to this many times the limit is serialized, so that the error has its size. */
const MEASURED = 2;
const TOO_LARGE = /* @__PURE__ */ Symbol("tooLarge");

/**
 * The JSON of an `Outcome`. It never throws, because the work behind the value is done. What the
 * JSON lacks of the value is added to `losses`.
 */
export function encodeOutcome(value: unknown, maxBytes: number, losses: Loss[] = []): string {
  const tooLarge = (size: string): string => {
    const sizes = `${size} KiB, at most ${maxBytes / 1024} are allowed`;
    return JSON.stringify({ error: `it has ${sizes}: store it elsewhere and use its key` });
  };
  try {
    const json = JSON.stringify({ value }, boundedReplacer(MEASURED * maxBytes, losses));
    const bytes = Buffer.byteLength(json) - '{"value":}'.length;
    return bytes <= maxBytes ? json : tooLarge(`${Math.ceil(bytes / 1024)}`);
  } catch (error) {
    if (error === TOO_LARGE) return tooLarge(`more than ${(MEASURED * maxBytes) / 1024}`);
    return JSON.stringify({ error: `it is not JSON: ${headlineOf(error).message.slice(0, 500)}` });
  }
}

export const decodeOutcome = (json: string | undefined): Outcome => JSON.parse(json ?? "{}");

/** Why the value could not be stored, without parsing one that was. */
export const errorOf = (json: string | undefined): string | undefined =>
  json?.startsWith('{"error"') ? decodeOutcome(json).error : undefined;

/** Throws `TOO_LARGE` as soon as the JSON is known to have more than `maxBytes`. */
function boundedReplacer(maxBytes: number, losses: Loss[]) {
  let bytes = 0;
  /** The objects that are being serialized, outermost first. */
  const open: { readonly key: string; readonly value: object }[] = [];
  return function (this: unknown, key: string, value: unknown): unknown {
    const isOmitted =
      value === undefined || typeof value === "function" || typeof value === "symbol";
    if (!isOmitted) bytes += leastBytesOf(value) + (Array.isArray(this) ? 0 : key.length);
    if (bytes > maxBytes || holdsBufferOver(value, maxBytes - bytes)) throw TOO_LARGE;
    if (typeof value !== "object" || value === null) return value;
    while (open.length > 0 && open.at(-1)?.value !== this) open.pop();
    open.push({ key, value });
    // The first two objects are the outcome and its value.
    const pathOf = (): readonly string[] => open.slice(2).map((outer) => outer.key);
    // JSON would silently turn these into `{}`.
    if (value instanceof Map || value instanceof Set) {
      const where = open.length > 2 ? ` at ${pathOf().join(".")}` : "";
      throw new TypeError(`convert a Map or Set to an array${where}`);
    }
    const loss = losses.length < MAX_LOSSES ? lossOf(value) : undefined;
    if (loss) losses.push({ ...loss, path: pathOf() });
    return value;
  };
}

/** The least size of a value as JSON, with its commas and without its elements. */
function leastBytesOf(value: unknown): number {
  const isSized =
    typeof value === "string" ||
    value instanceof String ||
    Array.isArray(value) ||
    ArrayBuffer.isView(value);
  return 1 + (isSized ? ((value as ArrayLike<unknown>).length ?? 0) : 0);
}

/** A replacer sees a Buffer only after its `toJSON` has copied every byte into an array. */
function holdsBufferOver(value: unknown, maxBytes: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  const isOver = (field: unknown): boolean => Buffer.isBuffer(field) && field.length > maxBytes;
  if (Array.isArray(value)) return value.some(isOver);
  // A getter must run only once.
  return Object.keys(value).some((key) =>
    isOver(Object.getOwnPropertyDescriptor(value, key)?.value),
  );
}

export type Scrub = (text: string) => string;
