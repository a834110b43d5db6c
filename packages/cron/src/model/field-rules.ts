export type CronField = "minute" | "hour" | "dayOfMonth" | "month" | "dayOfWeek";

/** The name of a field and the values that it allows. */
export interface FieldRule {
  readonly key: CronField;
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The names that other cron programs accept for `min`, `min + 1` …, three letters each. */
  readonly names?: string;
}

/** The five fields of a strict expression in their order, with their limits. */
export const FIELDS: readonly [FieldRule, FieldRule, FieldRule, FieldRule, FieldRule] = [
  { key: "minute", name: "minute", min: 0, max: 59 },
  { key: "hour", name: "hour", min: 0, max: 23 },
  { key: "dayOfMonth", name: "day of month", min: 1, max: 31 },
  { key: "month", name: "month", min: 1, max: 12, names: "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC" },
  { key: "dayOfWeek", name: "weekday", min: 0, max: 6, names: "SUNMONTUEWEDTHUFRISAT" },
];

/** The order of the fields, as messages show it. */
export const FIELD_ORDER = "minute, hour, day of month, month, weekday";

/** The number that a name stands for in a field, `undefined` if the field has no such name. */
export function valueOfName(word: string, { names = "", min }: FieldRule): number | undefined {
  const index = names.indexOf(word.slice(0, 3).toUpperCase());
  return index >= 0 && index % 3 === 0 ? index / 3 + min : undefined;
}

/** The five fields that a macro of other cron programs stands for. */
export const MACROS: Readonly<Record<string, string>> = {
  "@hourly": "0 * * * *",
  "@daily": "0 0 * * *",
  "@midnight": "0 0 * * *",
  "@weekly": "0 0 * * 0",
  "@monthly": "0 0 1 * *",
  "@yearly": "0 0 1 1 *",
  "@annually": "0 0 1 1 *",
};
