import { isDeepStrictEqual } from "node:util";

/** Parses stored JSON, or returns the fallback, so that one damaged row does not fail a list. */
export function readStored<T>(text: string | undefined, otherwise: T): T {
  try {
    return text === undefined ? otherwise : (JSON.parse(text) as T);
  } catch {
    return otherwise;
  }
}

/** Whether two values are equal as JSON, ignoring key order and undefined fields. */
export function isSameJson(a: object, b: object): boolean {
  return isDeepStrictEqual(JSON.parse(JSON.stringify(a)), JSON.parse(JSON.stringify(b)));
}
