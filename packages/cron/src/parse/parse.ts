import { argumentTypeError, type Diagnostic, type ParseResult } from "@mesh/input";
import { type Bits, FULL_DAYS, FULL_WEEKDAYS } from "../model/bits.ts";
import { CronSyntaxError } from "../model/errors.ts";
import { type CronExpression, expressionOf, storedBits } from "../model/expression.ts";
import { diagnose, formatProblem } from "./diagnose.ts";
import { scan } from "./scan.ts";

/**
 * The parsed cron expression. `text` has five fields, which must all match: minute, hour, day of
 * month, month and weekday. Throws a `CronSyntaxError` that says what is wrong and how to fix it.
 *
 * @example parseCron("0 9 * * 1-5").hour // [9]
 */
export function parseCron(text: string): CronExpression {
  return expressionOf(readBits(text));
}

/**
 * Like `parseCron`, but returns an error as a diagnostic and does not throw it. The only warning is
 * `cron.both-day-fields`: a day must match both day fields. Throws a `TypeError` if `text` is not a
 * string.
 */
export function safeParseCron(text: string): ParseResult<CronExpression> {
  const bits = scan(text);
  if (bits === undefined) return { ok: false, diagnostics: [diagnose(text).diagnostic] };
  const warning = bothDayFields(bits);
  return { ok: true, value: expressionOf(bits), warnings: warning ? [warning] : [] };
}

const bitsOfCopies = new WeakMap<object, Bits>();

/** The bit masks of an expression or of a copy of one. Throws a `TypeError` for anything else. */
export function bitsOf(cron: CronExpression): Bits {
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

function bitsOfCopy(cron: CronExpression): Bits {
  const known = bitsOfCopies.get(cron);
  if (known !== undefined && known.source === cron.source) return known;
  if (typeof cron.source !== "string") throw notAnExpression();
  const bits = readBits(cron.source);
  bitsOfCopies.set(cron, bits);
  return bits;
}

function notAnExpression(): TypeError {
  return argumentTypeError("cron must be an expression that parseCron returned, or a copy of one");
}

/** The warning for an expression that restricts both day fields, else `undefined`. */
function bothDayFields(bits: Bits): Diagnostic | undefined {
  if (bits.dayOfMonth === FULL_DAYS || bits.dayOfWeek === FULL_WEEKDAYS) return undefined;
  return {
    code: "cron.both-day-fields",
    severity: "warning",
    message: "day of month and weekday are both restricted: a day must match both",
    found: bits.source,
    help: "other crons run when either matches; for that, use two schedules",
  };
}
