import { summaryOf } from "../worker/thrown.ts";

/** `T` after a round trip through JSON: a `Date` becomes a string. */
export type Stored<T> = 0 extends 1 & T
  ? T
  : T extends { toJSON(): infer Json }
    ? Json
    : T extends object
      ? { [K in keyof T]: Stored<T[K]> }
      : T;

/** A result as it is stored: its value, or why that could not be stored. */
export interface Outcome {
  readonly value?: unknown;
  readonly error?: string;
}

const MAX_RESULT_BYTES = 256 * 1024;

/** The JSON of an `Outcome`. It never throws, because the work behind the value is done. */
export function encodeOutcome(value: unknown, maxBytes = MAX_RESULT_BYTES): string {
  try {
    const json = JSON.stringify({ value }, refuseCollections);
    const bytes = Buffer.byteLength(json) - '{"value":}'.length;
    if (bytes <= maxBytes) return json;
    const sizes = `${Math.ceil(bytes / 1024)} KiB, at most ${maxBytes / 1024} are allowed`;
    return JSON.stringify({ error: `it has ${sizes}: store it elsewhere and use its key` });
  } catch (error) {
    return JSON.stringify({ error: `it is not JSON: ${summaryOf(error).message.slice(0, 500)}` });
  }
}

export const decodeOutcome = (json: string | undefined): Outcome => JSON.parse(json ?? "{}");

/** Why the value could not be stored, without parsing one that was. */
export const errorOf = (json: string | undefined): string | undefined =>
  json?.startsWith('{"error"') ? decodeOutcome(json).error : undefined;

/** JSON would silently turn these into `{}`. */
function refuseCollections(_: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set)
    throw new TypeError("convert a Map or Set to an array");
  return value;
}
