import type { Diagnostic } from "@mesh/input";
import {
  type CronField,
  FIELD_ORDER,
  FIELDS,
  type FieldRule,
  MACROS,
  valueOfName,
} from "../model/field-rules.ts";
import { correctedField } from "./corrected-field.ts";
import {
  characterMistake,
  invalidItemHelp,
  isReplacement,
  REMOVE_ZEROS,
  REMOVE_ZONE,
  SHORTEN,
  spaceHelp,
  valuesHelp,
} from "./mistakes.ts";
import { MAX_LENGTH, type Stop, scan, stopIn } from "./scan.ts";

/** A syntax error: its diagnostic, and the details that only `CronSyntaxError` has. */
export interface Problem {
  readonly diagnostic: Diagnostic;
  readonly field?: CronField;
  /** The rule that the marked part breaks. The message shows it next to the caret. */
  readonly why: string;
}

/** A part of the text and its offset in the text. */
interface Part {
  readonly text: string;
  readonly at: number;
}

/** The wording of a problem. `found` defaults to the text of the marked part. */
interface Wording {
  readonly code: string;
  readonly message: string;
  readonly why: string;
  readonly help: string;
  readonly advice?: string;
  readonly found?: string;
  readonly allowed?: readonly string[];
}

export const USE_DIALECT = "use parseSchedule with the dialect that it was written for";

type Report = (part: Part, wording: Wording, field?: FieldRule) => Problem;

/**
 * The first problem of an invalid cron expression. It checks, in this order: the length,
 * the characters, macros, a time zone prefix, the number of fields, then the fields from left to
 * right. Speed does not matter here: the parser has already refused the text.
 */
export function diagnose(text: string): Problem {
  const report: Report = (part, { code, why, ...wording }, field) => {
    const diagnostic: Diagnostic = {
      code: `cron.${code}`,
      severity: "error",
      range: rangeOf(text, part),
      found: part.text,
      ...wording,
    };
    return field ? { diagnostic, field: field.key, why } : { diagnostic, why };
  };
  if (text.length > MAX_LENGTH) {
    const size = `${text.length}`;
    return report(
      { text: text.slice(MAX_LENGTH), at: MAX_LENGTH },
      {
        code: "too-long",
        message: `the text has ${size} characters`,
        why: `the limit is ${MAX_LENGTH}`,
        help: SHORTEN,
        found: size,
      },
    );
  }
  const start = text.length - text.replace(/^[ \t\r\n]+/, "").length;
  const whole = { text: text.slice(start).replace(/[ \t\r\n]+$/, ""), at: start };
  return (
    characterProblem(whole, report) ?? prefixProblem(whole, report) ?? fieldsProblem(whole, report)
  );
}

const MAX_SHOWN = 60;

/**
 * The error message for a problem, in four parts: what is wrong, where (the text with carets under
 * the problem), why, and how to fix it. It shows at most 60 characters of the text.
 */
export function formatProblem({ diagnostic, why }: Problem, text: string): string {
  const { message, range, help, advice } = diagnostic;
  const start = range ? range.start.offset : 0;
  const end = range ? range.end.offset : 0;
  const from = start > MAX_SHOWN / 2 && text.length > MAX_SHOWN ? start - MAX_SHOWN / 2 : 0;
  const shown = text.slice(from, from + MAX_SHOWN).replace(/[\t\r\n]/g, " ");
  const carets = "^".repeat(Math.max(1, Math.min(end, from + MAX_SHOWN) - start));
  const mark = `${" ".repeat(start - from)}${carets} ${why}`;
  const fix = `help: ${help}${advice ? `\nadvice: ${advice}` : ""}`;
  return `${message}\n  ${shown.trimEnd()}\n  ${mark}\n${fix}`;
}

function characterProblem(whole: Part, report: Report): Problem | undefined {
  const mistake = characterMistake(whole.text, whole.at);
  if (mistake === undefined) return undefined;
  const { text, at, ...wording } = mistake;
  return report({ text, at }, { code: "syntax", ...wording });
}

function prefixProblem(whole: Part, report: Report): Problem | undefined {
  const word = (/^\S*/.exec(whole.text) as RegExpExecArray)[0];
  const part = { text: word, at: whole.at };
  if (word.startsWith("@")) {
    return report(part, {
      code: "macro",
      message: `${word} is a macro`,
      why: "macros are not supported",
      help: `write ${MACROS[word.toLowerCase()] ?? `the five fields: ${FIELD_ORDER}`}`,
    });
  }
  if (/^(CRON_)?TZ=/i.test(word)) {
    return report(part, {
      code: "timezone-prefix",
      message: `${word} sets a time zone`,
      why: "only the five fields are allowed",
      ...REMOVE_ZONE,
    });
  }
  return undefined;
}

function fieldsProblem(whole: Part, report: Report): Problem {
  const fields = split(whole, /[ \t]+/g);
  const count = whole.text === "" ? 0 : fields.length;
  if (count !== 5) return countProblem(whole, fields, count, report);
  // If both day fields are restricted, a replacement states its condition: other cron programs run
  // when either field matches, so the strict form would run on different days.
  const hasBothDays = [2, 4].every((index) => /\w/.test((fields[index] as Part).text));
  const inField: Report = (part, wording, rule) => {
    if (!hasBothDays || !isReplacement(wording.help)) return report(part, wording, rule);
    const help = `${wording.help} if a day must match both day fields; otherwise use two schedules`;
    return report(part, { ...wording, help, advice: USE_DIALECT }, rule);
  };
  const problems = fields.map((field, index) => {
    const rule = FIELDS[index] as FieldRule;
    const stop = stopIn(field.text, rule);
    return stop && fieldProblem(field, rule, stop, inField);
  });
  return problems.find((problem) => problem !== undefined) as Problem;
}

