import { isDeepStrictEqual } from "node:util";

/** A stored text as what it holds, or the other value: one that is damaged hides no other. */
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
