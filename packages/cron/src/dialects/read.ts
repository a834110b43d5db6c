import type { Diagnostic, ParseResult } from "@mesh/input";
import { FIELD_ORDER, type FieldRule } from "../model/field-rules.ts";
import type { CronDialect, CronSchedule } from "../model/schedule.ts";
import { characterMistake, REMOVE_ZONE } from "../parse/mistakes.ts";
import { convertDays, isEitherDay } from "./days.ts";
import {
  CLOUDFLARE,
  CRON_PARSER,
  type Dialect,
  EVENTBRIDGE,
  KUBERNETES,
  QUARTZ,
  SECOND,
  SPRING,
  VIXIE,
} from "./dialect.ts";
import { readField } from "./fields.ts";
import { resolveHashes } from "./hash.ts";
import {
  type AddNote,
  after,
  notesOfLine,
  noteWrongFields,
  type Part,
  splitWords,
} from "./notes.ts";
import {
  expandMacro,
  MAX_SCHEDULE,
  noteTooLong,
  type SixFields,
  type Split,
  splitQuartz,
} from "./schedule.ts";
import { type MacroWording, macroWording, STEP_UNREACHED } from "./steps.ts";

const DIALECTS: Readonly<Record<CronDialect, Dialect>> = {
  "cron-parser": CRON_PARSER,
  vixie: VIXIE,
  kubernetes: KUBERNETES,
  quartz: QUARTZ,
  eventbridge: EVENTBRIDGE,
  cloudflare: CLOUDFLARE,
  spring: SPRING,
};

/** The names of all dialects, for example for the choices of a form. */
export const CRON_DIALECTS: readonly CronDialect[] = /* @__PURE__ */ Object.freeze(
  /* @__PURE__ */ Object.keys(DIALECTS) as CronDialect[],
);

const YEAR: FieldRule = { key: "minute", name: "year", min: 1970, max: 2199 };

/**
 * Parses a schedule in a dialect, or returns its first error. It does not check that the schedule
 * ever occurs.
 */
export function readSchedule(
  source: string,
  name: CronDialect,
  seed?: string,
): ParseResult<CronSchedule> {
  const dialect = DIALECTS[name];
  const { addNote, notes } = notesOfLine(1, 0);
  const whole = after({ text: source.trimEnd(), at: 0 }, 0);
  if (source.length > MAX_SCHEDULE) noteTooLong(whole, addNote);
  const mistake = characterMistake(whole.text, whole.at);
  if (mistake) addNote(mistake, { code: "syntax", message: mistake.message, help: mistake.help });
  const split = notes.length > 0 ? undefined : splitFields(whole, dialect, addNote);
  if (split === undefined) return { ok: false, diagnostics: [notes[0] as Diagnostic] };

  const { year, hasSeconds } = split;
  const fields =
    seed && dialect === CRON_PARSER ? resolveHashes(split.fields, seed, addNote) : split.fields;
  const seconds = readField(fields[0], SECOND, dialect, addNote) ?? [];
  const expressions = convertDays(whole, fields, dialect, addNote);
  const years =
    year && year.text !== "*" && readField(year, YEAR, { ...dialect, wraps: false }, addNote);
  const error = notes.find(({ severity }) => severity === "error");
  if (error) return { ok: false, diagnostics: [error] };

  const value: CronSchedule = {
    source,
    dialect: name,
    canonical: [...fields.slice(hasSeconds ? 0 : 1), ...(year ? [year] : [])]
      .map(({ text }) => text.toUpperCase().replace(/\b0+(?=\d)/g, ""))
      .join(" "),
    expressions,
    seconds,
    hasSeconds,
    ...(years && { years }),
  };
  // Keep only the warnings about steps. The other notes describe a rewrite to strict fields, which
  // a user of the dialect never sees. Remove duplicates, because a field is read once for each
  // rule.
  const steps = notes.filter(({ code }) => code === STEP_UNREACHED);
  const warnings = [...new Map(steps.map((note) => [note.message, note])).values()];
  if (isEitherDay(fields, dialect)) warnings.push(eitherDay(whole, fields));
  return { ok: true, value, warnings };
}

/**
 * The warning that a day needs to match only one of the two day fields: `1-7` with `MON` means the
 * first seven days and every Monday, not the first Monday.
 */
function eitherDay(whole: Part, [, , , date, , weekday]: SixFields): Diagnostic {
  const { addNote, notes } = notesOfLine(1, 0);
  const days = `day ${date.text}, and also on weekday ${weekday.text}`;
  addNote(whole, {
    code: "either-day",
    severity: "warning",
    message: `one matching day field is enough: it runs on ${days}`,
    help: "write * in one of the two day fields, unless both sets of days are meant",
    advice: "if a day must match both, use five fields without a dialect, or six in spring",
  });
  return notes[0] as Diagnostic;
}

function splitFields(whole: Part, dialect: Dialect, addNote: AddNote): Split | undefined {
  const [zone] = /^(?:CRON_)?TZ=\S*/i.exec(whole.text) ?? [];
  if (zone !== undefined) {
    const part = { text: zone, at: whole.at };
    return addNote(part, { code: "syntax", message: `${zone} sets a time zone`, ...REMOVE_ZONE });
  }
  if (dialect === QUARTZ) return splitQuartz(whole, dialect, addNote);
  if (dialect === EVENTBRIDGE) return splitEventBridge(whole, addNote);
  const macro = dialect === SPRING ? { ...whole, text: whole.text.toLowerCase() } : whole;
  const text = whole.text.startsWith("@") ? expandMacro(macro, dialect, addNote) : whole.text;
  if (text === undefined) return undefined;
  const words = splitWords({ text, at: whole.at }, 7);
  if (dialect === SPRING && words.length !== 6) {
    return noteWrongFields(whole, "six fields", addNote, `second, ${FIELD_ORDER}`);
  }
  const hasSeconds = (dialect === CRON_PARSER || dialect === SPRING) && words.length === 6;
  if (hasSeconds || words.length === 5) {
    const fields = hasSeconds ? words : [{ text: "0", at: whole.at }, ...words];
    return { fields: fields as unknown as SixFields, hasSeconds };
  }
  // Reject fewer than five fields. cron-parser pads them, but its versions do not agree on how.
  return dialect === CRON_PARSER
    ? noteWrongFields(whole, "five or six fields", addNote, `an optional second, ${FIELD_ORDER}`)
    : noteWrongFields(whole, "five fields", addNote);
}

function splitEventBridge(whole: Part, addNote: AddNote): Split | undefined {
  const [, kind, text = ""] = /^(cron|rate|at)\((.*)\)$/.exec(whole.text) ?? [];
  if (kind === "rate" || kind === "at") {
    return addNote(whole, { code: "no-equal", ...(macroWording([whole.text]) as MacroWording) });
  }
  const inner = kind ? { text, at: whole.at + "cron(".length } : whole;
  return splitQuartz(inner, EVENTBRIDGE, addNote);
}
