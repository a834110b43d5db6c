import type { Diagnostic } from "@mesh/input";
import { describeCron } from "../format/describe.ts";
import { join } from "../format/describe-words.ts";
import type { CronDialect, CronSchedule } from "../model/schedule.ts";
import { USE_DIALECT } from "../parse/diagnose.ts";
import { characterMistake, type FieldCount, spaceHelp } from "../parse/mistakes.ts";
import { isSatisfiable } from "../parse/parse.ts";
import { extensionHelp } from "./fields.ts";
import { CRON_DIALECTS, readSchedule } from "./read.ts";
import { macroAdvice } from "./steps.ts";

// Help for an expression that was written for another cron program. The help must not change what
// the text means, so it never guesses the program: every dialect parses the text, and a rewrite is
// suggested only if all that accept it agree. This is separate from `parseCron`, so that a bundle
// with only that parser stays small.

/** The error of the strict parser, with help for a text that was written for another program. */
export function adviseStrict(text: string, error: Diagnostic, takesDialect: boolean): Diagnostic {
  if (error.code === "cron.too-long") return error;
  const words = text.trim().split(/\s+/);
  const readings = readingsOf(text);
  const help =
    helpToRewrite(readings, takesDialect) ?? helpToChoose(readings) ?? helpWithout(words, error);
  return { ...error, ...(help && { help }), ...macroAdvice(words) };
}

/**
 * Improves the help of a dialect's error: if another dialect accepts the text, the help names that
 * dialect and says what the text means there.
 */
export function adviseDialect(text: string, dialect: CronDialect, error: Diagnostic): Diagnostic {
  if (error.code === "crontab.too-long") return error;
  const words = text.trim().split(/\s+/);
  const other = helpToChoose(readingsOf(text));
  const space = spaceHelpIn(text.trim(), dialect);
  const help = other
    ? `if it is from another program, ${other}; otherwise ${space ?? error.help}`
    : (space ?? (error.code === "crontab.fields" && hasCommand(words) && REMOVE_COMMAND));
  return { ...error, ...(help && { help }), ...macroAdvice(words) };
}

const FIELD_COUNTS: Readonly<Record<CronDialect, FieldCount>> = {
  "cron-parser": [5, 6],
  vixie: [5, 5],
  kubernetes: [5, 5],
  quartz: [6, 7],
  eventbridge: [6, 6],
  cloudflare: [5, 5],
  spring: [6, 6],
};

/**
 * The help for a space inside a field. `undefined` if there is none, or if the text has a macro, a
 * time zone prefix or an invalid character instead.
 */
function spaceHelpIn(text: string, dialect: CronDialect): string | undefined {
  if (/^(?:@|(?:CRON_)?TZ=)/i.test(text) || characterMistake(text, 0)) return undefined;
  const fields = dialect === "eventbridge" ? text.replace(/^cron\((.*)\)$/, "$1") : text;
  return spaceHelp(fields, FIELD_COUNTS[dialect], (joined) => readSchedule(joined, dialect).ok);
}

/** The schedules that the dialects parse from one text, grouped by their English description. */
type Readings = readonly (readonly [meaning: string, schedules: readonly CronSchedule[]])[];

function readingsOf(text: string): Readings {
  const byMeaning = new Map<string, readonly CronSchedule[]>();
  for (const dialect of CRON_DIALECTS) {
    const result = readSchedule(text, dialect);
    if (!result.ok || !isSatisfiable(result.value)) continue;
    const meaning = describeCron(result.value)
      .slice(0, -1)
      .replace(/^./, (first) => first.toLowerCase());
    byMeaning.set(meaning, [...(byMeaning.get(meaning) ?? []), result.value]);
  }
  return [...byMeaning];
}

/**
 * Help that gives the equivalent five strict fields. `undefined` if the dialects disagree on what
 * the text means, or if five strict fields cannot express it.
 */
function helpToRewrite([only, other]: Readings, takesDialect: boolean): string | undefined {
  if (only === undefined || other !== undefined) return undefined;
  const [meaning, schedules] = only;
  const shortest = shortestStrictText(schedules);
  if (shortest === undefined) return undefined;
  // State the assumption: the dialect read the first of six fields as seconds, but the user may
  // have meant the last as a year.
  const assumption = schedules[0]?.hasSeconds ? ` (${meaning}) if the first field is seconds` : "";
  const write = `write ${shortest}${assumption}`;
  return takesDialect ? `${write}; to keep the text as it is, ${setDialect(schedules)}` : write;
}

const shortestStrictText = (schedules: readonly CronSchedule[]): string | undefined =>
  schedules.flatMap(strictText).sort((a, b) => a.length - b.length)[0];

function strictText({ expressions: [rule, other], seconds, years }: CronSchedule): string[] {
  const isStrict = rule && !other && !rule.monthlyPosition && !rule.monthDay;
  return isStrict && !years && seconds.at(-1) === 0 ? [rule.cron.source] : [];
}

function helpToChoose(readings: Readings): string | undefined {
  const [first, second] = readings;
  if (second === undefined) return first && `${setDialect(first[1])}, where it runs ${first[0]}`;
  const each = readings.map(([meaning, all]) => {
    const names = join(all.map(({ dialect }) => `${dialect}`));
    const strict = shortestStrictText(all);
    return `in ${names} it runs ${meaning}${strict ? ` (without a dialect: ${strict})` : ""}`;
  });
  return `set the dialect that it was written for: ${each.join("; ")}`;
}

const setDialect = (schedules: readonly CronSchedule[]): string =>
  `set dialect to ${schedules.map(({ dialect }) => `"${dialect}"`).join(" or ")}`;

const SIXTH_FIELD = /^(?:[\d*?,/#LWH()-]|sun|mon|tue|wed|thu|fri|sat)+$/i;

const REMOVE_COMMAND =
  "remove what follows the five fields: a schedule does not include the command";

const hasCommand = (words: readonly string[]): boolean => !SIXTH_FIELD.test(words[5] ?? "*");

/** Help for a text that no dialect accepts. */
function helpWithout(words: readonly string[], error: Diagnostic): string | false {
  const { code, found = "", help } = error;
  if (help !== USE_DIALECT) return false;
  if (code === "cron.fields" && hasCommand(words)) return REMOVE_COMMAND;
  if (code === "cron.extension" && /^[HL]|W$|~/.test(found)) return extensionHelp(found);
  return "no dialect accepts it either: set the one that it was written for to see why";
}
