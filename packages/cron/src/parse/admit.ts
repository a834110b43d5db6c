import type { ParseResult } from "@mesh/input";
import { bitsOf, type CronExpression } from "../model/expression.ts";
import { advise, unreachedStep } from "./advice.ts";
import { neverMatches } from "./findings.ts";
import { safeParseCron } from "./parse.ts";

/** Whether any date can match: `false` for 30 February. It needs no search. */
export function isSatisfiable(cron: CronExpression): boolean {
  return bitsOf(cron).possible;
}

/**
 * Like `safeParseCron`, but also rejects an expression that no date can match, with the code
 * `cron.never`. Call it before you store a schedule. The help also says how to write what only
 * other cron programs accept, and a step that is too long to count gets a warning.
 */
export function admitCron(text: string): ParseResult<CronExpression> {
  const result = safeParseCron(text);
  if (!result.ok)
    return { ok: false, diagnostics: result.diagnostics.map((one) => advise(text, one)) };
  const never = neverMatches(bitsOf(result.value));
  if (never) return { ok: false, diagnostics: [never] };
  const warning = unreachedStep(text);
  return warning ? { ...result, warnings: [...result.warnings, warning] } : result;
}
