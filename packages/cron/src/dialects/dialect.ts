import { FIELDS, type FieldRule, MACROS } from "../model/field-rules.ts";

/** How a dialect reads the five fields, according to its source code. */
export interface Dialect {
  readonly name: string;
  readonly fields: readonly FieldRule[];
  /** Matches one item of a field's list. Its groups: wildcard, first value, last value, step. */
  readonly item: RegExp;
  /** Whether `5/15` means every 15th value from 5 to the greatest value. */
  readonly stepsFromValue: boolean;
  /** Whether a descending range such as `22-4` wraps around, instead of being an error. */
  readonly wraps: boolean;
  /** Whether a range of weekdays without a step can end at Sunday as 0, as in `SAT-SUN`. */
  readonly endsAtSunday?: boolean;
  /** Whether `*` as a weekday is 1 to 7, and Sunday is 7 unless it begins a range or is `0`. */
  readonly startsOnMonday?: boolean;
  /** The dialect's syntax for `L`, `W` and `#`. Absent if it supports none of them. */
  readonly positions?: Positions | undefined;
  /**
   * Matches a day field that the dialect treats as a wildcard. If either day field matches this, a
   * day must match both fields; otherwise one of them is enough.
   */
  readonly anyDay: RegExp;
  /** The expression that each macro, such as `@daily`, stands for. */
  readonly macros: Readonly<Record<string, string>>;
  /**
   * Whether the dialect treats these minute and hour fields as a fixed time, which runs exactly
   * once when a clock change skips or repeats it. If absent, that is so for fields without `*`.
   */
  readonly isFixedTime?: (minute: string, hour: string, hours: readonly number[]) => boolean;
}

/** The items with which a dialect selects a day by its position in the month. */
export interface Positions {
  /** Matches `L`, `L-2` or `15W`. Its groups: the days before the last, the date, `W`. */
  readonly date: RegExp;
  /** Matches `FRIL` or `FRI#2`. Its groups: the weekday, and the number after `#`. */
  readonly weekday: RegExp;
  /**
   * Whether positions are allowed in a comma-separated list. A dialect that forbids this also reads
   * a lone `L` in the weekday field as Saturday.
   */
  readonly inLists: boolean;
  /** The forms that the dialect accepts, as the help of an error lists them. */
  readonly forms: string;
}

const QUARTZ_POSITIONS: Positions = {
  date: /^(?:L(?:-([12]?\d|30))?|(0?[1-9]|[12]\d|3[01])(?=W))(W)?$/i,
  weekday: /^(\d|[a-z]{3}|[*?](?=#))(?:L|#([1-5]))$/i,
  inLists: false,
  forms: "L, L-2, LW, 15W or L-2W as the only day, or FRIL or FRI#1 to FRI#5 as the only weekday",
};

export const SECOND: FieldRule = { key: "minute", name: "second", min: 0, max: 59 };

/** The syntax that Debian's cron and cronie have in common, plus cronie's range `SAT-SUN`. */
export const VIXIE: Dialect = {
  name: "cron",
  fields: /* @__PURE__ */ fieldsWithWeekdays(0, 7),
  item: /* @__PURE__ */ itemPattern("\\*"),
  stepsFromValue: false,
  wraps: false,
  endsAtSunday: true,
  // A day field is a wildcard if it begins with `*`: `*/2` is one, but `1,*` is not.
  anyDay: /^\*/,
  macros: MACROS,
  isFixedTime: (minute, hour) => !minute.startsWith("*") && !hour.startsWith("*"),
};

/** Kubernetes CronJobs, whose schedules are parsed by robfig/cron 3. */
export const KUBERNETES: Dialect = {
  name: "Kubernetes",
  fields: FIELDS,
  item: /* @__PURE__ */ itemPattern("[*?]"),
  stepsFromValue: true,
  wraps: false,
  // A day field is a wildcard if any item is `*` or `?` with no step above 1: `1,*` is one, but
  // `*/2` is not.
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
  // Always require both day fields: one of them must be `?`, so the other alone decides.
  anyDay: /^/,
  macros: {},
  positions: QUARTZ_POSITIONS,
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
  // Only a lone `*` or `?` is a wildcard day field: neither `*/1` nor `1,*` is one.
  anyDay: /^[*?]$/,
  macros: /* @__PURE__ */ cronParserMacros(),
  positions: {
    date: /^L$/,
    weekday: /^(\d|[a-z]{3}|[*?](?=#))(?:L|#([1-5]))$/i,
    inLists: true,
    forms: "L as a day, FRIL as a weekday, or FRI#1 to FRI#5 as the only weekday",
  },
  isFixedTime: (_minute, _hour, hours) => hours.length < 24,
};

/** saffron, the parser of Cloudflare's Cron Triggers. Its weekdays are 1 (Sunday) to 7. */
export const CLOUDFLARE: Dialect = {
  name: "Cloudflare",
  fields: /* @__PURE__ */ fieldsWithWeekdays(1, 7),
  item: /* @__PURE__ */ itemPattern("\\*"),
  stepsFromValue: true,
  // Reject a range such as `22-4`: saffron accepts it, but wrongly starts it at 21.
  wraps: false,
  anyDay: /^\*$/,
  macros: {},
  positions: QUARTZ_POSITIONS,
  // Cloudflare has no time zones, so this is the rule of the strict form.
  isFixedTime: (minute, hour, hours) =>
    !hour.includes("*") && (hours.length < 24 || !minute.includes("*")),
};

/** Spring's `CronExpression`, since Spring Framework 5.3. */
export const SPRING: Dialect = {
  name: "Spring",
  fields: /* @__PURE__ */ fieldsWithWeekdays(0, 7),
  item: /* @__PURE__ */ itemPattern("\\*"),
  stepsFromValue: true,
  wraps: false,
  startsOnMonday: true,
  anyDay: /^/,
  macros: /* @__PURE__ */ springMacros(),
  positions: {
    // Allow at most `L-27`: from `L-28` on, Spring's search goes back in time in February.
    date: /^(?:L(?:-(1?[1-9]|10|2[0-7])$)?|(0?[1-9]|[12]\d|3[01])(?=W))(W)?$/i,
    weekday: /^(\d|[a-z]{3})(?:L|#([1-5]))$/i,
    inLists: true,
    forms: "L, L-1 to L-27, LW or 15W as a day, or FRIL or FRI#1 to FRI#5 as a weekday",
  },
};

function springMacros(): Dialect["macros"] {
  return Object.fromEntries(Object.entries(MACROS).map(([word, five]) => [word, `0 ${five}`]));
}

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
