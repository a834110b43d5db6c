import { Ajv, type ValidateFunction } from "ajv";
import { generateSchemas } from "../schema/generate.ts";

const schemas = generateSchemas();
const validators = new Map<string, ValidateFunction>();

/** Whether the published schema of that name accepts plain data. Each is compiled once. */
export function accepts(name: string): (value: unknown) => boolean {
  const schema = schemas[name];
  if (schema === undefined) throw new Error(`there is no ${name}`);
  const options = { strict: true, strictRequired: false, strictTypes: false } as const;
  const validate = validators.get(name) ?? new Ajv(options).compile(schema);
  validators.set(name, validate);
  return (value) => validate(value);
}
