import { type Diagnostic, hasBrand, setBrand } from "@mesh/input";
import type { CronField } from "./field-rules.ts";

const CRON_SYNTAX_ERROR = Symbol.for("@mesh/cron/CronSyntaxError");
const TIME_ZONE_ERROR = Symbol.for("@mesh/cron/TimeZoneError");

/**
 * The error for a string that is not a cron expression. The message says what is wrong, where, why,
 * and how to fix it. `code` does not change between releases; the wording of the message may.
 * `field` is set if the error is in one field.
 */
export class CronSyntaxError extends SyntaxError {
  override readonly name = "CronSyntaxError";
  readonly code: string;
  readonly field: CronField | undefined;
  /** Exactly one diagnostic, with the position of the error in the text. */
  readonly diagnostics: readonly Diagnostic[];

  constructor(message: string, diagnostic: Diagnostic, field?: CronField | undefined) {
    super(message);
    this.code = diagnostic.code;
    this.field = field;
    this.diagnostics = [diagnostic];
    setBrand(this, CRON_SYNTAX_ERROR);
  }

  toJSON(): { name: string; message: string; diagnostics: readonly Diagnostic[] } {
    return { name: this.name, message: this.message, diagnostics: this.diagnostics };
  }
}

/** The error for a name that is not a time zone. `suggestions` has up to three similar names. */
export class TimeZoneError extends RangeError {
  override readonly name = "TimeZoneError";
  readonly code: string;
  readonly timeZone: string;
  readonly suggestions: readonly string[];
  readonly diagnostics: readonly Diagnostic[];

  constructor(timeZone: string, suggestions: readonly string[], diagnostic: Diagnostic) {
    super(diagnostic.help ? `${diagnostic.message}\nhelp: ${diagnostic.help}` : diagnostic.message);
    this.code = diagnostic.code;
    this.timeZone = timeZone;
    this.suggestions = suggestions;
    this.diagnostics = [diagnostic];
    setBrand(this, TIME_ZONE_ERROR);
  }

  toJSON(): {
    name: string;
    message: string;
    timeZone: string;
    suggestions: readonly string[];
    diagnostics: readonly Diagnostic[];
  } {
    const { name, message, timeZone, suggestions, diagnostics } = this;
    return { name, message, timeZone, suggestions, diagnostics };
  }
}

/** Whether `error` is a `CronSyntaxError`, even if another copy of this package created it. */
export function isCronSyntaxError(error: unknown): error is CronSyntaxError {
  return hasBrand(error, CRON_SYNTAX_ERROR);
}

/** Whether `error` is a `TimeZoneError`, even if another copy of this package created it. */
export function isTimeZoneError(error: unknown): error is TimeZoneError {
  return hasBrand(error, TIME_ZONE_ERROR);
}
