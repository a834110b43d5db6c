import type { Diagnostic, ParseResult } from "@mesh/input";
import type { Bits } from "../model/bits.ts";
import type { CronExpression } from "../model/expression.ts";
import { FIELDS, type FieldRule } from "../model/field-rules.ts";
import { correctedField } from "./corrected-field.ts";
import { bitsOf, safeParseCron } from "./parse.ts";

/**
 * Like `safeParseCron`, but also rejects an expression that no date can match, with the code
 * `cron.never`. Call it before you store a schedule. The help also says how to write what only
 * other cron programs accept, and a step larger than its field's range gets a warning.
 */
export function admitCron(text: string): ParseResult<CronExpression> {
  const result = safeParseCron(text);
  if (!result.ok) {
    return { ok: false, diagnostics: result.diagnostics.map((one) => advise(text, one)) };
  }
  const never = neverMatches(bitsOf(result.value));
  if (never) return { ok: false, diagnostics: [never] };
  const warning = unreachedStep(text);
  return warning ? { ...result, warnings: [...result.warnings, warning] } : result;
}

/** Whether any date can match: `false` for 30 February. It needs no search. */
export function isSatisfiable(cron: CronExpression): boolean {
  return bitsOf(cron).possible;
}

/** What `@reboot` and `@every` mean, and what there is instead of them. */
export function macroAdvice([macro = "", time = ""]: readonly string[]) {
  if (/^@reboot$/i.test(macro)) {
    const message = "@reboot means when the machine starts, which is not a time of day";
    return { message, help: "start this work when the machine starts" };
  }
  if (!/^@every$/i.test(macro)) return undefined;
  const message = "@every counts from the last start, not from a time of day";
  return { message, help: `write ${timesEvery(time) ?? "times: 0 * * * * is every hour"}` };
}

/** The error for an expression that no date can match, else `undefined`. */
function neverMatches(bits: Bits): Diagnostic | undefined {
  if (bits.possible) return undefined;
  return {
    code: "cron.never",
    severity: "error",
    message: "no date ever matches: none of the months has such a day",
    found: bits.source,
    help: "use a day that exists in one of the months",
  };
}

/** The warning for a step such as `*\/90` that never reaches a second value. */
function unreachedStep(text: string): Diagnostic | undefined {
  const fields = text.trim().split(/[ \t]+/);
  for (const [index, { name, min, max }] of FIELDS.entries()) {
    const [found, step] = /^\*\/(\d+)$/.exec(fields[index] as string) ?? [];
    const count = max - min + 1;
    if (found === undefined || Number(step) <= count) continue;
    const message = `${name} has ${count} values, so ${found} matches only ${min}`;
    const hours = `0 */2 * * * is every 2 hours, ${NINETY_MINUTES} every 90 minutes`;
    const help = index === 0 ? hours : `write ${min} if this is meant`;
    return { code: "cron.step-unreached", severity: "warning", message, found, help };
  }
  return undefined;
}

/** Every 90 minutes, which needs two schedules. */
const NINETY_MINUTES = "0 */3 * * * and 30 1-22/3 * * *";

/**
 * The diagnostic, with what to write instead if the string comes from another cron program. This
 * advice is not in `parseCron`, so that a bundle with only the parser stays small.
 */
function advise(text: string, diagnostic: Diagnostic): Diagnostic {
  const words = text.trim().split(/\s+/);
  const isCount = diagnostic.code === "cron.fields";
  const help = isCount ? helpForCount(words) : helpForField(words, diagnostic);
  return { ...diagnostic, ...(help && { help }), ...macroAdvice(words) };
}

/** The expression for `5m` or `2h`, if an hour or a day is a multiple of it. */
function timesEvery(time: string): string | undefined {
  const [, hours = 0, minutes = 0] = /^(?:(\d+)h)?(?:(\d+)m)?(?:0s)?$/.exec(time) ?? [];
  const all = Number(hours) * 60 + Number(minutes);
  if (all === 0) return undefined;
  if (all === 90) return `two schedules, ${NINETY_MINUTES}`;
  if (all === 1440) return "0 0 * * *";
  if (all < 60 && 60 % all === 0) return `${all === 1 ? "*" : `*/${all}`} * * * *`;
  if (all % 60 !== 0 || 1440 % all !== 0) return undefined;
  return `0 ${all === 60 ? "*" : `*/${all / 60}`} * * *`;
}

