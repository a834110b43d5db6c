import type { Diagnostic } from "@mesh/input";
import { describeCron } from "../format/describe.ts";
import { join } from "../format/describe-words.ts";
import type { CronDialect, CronSchedule } from "../model/schedule.ts";
import { USE_DIALECT } from "../parse/diagnose.ts";
import { characterMistake, type FieldCount, isReplacement, spaceHelp } from "../parse/mistakes.ts";
import { isSatisfiable } from "../parse/parse.ts";
import { extensionFix } from "./fields.ts";
import { CRON_DIALECTS, readSchedule } from "./read.ts";
import { macroWording } from "./steps.ts";

// Help and advice for an expression that was written for another cron program. The help is for the
// person who typed it, so it only changes the text. The advice names dialects and other settings.
//
// Every dialect parses the text, and a rewrite of the whole text either has the meaning on which
// they all agree, or states its meaning. This is separate from `parseCron`, so that a bundle with
// only that parser stays small.

/** The error of the strict parser, improved for a text that was written for another program. */
export function adviseStrict(text: string, error: Diagnostic): Diagnostic {
  if (error.code === "cron.too-long") return error;
  const words = text.trim().split(/\s+/);
  const readings = readingsOf(text);
  const fix =
    fixByRewriting(readings) ?? fixByChoosing(readings, error) ?? fixWithout(words, error);
  return withFix(error, macroWording(words) ?? fix);
}

/**
 * Improves a dialect's error: if another dialect accepts the text, the advice names that dialect
 * and says what the text means there.
 */
export function adviseDialect(text: string, dialect: CronDialect, error: Diagnostic): Diagnostic {
  if (error.code === "crontab.too-long") return error;
  const words = text.trim().split(/\s+/);
  const other = adviceToChoose(readingsOf(text));
  const isCommand = !other && error.code === "crontab.fields" && hasCommand(words);
  const help = spaceHelpIn(text.trim(), dialect) ?? (isCommand ? REMOVE_COMMAND : error.help);
  const advice = other ? `if it is from another program, ${other}` : error.advice;
  const macro = macroWording(words, (fields) => inDialect(fields, dialect));
  return withFix(error, macro ?? { help, advice });
}

/** The help and the advice that replace those of an error. */
interface Fix {
  readonly message?: string;
  readonly help?: string | undefined;
  readonly advice?: string | undefined;
}

function withFix({ advice: _, ...error }: Diagnostic, fix: Fix): Diagnostic {
  const { message = error.message, help, advice } = fix;
  return { ...error, message, ...(help && { help }), ...(advice && { advice }) };
}

/** Five fields whose weekday is `*`, in the syntax of a dialect. */
function inDialect(fields: string, dialect: CronDialect): string {
  if (dialect === "quartz") return `0 ${fields.slice(0, -1)}?`;
  if (dialect === "eventbridge") return `${fields.slice(0, -1)}? *`;
  return dialect === "spring" ? `0 ${fields}` : fields;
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
function fixByRewriting([only, other]: Readings): Fix | undefined {
  if (only === undefined || other !== undefined) return undefined;
  const [meaning, schedules] = only;
  const shortest = shortestStrictText(schedules);
  if (shortest === undefined) return undefined;
  // State the assumption: the dialect read the first of six fields as seconds, but the user may
  // have meant the last as a year.
  const assumption = schedules[0]?.hasSeconds ? ` (${meaning}) if the first field is seconds` : "";
  const advice = `to keep the text as it is, ${setDialect(schedules)}`;
  return { help: `write ${shortest}${assumption}`, advice };
}

/**
 * The fix for a text that dialects accept but that has no single rewrite. The strict parser's own
 * replacement stands, such as 0 for the weekday 7. Otherwise the help offers each meaning that five
 * strict fields can express.
 */
function fixByChoosing(readings: Readings, { help }: Diagnostic): Fix | undefined {
  const advice = adviceToChoose(readings);
  if (advice === undefined) return undefined;
  const choices = readings.flatMap(([meaning, schedules]) => {
    const strict = shortestStrictText(schedules);
    return strict ? `${strict} to run ${meaning}` : [];
  });
  const hasChoices = choices.length > 0 && !isReplacement(help);
  return { help: hasChoices ? `write ${choices.join(", or ")}` : help, advice };
}

const shortestStrictText = (schedules: readonly CronSchedule[]): string | undefined =>
  schedules.flatMap(strictText).sort((a, b) => a.length - b.length)[0];

function strictText({ expressions: [rule, other], seconds, years }: CronSchedule): string[] {
  const isStrict = rule && !other && !rule.monthlyPosition && !rule.monthDay;
  return isStrict && !years && seconds.at(-1) === 0 ? [rule.cron.source] : [];
}

function adviceToChoose(readings: Readings): string | undefined {
  const [first, second] = readings;
  if (second === undefined) return first && `${setDialect(first[1])}, where it runs ${first[0]}`;
  const each = readings.map(
    ([meaning, all]) => `in ${join(all.map(({ dialect }) => `${dialect}`))} it runs ${meaning}`,
  );
  return `set the dialect that it was written for: ${each.join("; ")}`;
}

const setDialect = (schedules: readonly CronSchedule[]): string =>
  `set dialect to ${schedules.map(({ dialect }) => `"${dialect}"`).join(" or ")}`;

const SIXTH_FIELD = /^(?:[\d*?,/#LWH()-]|sun|mon|tue|wed|thu|fri|sat)+$/i;

const REMOVE_COMMAND =
  "remove what follows the five fields: a schedule does not include the command";

const hasCommand = (words: readonly string[]): boolean => !SIXTH_FIELD.test(words[5] ?? "*");

/** The fix for a text that no dialect accepts. */
function fixWithout(words: readonly string[], error: Diagnostic): Fix {
  const { code, found = "", help = "", advice } = error;
  if (advice !== USE_DIALECT) return error;
  if (code === "cron.fields" && hasCommand(words)) return { help: REMOVE_COMMAND };
  if (code === "cron.extension" && /^[HL]|W$|~/.test(found)) return extensionFix(found, help);
  return { advice: "no dialect accepts it either: set the one that it was written for to see why" };
}
