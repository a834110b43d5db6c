import type { ParseResult } from "@mesh/input";
import { type Bits, storeBits } from "../model/bits.ts";
import { CronSyntaxError } from "../model/errors.ts";
import type { CronExpression } from "../model/expression.ts";
import { minuteValues, valuesOf } from "../model/values.ts";
import { diagnose, explainFault } from "./diagnose.ts";
import { bothDayFields } from "./findings.ts";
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

/** The masks of a text. Throws a `CronSyntaxError` if it is not an expression. */
export function readBits(text: string): Bits {
  const bits = scan(text);
  if (bits !== undefined) return bits;
  const fault = diagnose(text);
  throw new CronSyntaxError(explainFault(fault, text), fault.diagnostic, fault.field);
}

function expressionOf(bits: Bits): CronExpression {
  const expression: CronExpression = {
    source: bits.source,
    minute: minuteValues(bits.minuteLow, bits.minuteHigh),
    hour: valuesOf(bits.hour),
    dayOfMonth: valuesOf(bits.dayOfMonth),
    month: valuesOf(bits.month),
    dayOfWeek: valuesOf(bits.dayOfWeek),
  };
  storeBits(expression, bits);
  return Object.freeze(expression);
}
