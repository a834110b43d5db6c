import type { Schema } from "./schemas.ts";

/**
 * The schema of a request body in the form that client generators understand. It accepts the same
 * values. Generators skip `if` and `then`, which editors prefer for a union, and make a field with
 * a `default` required.
 */
export function forGenerators(schema: Schema): Schema {
  return JSON.parse(JSON.stringify(schema), (key, value) => {
    if (key === "properties") return describeDefaults(value);
    return isUnion(value) ? { ...withoutShape(value), oneOf: value.allOf.map(thenOf) } : value;
  }) as Schema;
}

/** An object with one `if` and `then` for each value of its discriminant. */
interface Union extends Schema {
  readonly allOf: readonly Schema[];
}

const thenOf = (branch: Schema): unknown => branch.then;

const isUnion = (value: Partial<Union> | null): value is Union =>
  value?.allOf?.every(thenOf) ?? false;

/** Each alternative repeats the discriminant, so only the annotations are needed. */
function withoutShape({ type, required, properties, allOf, ...annotations }: Union): Schema {
  return annotations;
}

function describeDefaults(properties: Readonly<Record<string, Schema>>): Schema {
  const described = Object.entries(properties).map(([name, { default: absent, ...field }]) => {
    if (absent === undefined) return [name, field];
    const description = `${field.description ?? ""} Default: \`${JSON.stringify(absent)}\`.`;
    return [name, { ...field, description: description.trim() }];
  });
  return Object.fromEntries(described);
}
