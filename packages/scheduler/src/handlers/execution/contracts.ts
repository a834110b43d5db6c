// Validates values in the worker against a definition's schemas `result`, `progress`, `stream` and
// `messages`.

import { quote } from "@mesh/input";
import { PermanentError, typeError } from "../../errors/errors.ts";
import { headlineOf } from "../../errors/thrown.ts";
import { jobEvent } from "../../model/events.ts";
import type { WorkDefinition } from "../../model/handler.ts";
import { encodeOutcome, errorOf, MAX_RESULT_BYTES } from "../../model/values.ts";
import { messageSchemaOf, parseValue } from "../../validation/schema.ts";
import { fatal, SNOOZE } from "./errors.ts";
import type { Execution } from "./execution.ts";

export const definitionOf = ({ runtime, record }: Execution): WorkDefinition | undefined =>
  runtime.definitions?.definitionOf(record.work);

const invalid = (message: string): Error => typeError("invalidArgument", message);

/** The stored form of a Job's result. One that cannot be stored is an error for its reader. */
export function encodeResult(execution: Execution, value: unknown): string {
  const json = reported(execution, encodeOutcome(value, { maxBytes: MAX_RESULT_BYTES }));
  // The mark tells a parent to look up what the result repeats of the errors of its grandchildren.
  return execution.hasQuoted && json !== "{}" ? `${json.slice(0, -1)},"mayQuote":true}` : json;
}

/**
 * Validates and encodes a handler's result. Returns undefined if there is no result schema. It
 * never rejects: the work is done, so an invalid result is recorded as one that was not stored.
 */
export function parseResult(execution: Execution, value: unknown): Promise<string> | undefined {
  const schema = definitionOf(execution)?.result;
  if (schema === undefined || value === SNOOZE) return undefined;
  const subject = { work: execution.record.work, field: "result", value };
  const parse = async (): Promise<unknown> => parseValue(schema, subject, invalid);
  return parse().then(
    (parsed) => encodeResult(execution, parsed),
    (error: unknown) =>
      reported(execution, JSON.stringify({ error: headlineOf(error).message.slice(0, 1_000) })),
  );
}

/**
 * Emits a problem for a definition's result that is not stored. A plain function often returns
 * what its last call did, such as a `Response`, which is no mistake.
 */
function reported(execution: Execution, json: string): string {
  const error = errorOf(json);
  if (error === undefined || definitionOf(execution) === undefined) return json;
  const { runtime, record } = execution;
  const message = `${record.id} succeeded, but its result was not stored: ${error}`;
  runtime.emit(jobEvent("job.problem", record, { at: runtime.store.now(), message }));
  return json;
}

/**
 * Validates a value for `progress`, `emit` or `complete`, and returns the schema's output. Throws
 * if it is invalid. The schema must be synchronous, because the caller may change the value next.
 */
export function parseNow(
  execution: Execution,
  field: "progress" | "result" | "stream",
  value: unknown,
): unknown {
  const schema = definitionOf(execution)?.[field];
  if (schema === undefined) return value;
  const { work } = execution.record;
  const output = parseValue(schema, { work, field, value }, invalid);
  if (!(output instanceof Promise)) return output;
  output.catch(() => {});
  const call = { result: "complete", progress: "progress", stream: "emit" }[field];
  throw new PermanentError(`${call} needs a synchronous schema as the ${field} of ${work}`);
}

/**
 * Validates a message, and returns the value for the handler. It rejects with a `fatal` error,
 * which names the `key` with which the message was sent.
 */
export type ParseMessage = (value: unknown, key?: string) => Promise<unknown>;

/**
 * The validator for messages with this name, or undefined if the definition has no `messages`.
 * Throws if `messages` lacks the name.
 */
export function messageParser(execution: Execution, name: string): ParseMessage | undefined {
  const { work } = execution.record;
  const call = `receive ${quote(name)}`;
  const unknown = (message: string): Error => new PermanentError(`${call}: ${message}`);
  const schema = messageSchemaOf(definitionOf(execution), work, name, unknown);
  if (schema === undefined) return undefined;
  return async (value, key) => {
    const which =
      key === undefined ? quote(name) : `{ name: ${quote(name)}, key: ${JSON.stringify(key)} }`;
    // The attempt is retried, because a newer worker may accept the message.
    const fix = `if no worker will accept it, call retry(id, { discardMessage: ${which} })`;
    const refuse = (message: string): Error => fatal(new Error(`${call}: ${message}; ${fix}`));
    return parseValue(schema, { work, field: "message", value }, refuse);
  };
}
