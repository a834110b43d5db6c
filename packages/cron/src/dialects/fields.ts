import { FIELDS, type FieldRule, MACROS, valueOfName } from "../model/field-rules.ts";
import { correctedField } from "../parse/corrected-field.ts";
import type { AddNote, Note, Part } from "./notes.ts";
import { unreachedStep } from "./steps.ts";

/** How a dialect reads the five fields, according to its source code. */
export interface Dialect {
  readonly name: string;
  readonly fields: readonly FieldRule[];
  /** Matches one item. Its groups: the sign for all values, first value, last value, step. */
  readonly item: RegExp;
  /** Whether `5/15` means every 15th value from 5 to the greatest value. */
  readonly stepsFromValue: boolean;
  /** Whether `22-4` continues after the greatest value. */
  readonly wraps: boolean;
  /** Whether a range of weekdays without a step can end at Sunday as 0, as in `SAT-SUN`. */
  readonly endsAtSunday?: boolean;
  /** Whether it has Quartz's `L-2` and `LW`. */
  readonly isQuartzLike?: boolean;
  /** Matches a day field with which the other day field alone decides. */
  readonly anyDay: RegExp;
  /** The fields for which each word such as `@daily` stands. */
  readonly macros: Readonly<Record<string, string>>;
  /**
   * Whether the dialect starts the times of these minute and hour fields only once around a clock
   * change. Absent if it treats all times alike.
   */
  readonly isFixedTime?: (minute: string, hour: string, hours: readonly number[]) => boolean;
}

export const SECOND: FieldRule = { key: "minute", name: "second", min: 0, max: 59 };

/** What Debian's cron and cronie have in common, and cronie's `SAT-SUN`. */
export const VIXIE: Dialect = {
  name: "cron",
  fields: /* @__PURE__ */ fieldsWithWeekdays(0, 7),
  item: /* @__PURE__ */ itemPattern("\\*"),
  stepsFromValue: false,
  wraps: false,
  endsAtSunday: true,
  // Only the first character counts: `*/2` matches, but `1,*` does not.
  anyDay: /^\*/,
  macros: MACROS,
  isFixedTime: (minute, hour) => !minute.startsWith("*") && !hour.startsWith("*"),
};

/** robfig/cron 3. */
export const KUBERNETES: Dialect = {
  name: "Kubernetes",
  fields: FIELDS,
  item: /* @__PURE__ */ itemPattern("[*?]"),
  stepsFromValue: true,
  wraps: false,
  // Any item counts, but not one with a step: `1,*` matches, but `*/2` does not.
  anyDay: /(^|,)[*?](\/0*1)?(,|$)/,
  macros: MACROS,
};

/** Quartz 2. Its weekdays are 1 (Sunday) to 7. */
export const QUARTZ: Dialect = {
  name: "Quartz",
  fields: /* @__PURE__ */ fieldsWithWeekdays(1, 7),
  // Quartz ignores what follows a name, so a name with a step or a number is refused here.
  item: /* @__PURE__ */ itemPattern("[*?]|(?=/)", "(?![a-z][a-z-]*[\\d/]|\\d+-[a-z])"),
  stepsFromValue: true,
  wraps: true,
  // One of the two is always `?`, so the other one alone decides.
  anyDay: /^/,
  macros: {},
  isQuartzLike: true,
  isFixedTime: (minute, hour, hours) => hours.length < 24 || !/[*/]/.test(minute + hour),
};

/** Amazon EventBridge, according to its documentation: Quartz without seconds. */
export const EVENTBRIDGE: Dialect = /* @__PURE__ */ Object.assign({}, QUARTZ, {
  name: "EventBridge",
});

/** cron-parser 5, with which BullMQ and pg-boss read expressions. */
export const CRON_PARSER: Dialect = {
  name: "cron-parser",
  fields: /* @__PURE__ */ fieldsWithWeekdays(0, 7),
  item: /* @__PURE__ */ itemPattern("[*?]"),
  stepsFromValue: true,
  wraps: false,
  // Only the whole field counts: neither `*/1` nor `1,*` matches.
  anyDay: /^[*?]$/,
  macros: /* @__PURE__ */ cronParserMacros(),
  isFixedTime: (_minute, _hour, hours) => hours.length < 24,
};

