import { setOwn } from "./copy-plain.ts";
import { isPlainMap } from "./value-kind.ts";

/** `T` as a database returns it: each optional field can be `null`, which counts as absent. */
export type Nullable<T> = { [K in keyof T]: undefined extends T[K] ? T[K] | null : T[K] };

/**
 * Plain data without the fields that are `null`, down to `depth` levels of maps and lists. A list
 * keeps its items. `fields` limits the change to these fields of the top level. Only the parts that
 * change are copied.
 */
export function withoutNulls<T>(value: T, depth = 1, fields?: readonly string[]): T {
  const isList = Array.isArray(value);
  if (depth === 0 || !(isList || isPlainMap(value))) return value;
  const given = value as Record<string, unknown>;
  let result = given;
  for (const key of Object.keys(given)) {
    const child = given[key];
    if (typeof child !== "object" || fields?.includes(key) === false) continue;
    const kept = withoutNulls(child, depth - 1);
    if (child === null ? isList : kept === child) continue;
    if (result === given) result = isList ? Object.assign([], given) : { ...given };
    if (child === null) delete result[key];
    else setOwn(result, key, kept);
  }
  return result as T;
}