const SIXTH_FIELD = /^(?:[\d*?,/#LW-]|sun|mon|tue|wed|thu|fri|sat)+$/i;

/** Help for more than five fields: seconds, a year, or a command after the schedule. */
function helpForCount(words: readonly string[]): string | undefined {
  const [seconds = "", , , , , sixth] = words;
  if (sixth === undefined) return undefined;
  const five = rewrite(words.slice(0, 5));
  const isCommand = !SIXTH_FIELD.test(sixth);
  if (five && isCommand) return `write ${five}: a schedule does not include the command`;
  if (five && words.length === 6 && /^\d{4}/.test(sixth)) return `write ${five}: there is no year`;
  if (words.length > 7) return undefined;
  const fields = words.slice(1, 6).map((word, index) => {
    // Only Quartz has a `?`, and it counts weekdays from 1.
    const isShifted = index === 4 && words.includes("?");
    const field = isShifted ? word.replace(/(?<![/#\d])[1-7]/g, (day) => `${+day - 1}`) : word;
    return field.replace(/^(\d+)\//, `$1-${FIELDS[index]?.max}/`).replace("?", "*");
  });
  const written = rewrite(fields);
  if (!written) return `leave out seconds and years, then check ${fields.join(" ")}`;
  if (/^0+$/.test(seconds)) return `write ${written}: there are no seconds`;
  return `write ${written}: a minute is the shortest step${helpForSeconds(seconds, written)}`;
}

/** Suggests an interval for several runs a minute, with its length if the other fields are `*`. */
function helpForSeconds(seconds: string, otherFields: string): string {
  if (/^\d+$/.test(seconds)) return "";
  const step = seconds === "*" ? "1" : /^(?:\*|0|0-59)\/([1-9]\d?)$/.exec(seconds)?.[1];
  const value = step !== undefined && otherFields === "* * * * *" ? `: ${step}` : "";
  return `; to run a CronJob more often, replace schedule with everySeconds${value}`;
}

/** The same five fields with numbers and without `?` and `#`, if they can be written so. */
function rewrite(fields: readonly string[]): string | undefined {
  const [, , date = "", , weekday = ""] = fields;
  const all = [...fields];
  const [, day = "", nth] = /^(\w+)#([1-5])$/.exec(weekday) ?? [];
  if (nth !== undefined && /^[*?]$/.test(date)) {
    // The third Friday is the Friday from the 15th to the 21st: both day fields must match.
    all[2] = `${Number(nth) * 7 - 6}-${Math.min(Number(nth) * 7, 31)}`;
    all[4] = day;
  }
  // `FRIL` is the last Friday, but would be read as a long name of Friday.
  if (/^\w{1,3}L$/i.test(weekday)) return undefined;
  const written = all.map((field, index) =>
    correctedField(field === "?" ? "*" : field, FIELDS[index] as FieldRule),
  );
  return written.includes(undefined) ? undefined : written.join(" ");
}

/** Help for a field that another program accepts: the whole expression if it has an equivalent. */
function helpForField(words: readonly string[], { code, found = "" }: Diagnostic) {
  if (/[\u2010-\u2015\u2212]/.test(found)) return "write a plain hyphen";
  if (!/name|extension|range$/.test(code)) return undefined;
  const whole = words.length === 5 ? rewrite(words) : undefined;
  return whole === undefined ? helpWithoutEquivalent(found) : `write ${whole}`;
}

function helpWithoutEquivalent(value: string): string | undefined {
  if (value === "L") return "write * and set monthlyPosition: -1 on the CronJob";
  if (/^H\/\d+$/.test(value)) return `write *${value.slice(1)}`;
  if (/^H|~/.test(value)) return "choose a number: nothing is picked at random";
  const [, day = "", sign] = /^(\w+)([LW])$/.exec(value) ?? [];
  if (sign === "L") return "write only the weekday and set monthlyPosition: -1 on the CronJob";
  const date = Number(day);
  if (date > 1 && date < 28) {
    const around = `${date - 1} with 5, ${date + 1} with 1`;
    return `use three schedules: day ${day} with weekday 1-5, ${around}`;
  }
  return /^L|W$/.test(value) ? "let the work check the date" : undefined;
}
