import type { CronExpression } from "./expression.ts";

/**
 * A cron program whose syntax and semantics a schedule can use instead of the strict five fields.
 */
export type CronDialect =
  "cron-parser" | "vixie" | "kubernetes" | "quartz" | "eventbridge" | "cloudflare" | "spring";

/** An expression, and the one day of each month to which it is restricted, if any. */
export interface DayRule {
  /** The rule's minutes, hours and days, as a strict five-field expression. */
  readonly cron: CronExpression;
  /** Selects one of each month's matching days, counted from the end: -1 is the last. */
  readonly monthlyPosition?: number;
  /**
   * Instead of a position, a date of the month, which the expression must match too. A negative one
   * counts from the end. With `nearestWeekday`, it moves from a weekend to the nearest Friday or
   * Monday of the same month.
   */
  readonly monthDay?: { readonly date: number; readonly nearestWeekday: boolean };
}

/** The meaning of a schedule's text, in strict expressions. */
export interface Recurrence {
  /** The schedule occurs on a day that any rule selects. The rules differ only in their days. */
  readonly expressions: readonly DayRule[];
  /** The seconds of each matching minute, ascending. */
  readonly seconds: readonly number[];
  /** The years in which the schedule occurs, ascending. Absent for every year. */
  readonly years?: readonly number[];
}

/**
 * A parsed expression of any dialect. It is plain data, so you can also use an unchanged copy of it
 * (spread, `structuredClone`, JSON).
 */
export interface CronSchedule extends Recurrence {
  /** The text that was parsed, unchanged. */
  readonly source: string;
  /** The dialect in which the text was parsed. Absent for a strict five-field expression. */
  readonly dialect?: CronDialect;
  /** What `formatCron` returns. */
  readonly canonical: string;
  /** Whether the text has a field for seconds. */
  readonly hasSeconds: boolean;
}
