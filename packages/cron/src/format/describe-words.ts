import { rangesOf } from "./format.ts";

/** The values of a field, ascending. */
export type Values = readonly number[];

/** The values by name, with three or more consecutive ones as a range: "1 through 5 and 9". */
export function list(
  values: Values,
  name: (value: number) => string = String,
  conjunction = "and",
): string {
  const parts = rangesOf(values).flatMap(([from, to]) => {
    if (to > from + 1) return `${name(from)} through ${name(to)}`;
    return to > from ? [name(from), name(to)] : name(from);
  });
  return join(parts, conjunction);
}

/** "a, b and c". */
export function join(parts: readonly string[], conjunction = "and"): string {
  if (parts.length < 2) return parts.join("");
  return `${parts.slice(0, -1).join(", ")} ${conjunction} ${parts.at(-1)}`;
}

/** "1 day" or "2 days". */
export function count(value: number, unit: string): string {
  return `${value} ${unit}${value === 1 ? "" : "s"}`;
}

/**
 * A duration in English: "2 hours" or "90 seconds". Hours are the largest unit, because a calendar
 * day does not always have 24 hours.
 */
export function duration(seconds: number): string {
  if (seconds % 3600 === 0) return count(seconds / 3600, "hour");
  return seconds % 60 === 0 ? count(seconds / 60, "minute") : count(seconds, "second");
}

/** "every minute" or "every 2 hours". */
export function every(seconds: number): string {
  return `every ${duration(seconds).replace(/^1 /, "")}`;
}

/** "1st", "12th" or "23rd". */
export function ordinal(value: number): string {
  const suffix = value > 10 && value < 14 ? undefined : ["st", "nd", "rd"][(value % 10) - 1];
  return `${value}${suffix ?? "th"}`;
}

/** Like `ordinal`, but small numbers are spelled out. */
export function ordinalWord(value: number): string {
  return ["first", "second", "third", "fourth", "fifth", "sixth"][value - 1] ?? ordinal(value);
}

/** The distance between neighbours, if there are at least `minCount` evenly spaced values. */
export function stepOf(values: Values, minCount = 2): number | undefined {
  const [first = 0, second = 0] = values;
  const step = second - first;
  const isEven = values.every((value, index) => value === first + index * step);
  return isEven && values.length >= minCount ? step : undefined;
}

/** The first and the last value. */
export function endsOf(values: Values): readonly [number, number] {
  return [values[0] as number, values.at(-1) as number];
}
