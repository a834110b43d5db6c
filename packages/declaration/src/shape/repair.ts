import { isPlainMap, type Path, setOwn } from "@mesh/input";
import { type GenericSchema, safeParse } from "valibot";

/** The parts of valibot's schemas that `repair` reads. `type` says which ones a schema has. */
interface Shape extends GenericSchema {
  readonly entries: Readonly<Record<string, Shape>>;
  readonly wrapped: Shape;
  readonly item: Shape;
  readonly value: Shape;
  readonly key: string;
  readonly options: readonly Shape[];
  readonly literal: unknown;
}

/** A value that has the types of its schema, and the paths at which it differs from the input. */
export interface Repaired {
  readonly value: unknown;
  readonly changed: readonly Path[];
}

/**
 * A copy of a malformed value on which the semantic checks can run. An unknown or malformed
 * optional field is removed. A malformed required field or item gets a placeholder, so that the
 * other items keep their indexes.
 */
export function repair(schema: GenericSchema, input: unknown): Repaired {
  const changed: Path[] = [];
  return { value: repairValue(schema as Shape, input, [], changed), changed };
}

function repairValue(schema: Shape, input: unknown, path: Path, changed: Path[]): unknown {
  if (safeParse(schema, input, { abortEarly: true }).success) return input;
  if (schema.type === "optional") {
    const before = changed.length;
    const value = repairValue(schema.wrapped, input, path, changed);
    return changed[before] === path ? undefined : value;
  }
  if (schema.type === "array" && Array.isArray(input) && input.length > 0) {
    return input.map((item, index) => repairValue(schema.item, item, [...path, index], changed));
  }
  if (schema.type === "variant" && isPlainMap(input)) {
    const { key, options } = schema;
    const option = options.find(({ entries }) => entries[key]?.literal === input[key]);
    if (option !== undefined) return repairValue(option, input, path, changed);
  }
  if ((schema.type === "strict_object" || schema.type === "record") && isPlainMap(input)) {
    return repairMap(schema, input, path, changed);
  }
  changed.push(path);
  return placeholder(schema, input);
}

function repairMap(
  { entries, value: ofRecord }: Shape,
  input: Readonly<Record<string, unknown>>,
  path: Path,
  changed: Path[],
): object {
  const map: Record<string, unknown> = {};
  for (const key of Object.keys({ ...input, ...entries })) {
    const schema = ofRecord ?? entries[key];
    if (schema === undefined) changed.push([...path, key]);
    const value = schema && repairValue(schema, input[key], [...path, key], changed);
    if (value !== undefined) setOwn(map, key, value);
  }
  return map;
}

/**
 * A value of the schema's type. A map of an unknown variant keeps the fields that the first variant
 * has, so a resource with a misspelled type still declares its `path` as a directory.
 */
function placeholder(schema: Shape, input: unknown): unknown {
  switch (schema.type) {
    case "variant":
      return placeholder(schema.options[0] as Shape, input);
    case "strict_object":
    case "record":
      return repairMap(schema, isPlainMap(input) ? input : {}, [], []);
    case "array":
      return [];
    case "number":
      return 1;
    default:
      return schema.literal ?? schema.options?.[0] ?? "?";
  }
}
