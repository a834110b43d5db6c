import { type FieldRule, valueOfName } from "../model/field-rules.ts";
import { correctedField } from "../parse/corrected-field.ts";
import { characterMistake, invalidItemHelp, REMOVE_ZEROS, valuesHelp } from "../parse/mistakes.ts";
import { CLOUDFLARE, CRON_PARSER, type Dialect } from "./dialect.ts";
import type { AddNote, Note, Part } from "./notes.ts";
import { unreachedStep } from "./steps.ts";

/**
 * The values that a dialect reads from a field, sorted and with Sunday as 0. Adds an error note and
 * returns `undefined` if the dialect rejects the field, or if it has `L`, `W`, `#` or `H`.
 */
export function readField(
  field: Part,
  rule: FieldRule,
  dialect: Dialect,
  addNote: AddNote,
): readonly number[] | undefined {
  const values = new Set<number>();
  let { at } = field;
  for (const text of field.text.split(",")) {
    if (dialect.name === CLOUDFLARE.name && text === "*" && field.text !== "*") {
      const message = `${rule.name} has * in a list, which is not every value in Cloudflare`;
      return addNote(
        { text, at },
        { code: "syntax", message, help: "write * alone, or remove it" },
      );
    }
    const found = readItem({ text, at }, rule, dialect, addNote);
    if (found === undefined) return undefined;
    for (const value of found) values.add(value);
    at += text.length + 1;
  }
  return [...values].sort((a, b) => a - b);
}

function readItem(
  item: Part,
  rule: FieldRule,
  dialect: Dialect,
  addNote: AddNote,
): readonly number[] | undefined {
  const match = dialect.item.exec(item.text);
  if (match === null) return addNote(item, syntaxNote(item.text, rule, dialect));
  const { name, min, max } = rule;
  const [, , from = "", to, by] = match;
  const [first, last] = boundsOf(match, rule, dialect);
  if (first === undefined || last === undefined) {
    const value = first === undefined ? from : to;
    const sunday = rule.key === "dayOfWeek" ? `, where Sunday is ${min}` : "";
    const corrected = max === 6 && correctedField(item.text, rule);
    const help = corrected ? `write ${corrected}` : `use a value from ${min} to ${max}${sunday}`;
    const allowed = [`${min}-${max}`];
    return addNote(item, {
      code: "range",
      message: `${name} value ${value} is out of range`,
      help,
      allowed,
    });
  }
  const step = Number(by ?? 1);
  if (step === 0) {
    const message = `${name} has a step of 0`;
    return addNote(item, { code: "step", message, help: "use a step of 1 or more" });
  }
  if (from !== "" && to === undefined && by !== undefined && !dialect.stepsFromValue) {
    return addNote(item, {
      code: "step-on-value",
      message: `${name} has a step after a single value, which ${dialect.name} refuses`,
      help: `write ${from} for this value only, or ${from}-${max}/${by} for steps from it`,
    });
  }
  const isWeekend = dialect.endsAtSunday && rule.key === "dayOfWeek" && last === 0 && !by;
  if (last < first && !dialect.wraps && !isWeekend) {
    const corrected = name !== "year" && correctedField(item.text, rule);
    const why =
      dialect.name === CLOUDFLARE.name
        ? "wraps around, and Cloudflare can then run at a value outside it"
        : `is in the wrong order for ${dialect.name}`;
    return addNote(item, {
      code: "range-order",
      message: `${name} range ${item.text} ${why}`,
      help: corrected ? `write ${corrected}` : "list the values that are meant",
    });
  }
  const warning = unreachedStep(item.text, rule, first);
  if (warning) addNote(item, warning);
  return expandRange(first, last, step, rule);
}

