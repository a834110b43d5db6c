import { quote } from "@mesh/input";
import type { InputSchema, SchemaResult, WorkDefinition } from "../model/handler.ts";

const MAX_ISSUES = 10;

interface Subject {
  readonly work: string;
  /** What the value is, such as `input`. */
  readonly field: string;
  readonly value: unknown;
}

type Refuse = (message: string) => Error;

/**
 * The schema's output, as a promise only if the schema is asynchronous. For an invalid value it
 * throws `refuse` of a message that names the fields.
 */
export function parseValue(schema: InputSchema, subject: Subject, refuse: Refuse): unknown {
  const result = schema["~standard"].validate(subject.value);
  if (!("then" in result)) return outputOf(result, subject, refuse);
  return Promise.resolve(result).then((settled) => outputOf(settled, subject, refuse));
}

/** The schema of a message, if the definition lists its messages. Throws for another name. */
export function messageSchemaOf(
  { messages }: Pick<WorkDefinition, "messages"> = {},
  work: string,
  name: string,
  refuse: Refuse,
): InputSchema | undefined {
  if (messages === undefined || Object.hasOwn(messages, name)) return messages?.[name];
  const names = Object.keys(messages).map(quote).join(", ") || "none";
  throw refuse(`${work} has no message with this name; its definition lists ${names}`);
}

/** Throws `refuse` for a message that the definition does not allow. `value` is as it is stored. */
export async function checkMessage(
  definition: Pick<WorkDefinition, "messages"> | undefined,
  { work, name, value }: { readonly work: string; readonly name: string; readonly value: unknown },
  refuse: Refuse,
): Promise<void> {
  const schema = messageSchemaOf(definition, work, name, refuse);
  if (schema) await parseValue(schema, { work, field: "message", value }, refuse);
}

function outputOf({ value, issues }: SchemaResult, subject: Subject, refuse: Refuse): unknown {
  if (!issues) return value;
  const { work, field } = subject;
  const details = issues.slice(0, MAX_ISSUES).map(({ path = [], message }) => {
    const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
    return `${[field, ...keys].join(".")}: ${message}`.slice(0, 300);
  });
  throw refuse(`invalid ${field} for ${work}: ${details.join("; ")}`);
}