function cronParserMacros(): Dialect["macros"] {
  const { "@midnight": _, ...common } = MACROS;
  return {
    ...common,
    "@secondly": "* * * * * *",
    "@minutely": "* * * * *",
    "@weekdays": "0 0 * * 1-5",
    "@weekends": "0 0 * * 0,6",
  };
}

function fieldsWithWeekdays(min: number, max: number): readonly FieldRule[] {
  return FIELDS.map((field) => (field.key === "dayOfWeek" ? { ...field, min, max } : field));
}

function itemPattern(every: string, before = ""): RegExp {
  const value = "(\\d{1,4}|[a-z]{3})";
  return new RegExp(`^${before}(?:(${every})|${value}(?:-${value})?)(?:/(\\d{1,4}))?$`, "i");
}

/**
 * The values that a dialect reads from a field, sorted and with Sunday as 0. `undefined`, and an
 * error as a note, if the dialect refuses the field or the field has more than values.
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
    const found = readItem({ text, at }, rule, dialect, addNote);
    if (found === undefined) return undefined;
    for (const value of found) values.add(value);
    at += text.length + 1;
  }
  return [...values].sort((a, b) => a - b);
}

function readItem(item: Part, rule: FieldRule, dialect: Dialect, addNote: AddNote) {
  const match = dialect.item.exec(item.text);
  if (match === null) return addNote(item, syntaxNote(item.text, rule, dialect));
  const { name, min, max } = rule;
  const [, every, from = "", to, by] = match;
  const first = every === undefined ? valueIn(from, rule) : min;
  const last = to !== undefined ? valueIn(to, rule) : from === "" || by ? max : first;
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
    return addNote(item, {
      code: "range-order",
      message: `${name} range ${item.text} is in the wrong order for ${dialect.name}`,
      help: corrected ? `write ${corrected}` : "list the values that are meant",
    });
  }
  const warning = unreachedStep(item.text, rule);
  if (warning) addNote(item, warning);
  return expandRange(first, last, step, rule);
}

function valueIn(word: string, rule: FieldRule): number | undefined {
  const value = /\d/.test(word) ? Number(word) : valueOfName(word, rule);
  return value !== undefined && value >= rule.min && value <= rule.max ? value : undefined;
}

/** Every `step`th value from `first` to `last`. Continues after the greatest value if needed. */
function expandRange(first: number, last: number, step: number, { key, min, max }: FieldRule) {
  const size = max - min + 1;
  const values: number[] = [];
  for (let value = first; value <= (last < first ? last + size : last); value += step) {
    const offset = (value - min) % size;
    values.push(key === "dayOfWeek" ? offset % 7 : offset + min);
  }
  return values;
}

function syntaxNote(text: string, { name }: FieldRule, dialect: Dialect): Note {
  if (dialect.name === CRON_PARSER.name && /^H(\(\d+-\d+\))?(\/\d+)?$/.test(text)) {
    return {
      code: "no-equal",
      message: `${name} has ${text}, which needs a seed`,
      help: "pass a seed to parseSchedule; formatCron then gives a text that you can store",
    };
  }
  if (dialect.isQuartzLike && /^\d+W$/i.test(text)) {
    return {
      code: "no-equal",
      message: `${name} has ${text}, but the nearest weekday to a date is not supported`,
      help: "let the work itself check the date",
    };
  }
  if (/[#~]|^L|^H\b|\d[LW]$|^[a-z]{3}L$/i.test(text)) {
    return {
      code: "no-equal",
      message: `${name} has ${text}, which cannot be converted`,
      help: "list the values that are meant, or let the work itself check the date",
    };
  }
  const found = text === "" ? "an empty item" : `${text}, which ${dialect.name} does not know`;
  const help =
    text === "?"
      ? "write * for every value"
      : /[^!-~]/.test(text)
        ? "type it again: it has a character that only looks like a space or a digit"
        : "use values, *, ranges such as 1-5 and steps such as */15";
  return { code: "syntax", message: `${name} has ${found}`, help };
}