/** The first and the last value of an item. Each is `undefined` if it is invalid for the field. */
function boundsOf(
  [, every, from = "", to, by]: RegExpExecArray,
  rule: FieldRule,
  dialect: Dialect,
): readonly [number | undefined, number | undefined] {
  const startsOnMonday = dialect.startsOnMonday && rule.key === "dayOfWeek";
  if (every !== undefined) return [startsOnMonday ? 1 : rule.min, rule.max];
  const read = (word: string) => (startsOnMonday && /^SUN$/i.test(word) ? 7 : valueIn(word, rule));
  const first = read(from);
  if (to === undefined) return [first, by ? rule.max : first];
  return [startsOnMonday && first === 7 ? 0 : first, read(to)];
}

function valueIn(word: string, rule: FieldRule): number | undefined {
  const value = /\d/.test(word) ? Number(word) : valueOfName(word, rule);
  return value !== undefined && value >= rule.min && value <= rule.max ? value : undefined;
}

/** Every `step`th value from `first` to `last`, wrapping around if `last` is less than `first`. */
function expandRange(first: number, last: number, step: number, { key, min, max }: FieldRule) {
  const size = max - min + 1;
  const values: number[] = [];
  for (let value = first; value <= (last < first ? last + size : last); value += step) {
    const offset = (value - min) % size;
    values.push(key === "dayOfWeek" ? offset % 7 : offset + min);
  }
  return values;
}

/**
 * What to do about an item with `H`, `~`, `L`, `W` or `#` that is not accepted. `help` says which
 * values the field takes.
 */
export function extensionFix(item: string, help: string): Pick<Note, "help" | "advice"> {
  if (/^H/i.test(item)) return { help: CHOOSE, advice: "parse it as cron-parser with a seed" };
  if (item.includes("~")) return { help: `${CHOOSE}: nothing is picked at random` };
  return { help, advice: "set a dialect that has it, or select the day with monthlyPosition" };
}

const CHOOSE = "choose a number";

function syntaxNote(text: string, rule: FieldRule, dialect: Dialect): Note {
  const { name, key } = rule;
  if (dialect.name === CRON_PARSER.name && /^H(\(\d+-\d+\))?(\/\d+)?$/.test(text)) {
    return {
      code: "no-equal",
      message: `${name} has ${text}, which needs a seed`,
      help: CHOOSE,
      advice: "pass a seed to parseSchedule; formatCron then gives a text that you can store",
    };
  }
  const short = withShortNames(text, rule);
  if (short !== text) {
    const message = `${name} has ${text}, but a name has three letters`;
    const isValid =
      dialect.positions?.weekday.test(short) ||
      readItem({ text: short, at: 0 }, rule, dialect, () => undefined);
    return { code: "syntax", message, help: isValid ? `write ${short}` : "shorten the name" };
  }
  if (/[#~]|^L|^H\b|\d[LW]$|^[a-z]{3}L$/i.test(text)) {
    const forms = key.startsWith("day") && !/^H|~/i.test(text) && dialect.positions?.forms;
    const fix = forms ? { help: `use ${forms}` } : extensionFix(text, valuesHelp(rule));
    return {
      code: "no-equal",
      message: `${name} has ${text}, which is not supported here`,
      ...fix,
    };
  }
  const found = text === "" ? "an empty item" : `${text}, which ${dialect.name} does not know`;
  return { code: "syntax", message: `${name} has ${found}`, help: syntaxHelp(text) };
}

/** Shortens names to three letters: `Monday-Friday` to `MON-FRI`. The `L` of `FRIL` is kept. */
function withShortNames(item: string, rule: FieldRule): string {
  const longName = rule.key === "dayOfWeek" ? /\b[a-z]{3}[a-km-z]+/gi : /\b[a-z]{4,}/gi;
  return item.replace(longName, (word) =>
    valueOfName(word, rule) === undefined ? word : word.slice(0, 3).toUpperCase(),
  );
}

function syntaxHelp(item: string): string {
  if (item === "?") return "write * for every value";
  if (/\d{5}/.test(item)) return REMOVE_ZEROS;
  if (/[a-z]{3}.*[\d/]|\d-[a-z]{3}/i.test(item)) return "write this item with numbers only";
  return characterMistake(item, 0)?.help ?? invalidItemHelp(item);
}
