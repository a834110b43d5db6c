import type { CronExpression } from "../model/expression.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { fieldValues } from "../model/values.ts";
import { bitsOf } from "../parse/parse.ts";

const FULL_SIZE = [60, 24, 31, 12, 7];

/**
 * The expression in canonical form, which matches the same times: one space between fields, no
 * leading zeros, sorted values, and ranges for consecutive values. A field with a `*` keeps its
 * items, because `dst: "Once"` treats `*` and a full range such as `0-59` differently.
 *
 * A schedule stays in its dialect, and keeps its items. Names are in capitals, and macros and `H`
 * are replaced by what they stand for.
 *
 * @example formatCron(parseCron("00  9,8,10 * * 01-05")) // "0 8-10 * * 1-5"
 */
export function formatCron(cron: CronExpression | CronSchedule): string {
  const bits = bitsOf(cron);
  if ("expressions" in cron) return cron.canonical;
  const values = fieldValues(bits);
  return bits.source
    .replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, "")
    .split(/[ \t]+/)
    .map((text, index) => {
      const field = values[index] as readonly number[];
      if (!text.includes("*")) return formatValues(field);
      return field.length === FULL_SIZE[index] ? "*" : formatItems(text);
    })
    .join(" ");
}

function formatItems(text: string): string {
  const items = text.replace(/\d+/g, (digits) => String(Number(digits))).split(",");
  return [...new Set(items)].join(",");
}

/**
 * Sorted values as the text of a field, with three or more consecutive ones as a range: `1-3,7`.
 */
export function formatValues(values: readonly number[]): string {
  return rangesOf(values)
    .map(([first, last]) =>
      last === first ? `${first}` : last === first + 1 ? `${first},${last}` : `${first}-${last}`,
    )
    .join(",");
}

/** The ranges of consecutive numbers in a sorted list, as pairs of first and last number. */
export function rangesOf(values: readonly number[]): readonly (readonly [number, number])[] {
  const ranges: [number, number][] = [];
  for (const value of values) {
    const range = ranges[ranges.length - 1];
    if (range && range[1] === value - 1) range[1] = value;
    else ranges.push([value, value]);
  }
  return ranges;
}
