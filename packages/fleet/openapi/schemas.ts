import { fileURLToPath } from "node:url";
import { engineSchema, nodeStatusSchema, reportSchema, runRecordSchema } from "@mesh/protocol";
import { type ConversionConfig, toJsonSchema } from "@valibot/to-json-schema";
import {
  AnnotatedType,
  AnyType,
  type CompletedConfig,
  createFormatter,
  createParser,
  createProgram,
  DEFAULT_CONFIG,
  SchemaGenerator,
  type SubNodeParser,
} from "ts-json-schema-generator";
import ts from "typescript";
import type { GenericSchema } from "valibot";

/** A JSON Schema as plain data. */
export interface Schema {
  readonly [key: string]: unknown;
}

const at = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

const CONFIG: CompletedConfig = {
  ...DEFAULT_CONFIG,
  path: at("responses.ts"),
  tsconfig: at("../tsconfig.json"),
  skipTypeCheck: true,
  jsDoc: "extended",
};

/** The types of `responses.ts` as schemas, by the names that the document gives them. */
export function responseSchemas(): Readonly<Record<string, Schema>> {
  const program = createProgram(CONFIG);
  const read = (type: string, expose: "export" | "none") => {
    const config: CompletedConfig = { ...CONFIG, expose };
    const parser = createParser(program, config, (chain) => chain.addNodeParser(inferred));
    const generator = new SchemaGenerator(program, parser, createFormatter(config), config);
    return generator.createSchema(type).definitions as Readonly<Record<string, Schema>>;
  };
  const { Responses: _, ...responses } = read("Responses", "export");
  // The dashboard has different types with the same names, so its responses are inlined.
  const [page] = Object.values(read("DashboardResponses", "none"));
  const all = { ...responses, ...(page?.properties as Readonly<Record<string, Schema>>) };
  return Object.fromEntries(Object.entries(all).map(([name, one]) => [plain(name), moved(one)]));
}

const INFERRED: Readonly<Record<string, GenericSchema>> = {
  engineSchema,
  nodeStatusSchema,
  runRecordSchema,
  stepRecord: reportSchema.options[2].entries.record,
};

/** A type that is inferred from a schema of the protocol stands for that schema. */
const inferred: SubNodeParser = {
  supportsNode: (node) =>
    ts.isTypeReferenceNode(node) && node.typeName.getText() === "v.InferOutput",
  createType(node) {
    const [of] = (node as ts.TypeReferenceNode).typeArguments ?? [];
    const name = (of as ts.TypeQueryNode).exprName.getText();
    const schema = INFERRED[name];
    if (schema === undefined) throw new Error(`name ${name} in INFERRED, too`);
    return new AnnotatedType(new AnyType(), { ...requestSchema(schema) }, false);
  },
};

/** `Job<JobSpec>` is `Job`. */
const plain = (name: string): string => name.replace(/(<|%3C).*/, "");

/**
 * References lead to where OpenAPI has its schemas. Additional fields are allowed, because a later
 * release may add some.
 */
function moved(schema: Schema): Schema {
  const text = JSON.stringify(schema).replace(
    /"#\/definitions\/([^"]+)"/g,
    (_, name: string) => `"#/components/schemas/${plain(name)}"`,
  );
  const isClosed = (key: string, value: unknown) => key === "additionalProperties" && !value;
  return JSON.parse(text, (key, value) => (isClosed(key, value) ? undefined : value)) as Schema;
}

const REQUESTS: ConversionConfig = {
  typeMode: "output",
  errorMode: "ignore",
  // The one check of our own in requests: a map of strings.
  overrideSchema: ({ valibotSchema }) =>
    (valibotSchema.type as string) === "custom"
      ? { type: "object", additionalProperties: { type: "string" } }
      : undefined,
};

/** What a request has to be like. */
export function requestSchema(schema: GenericSchema): Schema {
  const { $schema: _, ...converted } = toJsonSchema(schema, REQUESTS) as Schema;
  return converted;
}

/** The parameters of a query with their schemas. Numbers arrive as strings and are parsed. */
export function querySchemas(query: QuerySchema): Readonly<Record<string, Schema>> {
  const read = (entry: GenericSchema): Schema => {
    const { wrapped, default: absent } = entry as unknown as Optional;
    if (wrapped !== undefined) {
      const schema = read(wrapped);
      const value = schema.type === "integer" ? Number(absent) : absent;
      return absent === undefined ? schema : { ...schema, default: value };
    }
    const { pipe = [], options = [] } = entry as unknown as Piped;
    if (entry.type === "union") return { anyOf: options.map(read) };
    if (entry.type === "picklist") return { type: "string", enum: options };
    if (!pipe.some(({ type }) => type === "transform")) return requestSchema(entry);
    const limit = (name: string) => pipe.find(({ type }) => type === name)?.requirement;
    return { type: "integer", minimum: limit("min_value"), maximum: limit("max_value") };
  };
  return Object.fromEntries(Object.entries(query.entries).map(([name, one]) => [name, read(one)]));
}

export interface QuerySchema {
  readonly entries: Readonly<Record<string, GenericSchema>>;
}

interface Optional {
  readonly wrapped?: GenericSchema;
  readonly default?: string;
}

interface Piped {
  readonly options?: readonly GenericSchema[];
  readonly pipe?: readonly { readonly type: string; readonly requirement?: unknown }[];
}
