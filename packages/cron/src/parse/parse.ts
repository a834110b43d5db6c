import { argumentTypeError, type Diagnostic, type ParseResult } from "@mesh/input";
import { type Bits, FULL_DAYS, FULL_WEEKDAYS } from "../model/bits.ts";
import { CronSyntaxError } from "../model/errors.ts";
import { type CronExpression, expressionOf, storedBits } from "../model/expression.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { diagnose, formatProblem, rangeOf } from "./diagnose.ts";
import { scan } from "./scan.ts";
import { scheduleBits } from "./schedule-bits.ts";

/**
 * The parsed cron expression. `text` has five fields, which must all match: minute, hour, day of
 * month, month and weekday. Throws a `CronSyntaxError` that says what is wrong and how to fix it.
 * For the expressions of other programs, use `parseSchedule`.
 *
 * @example parseCron("0 9 * * 1-5").hour // [9]
 */
export function parseCron(text: string): CronExpression;
export function parseCron(text: string, options?: unknown): CronExpression {
  refuseOptions(options);
  return expressionOf(readBits(text));
}

/**
 * Like `parseCron`, but returns an error as a diagnostic and does not throw it. The only warning is
 * `cron.both-day-fields`: a day must match both day fields. Throws a `TypeError` if `text` is not a
 * string.
 */
export function safeParseCron(text: string): ParseResult<CronExpression>;
export function safeParseCron(text: string, options?: unknown): ParseResult<CronExpression> {
  refuseOptions(options);
  const bits = scan(text);
  if (bits === undefined) return { ok: false, diagnostics: [diagnose(text).diagnostic] };
  const warning = bothDayFields(bits);
  return { ok: true, value: expressionOf(bits), warnings: warning ? [warning] : [] };
}

/** Whether any date can match: `false` for 30 February. It needs no search. */
export function isSatisfiable(cron: CronExpression | CronSchedule): boolean {
  return bitsOf(cron).possible;
}

/**
 * Throws if a strict parser is called with options, which it would otherwise ignore. A number
 * passes, so that `texts.map(parseCron)` works.
 */
export function refuseOptions(options: unknown): void {
  if (options && Object.values(options).some(Boolean)) {
    throw argumentTypeError(
      "no options are allowed: pass a dialect to parseSchedule, and a timeZone to the search",
    );
  }
}

const bitsOfCopies = new WeakMap<object, Bits>();

/** The bit masks of an expression or of a copy of one. Throws a `TypeError` for anything else. */
export function bitsOf(cron: CronExpression | CronSchedule): Bits {
  if (typeof cron !== "object" || cron === null) throw notAnExpression();
  return storedBits(cron) ?? bitsOfCopy(cron);
}

/** The bit masks of a string. Throws a `CronSyntaxError` if it is not an expression. */
function readBits(text: string): Bits {
  const bits = scan(text);
  if (bits !== undefined) return bits;
  const problem = diagnose(text);
  throw new CronSyntaxError(formatProblem(problem, text), problem.diagnostic, problem.field);
}

function bitsOfCopy(cron: CronExpression | CronSchedule): Bits {
  const known = bitsOfCopies.get(cron);
  if (known !== undefined && known.source === cron.source) return known;
  if (typeof cron.source !== "string") throw notAnExpression();
  const bits = "expressions" in cron ? scheduleBits(cron, bitsOf) : readBits(cron.source);
  bitsOfCopies.set(cron, bits);
  return bits;
}

function notAnExpression(): TypeError {
  return argumentTypeError("cron must be an expression that parseCron or parseSchedule returned");
}

/** The warning for an expression that restricts both day fields, else `undefined`. */
function bothDayFields(bits: Bits): Diagnostic | undefined {
  if (bits.dayOfMonth === FULL_DAYS || bits.dayOfWeek === FULL_WEEKDAYS) return undefined;
  return {
    code: "cron.both-day-fields",
    severity: "warning",
    message: "day of month and weekday are both restricted: a day must match both",
    range: rangeOf(bits.source, { text: bits.source, at: 0 }),
    found: bits.source,
    help: "other crons run when either matches; for that, use two schedules",
  };
}
