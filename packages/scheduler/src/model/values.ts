import { decodeValue } from "./encoding/decoder.ts";
import { type EncodeOptions, encodeValue, type Refusal, sizeRefusal } from "./encoding/encoder.ts";
import { type Encoded, shortened } from "./encoding/marks.ts";

/** `T` after it was stored: a value with `toJSON` becomes its result, except a time or bytes. */
export type Stored<T> = 0 extends 1 & T
  ? T
  : T extends Date | ArrayBufferView | { readonly [Symbol.toStringTag]: `Temporal.${string}` }
    ? T
    : T extends { toJSON(): infer Json }
      ? StoredParts<Json>
      : StoredParts<T>;

type StoredParts<T> = T extends (infer Item)[]
  ? Item[] extends T
    ? Stored<Item>[]
    : [FieldsOfList<T>] extends [never]
      ? StoredFields<T>
      : Stored<Item>[] & StoredFields<Pick<T, FieldsOfList<T>>>
  : T extends object
    ? { [K in keyof T]: Stored<T[K]> }
    : T;

/** The names that an array has besides those of every array, as the rows of postgres.js do. */
type FieldsOfList<T> = Exclude<keyof T, keyof unknown[] | `${number}`>;

type StoredFields<T> = { [K in keyof T]: Stored<T[K]> };

/** A result as it is stored: its encoded value, or why that could not be stored. */
export interface Outcome extends Partial<Encoded> {
  readonly error?: string;
  /** Set beside `error` for a step that returned an array. */
  readonly isArray?: boolean;
}

export const MAX_RESULT_BYTES = 256 * 1024;

/** The JSON of an `Outcome` with this value, or why it cannot be stored. */
export function encodeOrRefuse(value: unknown, options: EncodeOptions): string | Refusal {
  const encoded = encodeValue(value, options);
  if ("help" in encoded) return encoded;
  const { dates, types } = encoded;
  const json = JSON.stringify({ value: encoded.value });
  const bytes = Buffer.byteLength(json) - '{"value":}'.length;
  if (bytes > options.maxBytes) return sizeRefusal(Math.ceil(bytes / 1024), options.maxBytes);
  return (dates ?? types)
    ? `${json.slice(0, -1)},${JSON.stringify({ dates, types }).slice(1)}`
    : json;
}

/** The JSON of an `Outcome`. It never throws, because the work behind the value is done. */
export function encodeOutcome(value: unknown, options: EncodeOptions): string {
  const json = encodeOrRefuse(value, options);
  return typeof json === "string" ? json : JSON.stringify({ error: describeRefusal(json) });
}

export const describeRefusal = ({ path, message, help }: Refusal): string =>
  `${path.length === 0 ? "it" : shortened(path.join("."))} ${message}: ${help}`;

/** Parses an outcome. Its value stays encoded until `decodeValue` restores its types. */
export const decodeOutcome = (json: string | undefined): Outcome => JSON.parse(json ?? "{}");

/** The value of a stored outcome, with its types. Undefined if it has none. */
export const parseStoredValue = (json: string | undefined): unknown =>
  decodeValue(decodeOutcome(json));

/** Why the value could not be stored, without parsing one that was. */
export const errorOf = (json: string | undefined): string | undefined =>
  json?.startsWith('{"error"') ? decodeOutcome(json).error : undefined;

export type Scrub = (text: string) => string;
