/** The part of Standard Schema v1 that the scheduler uses; zod, valibot and others implement it. */
export interface InputSchema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly validate: (value: unknown) => SchemaResult | Promise<SchemaResult>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export interface SchemaResult {
  readonly value?: unknown;
  readonly issues?:
    | readonly {
        readonly message: string;
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
      }[]
    | undefined;
}

const MAX_ISSUES = 10;

/** The schema's output. For invalid input it throws `refuse` of a message that names the fields. */
export async function parseInput(
  schema: InputSchema,
  { work, input }: { readonly work: string; readonly input?: unknown },
  refuse: (message: string) => Error,
): Promise<unknown> {
  const { value, issues } = await schema["~standard"].validate(input);
  if (!issues) return value;
  const details = issues.slice(0, MAX_ISSUES).map(({ path = [], message }) => {
    const keys = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
    return `${["input", ...keys].join(".")}: ${message}`.slice(0, 300);
  });
  throw refuse(`invalid input for ${work}: ${details.join("; ")}`);
}
