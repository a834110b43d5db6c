// A Job's input is stored as JSON in its spec, beside the marks of its types.

import { pointerTo, problem } from "@mesh/input";
import { JobSpecError } from "@mesh/jobs";
import { rangeError } from "../errors/errors.ts";
import { decodeValue } from "./encoding/decoder.ts";
import { encodeValue, type Refusal } from "./encoding/encoder.ts";
import { shortened, type TypeMarks } from "./encoding/marks.ts";

interface WithInput {
  readonly input?: unknown;
}

/** The default of the option `maxInputBytes`, and the limit of a schedule's template. */
export const DEFAULT_INPUT_BYTES = 256 * 1024;
/** The ceiling of that option. */
export const MAX_INPUT_BYTES = 8 * 2 ** 20;

/** The size that an input may have, and what an error says about it. */
export interface InputLimit {
  readonly maxBytes: number;
  /** The Job or template. */
  readonly of: string;
  /** Whether `maxInputBytes` applies to it. */
  readonly canBeRaised?: boolean;
}

export function inputTooLarge({ maxBytes, of, canBeRaised }: InputLimit, refusal: Refusal): Error {
  const raise = canBeRaised && maxBytes < MAX_INPUT_BYTES ? ", or raise maxInputBytes" : "";
  const fix = `store it elsewhere and pass its key${raise}`;
  return rangeError("limitExceeded", `the input of ${of} ${refusal.message}: ${fix}`);
}

/** The Job or template as it is stored. Throws for an input that cannot be, and names the part. */
export function encodeInput<T extends WithInput>(job: T, limit: InputLimit): T {
  if (job.input === undefined) return job;
  const encoded = encodeValue(job.input, { maxBytes: limit.maxBytes });
  if (!("help" in encoded)) {
    const { value: input, ...marks } = encoded;
    return { ...job, input, ...marks };
  }
  const { path, message, help, isTooLarge, cause } = encoded;
  if (isTooLarge) throw inputTooLarge(limit, encoded);
  const pointer = shortened(pointerTo(["input", ...path]));
  const error = new JobSpecError([problem("shape.type", pointer, message, { help })]);
  throw cause === undefined ? error : Object.assign(error, { cause });
}

/** The JSON value that an input is stored as, without its marks. Throws as `encodeInput` does. */
export const plainInputOf = ({ input }: WithInput): unknown =>
  encodeInput({ input }, { maxBytes: MAX_INPUT_BYTES, of: "a Job" }).input;

/** The fields that give another Job the same stored input. */
export function copyOfInput({ input, dates, types }: WithInput & TypeMarks): WithInput {
  return { input, ...(dates && { dates }), ...(types && { types }) };
}

/** The inverse of `encodeInput`. */
export function decodeInput<T extends WithInput>(stored: T & TypeMarks): T {
  if ((stored.dates ?? stored.types) === undefined) return stored;
  const { dates = [], types = [], ...job } = stored;
  return { ...job, input: decodeValue({ value: structuredClone(job.input), dates, types }) } as T;
}
