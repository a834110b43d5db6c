import {
  argumentRangeError,
  argumentTypeError,
  type Diagnostic,
  type ParseResult,
  quote,
} from "@mesh/input";
import { CronSyntaxError } from "../model/errors.ts";
import type { CronExpression } from "../model/expression.ts";
import { FIELD_ORDER, type FieldRule } from "../model/field-rules.ts";
import { admitCron } from "../parse/admit.ts";
import { formatProblem } from "../parse/diagnose.ts";
import { parseCron } from "../parse/parse.ts";
import { convertDays, type DayRule } from "./days.ts";
import { CRON_PARSER, type Dialect, KUBERNETES, QUARTZ, readField, VIXIE } from "./fields.ts";
import {
  type AddNote,
  after,
  notesOfLine,
  noteWrongFields,
  type Part,
  splitWords,
} from "./notes.ts";
import { expandMacro, MAX_SCHEDULE, noteTooLong, type SixFields, splitQuartz } from "./schedule.ts";

/** A program whose reading of cron expressions a schedule can choose. */
export type CronDialect = "cron-parser" | "vixie" | "kubernetes" | "quartz";

/** The meaning of a schedule's text, in strict expressions. */
export interface Recurrence {
  /** A day matches if one of these selects it. They differ only in their two day fields. */
  readonly expressions: readonly DayRule[];
  /** The seconds of each matching minute, ascending. */
  readonly seconds: readonly number[];
  /** The default of `dst`: the dialect's rule for clock changes, or the nearest to it. */
  readonly dst: "Literal" | "Once";
}

const DIALECTS: Readonly<Record<CronDialect, Dialect>> = {
  "cron-parser": CRON_PARSER,
  vixie: VIXIE,
  kubernetes: KUBERNETES,
  quartz: QUARTZ,
};

/**
 * The meaning of a schedule's text in a dialect, or the first reason to refuse it. Without a
 * dialect this accepts what `admitCron` does, and the help names the dialects that accept the text.
 * Call it before you store a schedule. Throws a `RangeError` for an unknown dialect.
 *
 * @example admitSchedule("0 30 9 L * *", { dialect: "cron-parser" }).ok // true
 */
export function admitSchedule(
  text: string,
  options: { readonly dialect?: CronDialect | undefined } = {},
): ParseResult<Recurrence> {
  const { dialect } = options;
  if (dialect !== undefined) return convert(text, dialect);
  const result = admitCron(text);
  if (result.ok) return { ...result, value: strictRecurrence(result.value) };
  return { ok: false, diagnostics: result.diagnostics.map((one) => adviseDialect(text, one)) };
}

/** Like `admitSchedule`, but throws a `CronSyntaxError`. A strict expression may never match. */
export function parseSchedule(text: string, dialect: CronDialect | undefined): Recurrence {
  if (dialect === undefined) return strictRecurrence(parseCron(text));
  const result = convert(text, dialect);
  if (result.ok) return result.value;
  const diagnostic = result.diagnostics[0] as Diagnostic;
  const why = `in the dialect ${dialect}`;
  throw new CronSyntaxError(formatProblem({ diagnostic, why }, text), diagnostic);
}

/** Throws a `RangeError` unless the value is a dialect or `undefined`. */
export function checkDialect(dialect: unknown): void {
  if (dialect === undefined || Object.keys(DIALECTS).includes(dialect as string)) return;
  const allowed = Object.keys(DIALECTS).join(", ");
  throw argumentRangeError(`dialect must be one of ${allowed}, found ${quote(dialect)}`);
}

function strictRecurrence(cron: CronExpression): Recurrence {
  return { expressions: [{ cron }], seconds: [0], dst: "Literal" };
}

function adviseDialect(text: string, diagnostic: Diagnostic): Diagnostic {
  const names = (Object.keys(DIALECTS) as CronDialect[]).filter((name) => convert(text, name).ok);
  if (names.length === 0) return diagnostic;
  const which = names.map((name) => `"${name}"`).join(" or ");
  const advice = `to keep the text as it is, set dialect to ${which}`;
  return { ...diagnostic, help: diagnostic.help ? `${diagnostic.help}; ${advice}` : advice };
}

const SECOND: FieldRule = { key: "minute", name: "second", min: 0, max: 59 };

function convert(text: string, name: CronDialect): ParseResult<Recurrence> {
  checkDialect(name);
  if (typeof text !== "string") throw argumentTypeError("the schedule must be a string");
  const dialect = DIALECTS[name];
  const { addNote, notes } = notesOfLine(1, 0);
  const whole = after({ text: text.trimEnd(), at: 0 }, 0);
  if (text.length > MAX_SCHEDULE) noteTooLong(whole, addNote);
  const fields = notes.length > 0 ? undefined : splitFields(whole, dialect, addNote);
  const seconds = fields && readField(fields[0], SECOND, dialect, addNote);
  const expressions = fields && seconds && convertDays(whole, fields, dialect, addNote);
  const error = notes.find(({ severity }) => severity === "error");
  if (error || !seconds || !expressions?.[0]) {
    return { ok: false, diagnostics: [error as Diagnostic] };
  }
  // The other notes say how the text was rewritten, which does not concern who keeps it.
  const strict = admitCron(expressions[0].cron.source);
  const warnings = strict.ok ? strict.warnings.filter(({ code }) => code === STEP_UNREACHED) : [];
  const dst = dialect.isFixedTime ? "Once" : "Literal";
  return { ok: true, value: { expressions, seconds, dst }, warnings };
}

const STEP_UNREACHED = "cron.step-unreached";

/** The fields of a schedule, with 0 for seconds that it does not have. */
function splitFields(whole: Part, dialect: Dialect, addNote: AddNote): SixFields | undefined {
  if (dialect === QUARTZ) return splitQuartz(whole, addNote);
  const [zone] = /^(?:CRON_)?TZ=\S*/.exec(whole.text) ?? [];
  if (zone !== undefined) {
    const help = "remove it and set timezone instead";
    const part = { text: zone, at: whole.at };
    return addNote(part, { code: "syntax", message: `${zone} sets a time zone`, help });
  }
  const text = whole.text.startsWith("@") ? expandMacro(whole, dialect, addNote) : whole.text;
  if (text === undefined) return undefined;
  const words = splitWords({ text, at: whole.at }, 7);
  if (words.length === 5) return [{ text: "0", at: whole.at }, ...words] as unknown as SixFields;
  if (dialect !== CRON_PARSER) return noteWrongFields(whole, "five fields", addNote);
  // cron-parser pads fewer than five fields, but its versions do not agree on how.
  if (words.length === 6) return words as unknown as SixFields;
  return noteWrongFields(
    whole,
    "five or six fields",
    addNote,
    `an optional second, ${FIELD_ORDER}`,
  );
}
