import * as v from "valibot";

/** Milliseconds since the epoch, from 0 up to the latest instant that a `Date` can hold. */
export const instant = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(8.64e15));
export const text = v.pipe(v.string(), v.maxLength(4096));
export const name = v.pipe(v.string(), v.minLength(1), v.maxLength(253));
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
/** An exit code of any operating system: 32 bits, signed or unsigned. */
export const exitCode = v.pipe(
  v.number(),
  v.safeInteger(),
  v.minValue(-(2 ** 31)),
  v.maxValue(2 ** 32 - 1),
);

/**
 * A map of names to strings. The `record` of valibot is not used, because it silently removes names
 * such as `constructor`.
 */
export const stringMap = (longest: number) =>
  v.custom<Readonly<Record<string, string>>>(
    (value) =>
      typeof value === "object" &&
      value !== null &&
      !Array.isArray(value) &&
      Object.entries(value).every(
        ([key, text]) =>
          key.length >= 1 &&
          key.length <= 253 &&
          typeof text === "string" &&
          text.length <= longest,
      ),
    "must be a map of strings",
  );

/** A list whose length is checked before anything in it, so that a long one costs nothing. */
export function list<Item extends v.GenericSchema>(item: Item, most: number) {
  const isShort = (value: unknown): boolean => !Array.isArray(value) || value.length <= most;
  const first = v.custom<unknown[]>(isShort, `must have at most ${most} items`);
  return v.pipe(first, v.array(item), v.maxLength(most)); // The last is for who reads the schema.
}
