import { type FieldRule, valueOfName } from "../model/field-rules.ts";
import { stopIn } from "./scan.ts";

/**
 * Rewrites a field in the strict syntax, for the help of an error: names become numbers, Sunday as
 * 7 becomes 0, and a range that wraps around is split. `undefined` if the result is still invalid.
 */
export function correctedField(text: string, rule: FieldRule): string | undefined {
  const isWeekday = rule.max === 6;
  const field = text
    // `FRIL` is the last Friday, not a long name of Friday.
    .replace(/\b(?!\w{3}L\b)[A-Z]{3,}\b/gi, (word) => `${valueOfName(word, rule) ?? word}`)
    .replace(/\b(\d)-0?7\b(?!\/)/g, (range, first) =>
      !isWeekday ? range : first === "0" ? "0-6" : splitRange(first, "0", rule),
    )
    .replace(/\b(\d+)-(\d+)\b(?!\/)/g, (range, first, last) =>
      Number(first) > Number(last) ? splitRange(first, last, rule) : range,
    )
    .replace(/(^|,)0?7(?=,|$)/g, (value, before) => (isWeekday ? `${before}0` : value));
  return stopIn(field, rule) ? undefined : field;
}

/** A range that continues after the greatest value (`22-4`), as two ranges (`22-23,0-4`). */
function splitRange(
  first: string | number,
  last: string | number,
  { min, max }: FieldRule,
): string {
  const span = (from: string | number, to: string | number) =>
    `${from}` === `${to}` ? `${from}` : `${from}-${to}`;
  return `${span(first, max)},${span(min, last)}`;
}
