import type { Diagnostic } from "@mesh/input";
import { describeCron } from "../format/describe.ts";
import type { CronSchedule } from "../model/schedule.ts";
import { isSatisfiable } from "../parse/parse.ts";
import { CRON_DIALECTS, readSchedule } from "./read.ts";
import { macroAdvice } from "./steps.ts";

// Advice must not change what a text means, so it never guesses where the text comes from. Each
// dialect reads it, and something is recommended only if all that accept it agree. This is not in
// `parseCron`, so that a bundle with only that parser stays small.

/** The error of the strict parser, with help for a text that was written for another program. */
export function adviseStrict(text: string, error: Diagnostic, takesDialect: boolean): Diagnostic {
  if (error.code === "cron.too-long") return error;
  const words = text.trim().split(/\s+/);
  const readings = readingsOf(text);
  const help =
    helpToRewrite(readings, takesDialect) ?? helpToChoose(readings) ?? helpWithout(words, error);
  return { ...error, ...(help && { help }), ...macroAdvice(words) };
}

/** The error of a dialect. If the fields are laid out as in another, the help names that one. */
export function adviseDialect(text: string, error: Diagnostic): Diagnostic {
  const help = error.found === text.trim() && helpToChoose(readingsOf(text));
  if (!help) return error;
  return { ...error, help: `if it is from another program, ${help}; otherwise ${error.help}` };
}

/** The schedules that the dialects read from a text, by their description. */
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

/** Five strict fields, if they can say what the text means in every dialect. */
function helpToRewrite([only, other]: Readings, takesDialect: boolean): string | undefined {
  if (only === undefined || other !== undefined) return undefined;
  const [meaning, schedules] = only;
  const [shortest] = schedules.flatMap(strictText).sort((a, b) => a.length - b.length);
  if (shortest === undefined) return undefined;
  // With six fields, the writer may have meant a year where the dialect has read seconds.
  const write = `write ${shortest}${schedules[0]?.hasSeconds ? ` (${meaning})` : ""}`;
  return takesDialect ? `${write}; to keep the text as it is, ${setDialect(schedules)}` : write;
}

function strictText({ expressions: [rule, other], seconds, years }: CronSchedule): string[] {
  const isStrict = rule && !other && !rule.monthlyPosition && !years && seconds.at(-1) === 0;
  return isStrict ? [rule.cron.source] : [];
}

function helpToChoose(readings: Readings): string | undefined {
  const [first, second] = readings;
  if (second === undefined) return first && `${setDialect(first[1])}, where it runs ${first[0]}`;
  const each = readings.map(
    ([meaning, all]) => `in ${all.map(({ dialect }) => dialect).join(" and ")} it runs ${meaning}`,
  );
  return `set the dialect that it was written for: ${each.join("; ")}`;
}

const setDialect = (schedules: readonly CronSchedule[]): string =>
  `set dialect to ${schedules.map(({ dialect }) => `"${dialect}"`).join(" or ")}`;

const SIXTH_FIELD = /^(?:[\d*?,/#LWH()-]|sun|mon|tue|wed|thu|fri|sat)+$/i;

/** Help for a text that no dialect accepts. */
function helpWithout(words: readonly string[], { code, found = "" }: Diagnostic): string | false {
  const sixth = words[5];
  if (/[\u2010-\u2015\u2212]/.test(found)) return "write a plain hyphen";
  if (code === "cron.fields" && sixth !== undefined) {
    return SIXTH_FIELD.test(sixth)
      ? "no dialect accepts it either: set the one that it was written for to see why"
      : "remove what follows the five fields: a schedule does not include the command";
  }
  if (code !== "cron.extension") return false;
  if (/^H/.test(found)) return "choose a number, or parse it as cron-parser with a seed";
  if (found.includes("~")) return "choose a number: nothing is picked at random";
  const day = Number(/^(\d+)W$/.exec(found)?.[1]);
  if (day > 1 && day < 28 && words[2] === found && /^[*?]$/.test(words[4] ?? "")) {
    return `use three schedules: day ${day} with weekday 1-5, ${day - 1} with 5, ${day + 1} with 1`;
  }
  return /^L|W$/.test(found) && "let the work check the date";
}
