import type { InputSchema, SchemaResult } from "../model/handler.ts";

const MAX_ISSUES = 10;

type Subject = { readonly work: string; readonly input?: unknown };
type Refuse = (message: string) => Error;

/** The schema's output. For invalid input it throws `refuse` of a message that names the fields. */
export async function parseInput(
  schema: InputSchema,
  { work, input }: Subject,
  refuse: Refuse,
): Promise<unknown> {
  return outputOf(await schema["~standard"].validate(input), work, refuse);
}

/** Throws like `parseInput`. Returns a promise only if the schema is asynchronous. */
export function checkInput(
  schema: InputSchema,
  { work, input }: Subject,
  refuse: Refuse,
): Promise<unknown> | undefined {
  const result = schema["~standard"].validate(input);
  if ("then" in result) return result.then((settled) => outputOf(settled, work, refuse));
  outputOf(result, work, refuse);
  return undefined;
}

function outputOf({ value, issues }: SchemaResult, work: string, refuse: Refuse): unknown {
  if (!issues) return value;
  const details = issues.slice(0, MAX_ISSUES).map(({ path = [], message }) => {
    const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
    return `${["input", ...keys].join(".")}: ${message}`.slice(0, 300);
  });
  throw refuse(`invalid input for ${work}: ${details.join("; ")}`);
}
