// Validates values in the worker against a definition's schemas `result`, `progress` and
// `messages`.

import { quote } from "@mesh/input";
import { PermanentError, typeError } from "../../model/errors.ts";
import type { WorkDefinition } from "../../model/handler.ts";
import { headlineOf } from "../../model/thrown.ts";
import { messageSchemaOf, parseValue } from "../../validation/schema.ts";
import { type AttemptHandle, SNOOZE } from "./attempt.ts";
import { encodeOrWarn } from "./warnings.ts";

const definitionOf = ({ runtime, attempt }: AttemptHandle): WorkDefinition | undefined =>
  runtime.definitions?.definitionOf(attempt.record.work);

const invalid = (message: string): Error => typeError("invalidArgument", message);

/**
 * Validates and encodes a handler's result. Returns undefined if there is no result schema. It
 * never rejects: the work is done, so an invalid result is recorded as one that was not stored.
 */
export function encodeResult(handle: AttemptHandle, value: unknown): Promise<string> | undefined {
  const schema = definitionOf(handle)?.result;
  if (schema === undefined || value === SNOOZE) return undefined;
  const subject = { work: handle.attempt.record.work, field: "result", value };
  const parse = async (): Promise<unknown> => parseValue(schema, subject, invalid);
  return parse().then(
    (parsed) => encodeOrWarn(handle, "the result", parsed),
    (error: unknown) => JSON.stringify({ error: headlineOf(error).message.slice(0, 1_000) }),
  );
}

/**
 * Validates a value for `progress` or `complete`, and returns the schema's output. Throws if it is
 * invalid. The schema must be synchronous, because neither call can await it.
 */
export function parseNow(
  handle: AttemptHandle,
  field: "progress" | "result",
  value: unknown,
): unknown {
  const schema = definitionOf(handle)?.[field];
  if (schema === undefined) return value;
  const { work } = handle.attempt.record;
  const output = parseValue(schema, { work, field, value }, invalid);
  if (!(output instanceof Promise)) return output;
  output.catch(() => {});
  const call = field === "result" ? "complete" : field;
  throw new PermanentError(`${call} needs a synchronous schema as the ${field} of ${work}`);
}

/** Validates a message, and returns the value for the handler. Rejects with a `PermanentError`. */
export type ParseMessage = (value: unknown) => Promise<unknown>;

/**
 * The validator for messages with this name, or undefined if the definition has no `messages`.
 * Throws if `messages` lacks the name.
 */
export function messageParser(handle: AttemptHandle, name: string): ParseMessage | undefined {
  const { work } = handle.attempt.record;
  const refuse = (message: string): Error =>
    new PermanentError(`receive ${quote(name)}: ${message}`);
  const schema = messageSchemaOf(definitionOf(handle), work, name, refuse);
  return schema && (async (value) => parseValue(schema, { work, field: "message", value }, refuse));
}
