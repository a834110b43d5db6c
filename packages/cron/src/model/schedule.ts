import type { CronExpression } from "./expression.ts";

/** A program whose reading of cron expressions a schedule can choose. */
export type CronDialect =
  | "cron-parser"
  | "vixie"
  | "kubernetes"
  | "quartz"
  | "eventbridge"
  | "cloudflare"
  | "spring";

/** An expression, and the one day of each month to which it is restricted, if any. */
export interface DayRule {
  /** Its minutes, hours and days, in the strict grammar. */
  readonly cron: CronExpression;
  /** Counted from the end of the expression's matching days: -1 is the last. */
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
  /** A day matches if one of these selects it. They differ only in their two day fields. */
  readonly expressions: readonly DayRule[];
  /** The seconds of each matching minute, ascending. */
  readonly seconds: readonly number[];
  /** The years in which it occurs, ascending. Absent for every year. */
  readonly years?: readonly number[];
  /** The default of `dst` in searches and stored schedules: the nearest to the dialect's rule. */
  readonly dst: "Literal" | "Once";
}

/**
 * A parsed expression of any dialect. It is plain data, so you can also use an unchanged copy of it
 * (spread, `structuredClone`, JSON).
 */
export interface CronSchedule extends Recurrence {
  /** The text that was parsed, unchanged. */
  readonly source: string;
  /** Absent for the five strict fields. */
  readonly dialect?: CronDialect;
  /** What `formatCron` returns. */
  readonly canonical: string;
  /** Whether the text has a field for seconds. */
  readonly hasSeconds: boolean;
  /** @deprecated Always `false`: `dst` alone decides what happens to a time that is skipped. */
  readonly skipsGaps: boolean;
}