function countProblem(
  whole: Part,
  fields: readonly Part[],
  count: number,
  report: Report,
): Problem {
  const first = fields[5] ?? whole;
  const space = spaceHelp(whole.text, [5, 5], (joined) => scan(joined) !== undefined);
  return report(
    { text: whole.text.slice(first.at - whole.at), at: first.at },
    {
      code: "fields",
      message: `expected 5 fields, found ${count}`,
      why: FIELD_ORDER,
      help: space ?? `write five fields: ${FIELD_ORDER}`,
      ...(count > 5 && !space && { advice: USE_DIALECT }),
      found: `${count}`,
      allowed: ["5"],
    },
  );
}

/** The problem in a field, from the position and the reason at which the scanner stopped. */
function fieldProblem(
  field: Part,
  rule: FieldRule,
  { why, from, to }: Stop,
  report: Report,
): Problem {
  const { name, min, max } = rule;
  const found = { text: field.text.slice(from, to), at: field.at + from };
  const { text } = found;
  const [first, last] = text.split(/[-/]/);
  switch (why) {
    case "item":
      return itemProblem(field, rule, from, report);
    case "digits": {
      const message = `${name} has a number with more than 4 digits`;
      const help = REMOVE_ZEROS;
      return report(found, { code: "syntax", message, why: "at most 4 digits", help }, rule);
    }
    case "range": {
      const wording = {
        code: "range",
        message: `${name} value ${text} is out of range`,
        why: `${name} is ${min}-${max}`,
        help: correctionHelp(field.text, rule) ?? `use a value from ${min} to ${max}`,
        allowed: [`${min}-${max}`],
      };
      return report(found, wording, rule);
    }
    case "order": {
      const help = correctionHelp(field.text, rule) ?? "list the values as numbers";
      const message = `${name} range ${text} is in the wrong order`;
      const why = "the lower value comes first";
      return report(found, { code: "range-order", message, why, help }, rule);
    }
    case "step": {
      const help = "use a step of 1 or more";
      const message = `${name} has a step of 0`;
      return report(found, { code: "step", message, why: "a step is 1 or more", help }, rule);
    }
    case "stepOnValue": {
      const steps = Number(last) > 0 ? `, or ${first}-${max}/${last} for steps from it` : "";
      const wording = {
        code: "step-on-value",
        message: `${name} has a step after a single value`,
        why: "cron programs read this differently",
        help: `write ${first} for this value only${steps}`,
      };
      return report(found, wording, rule);
    }
  }
}

/** The problem of the whole item around `stoppedAt`, where reading stopped. */
function itemProblem(field: Part, rule: FieldRule, stoppedAt: number, report: Report): Problem {
  const { name } = rule;
  const start = field.text.lastIndexOf(",", stoppedAt - 1) + 1;
  const item = {
    text: /^[^,]*/.exec(field.text.slice(start))?.[0] as string,
    at: field.at + start,
  };
  const { text } = item;
  const word = /[A-Z]{3,}/i.exec(text);
  const unsupported = { help: valuesHelp(rule), advice: USE_DIALECT };
  if (word && FIELDS.some((other) => valueOfName(word[0], other) !== undefined)) {
    const wording = {
      code: "name",
      message: `${name} value ${word[0]} is a name`,
      why: "only numbers are allowed",
      ...(/#|\w{3}L$/i.test(text) && rule.max === 6
        ? unsupported
        : { help: correctionHelp(field.text, rule) ?? valuesHelp(rule) }),
    };
    return report({ text: word[0], at: item.at + word.index }, wording, rule);
  }
  const why = "a value looks like *, 5, 1-5, */2 or 1-5/2";
  if (/[?#~]|^\d*[LW]+\b|^H\b/i.test(text)) {
    const wording = {
      code: "extension",
      message: `${name} value ${text} is not supported`,
      why,
      ...(text === "?" ? { help: "write *" } : unsupported),
    };
    return report(item, wording, rule);
  }
  const wording = {
    code: "syntax",
    message: `${name} has ${text === "" ? "an empty value" : `the invalid value ${text}`}`,
    why,
    help: invalidItemHelp(text),
  };
  return report(item, wording, rule);
}

/** Where a part lies in the whole text. */
export function rangeOf(source: string, { text, at }: Part): NonNullable<Diagnostic["range"]> {
  return { start: position(source, at), end: position(source, at + text.length) };
}

function position(text: string, offset: number) {
  const lines = text.slice(0, offset).split("\n");
  const column = (lines[lines.length - 1] as string).length + 1;
  return { offset, line: lines.length, column };
}

function split({ text, at }: Part, separator: RegExp): Part[] {
  const parts: Part[] = [];
  let start = 0;
  for (const match of text.matchAll(separator)) {
    parts.push({ text: text.slice(start, match.index), at: at + start });
    start = match.index + match[0].length;
  }
  parts.push({ text: text.slice(start), at: at + start });
  return parts;
}

function correctionHelp(text: string, rule: FieldRule): string | undefined {
  const corrected = correctedField(text, rule);
  return corrected === undefined ? undefined : `write ${corrected}`;
}
