import { type Diagnostic, safeParseCron } from "@mesh/cron";
import { convertCrontab } from "@mesh/cron/crontab";

/** Suggested corrections of an invalid expression. */
export interface Correction {
  readonly expression: string;
  /** Set if the text names one. */
  readonly timeZone?: string | undefined;
}

/** An expression can have an error in each field, and some errors have two fixes. */
const MAX_FAULTS = 5;
const MAX_SHOWN = 4;

/** What a refused text may have meant. Each expression can be parsed. */
export function correctionsOf(text: string): readonly Correction[] {
  // Quartz counts weekdays from 1, so its lines must not be corrected field by field.
  const quartz = converted(text, "quartz");
  if (quartz.length > 0) return quartz;
  const own = [...new Set(corrected(text, MAX_FAULTS))].slice(0, MAX_SHOWN);
  if (own.length > 0) return own.map((expression) => ({ expression }));
  const vixie = converted(text, "vixie");
  return vixie.length > 0 ? vixie : converted(text, "kubernetes");
}

function converted(text: string, dialect: "vixie" | "kubernetes" | "quartz"): Correction[] {
  const [line] = convertCrontab(text, { dialect });
  const [only, second] = line?.expressions ?? [];
  return only && !second ? [{ expression: only.source, timeZone: line?.timeZone }] : [];
}

function corrected(text: string, maxErrors: number): readonly string[] {
  const result = safeParseCron(text);
  if (result.ok) return [text.trim()];
  const [error] = result.diagnostics;
  if (maxErrors === 0 || error === undefined) return [];
  return proposals(text, error).flatMap((next) => corrected(next, maxErrors - 1));
}

/** The expression with the fix from the error's help applied. It may have further errors. */
function proposals(text: string, { code, help = "", range }: Diagnostic): readonly string[] {
  if (code === "cron.fields") {
    const fields = text.trim().split(/[ \t]+/);
    const isNear = fields.length === 6 || fields.length === 7;
    return isNear ? [fields.slice(1, 6).join(" "), fields.slice(0, 5).join(" ")] : [];
  }
  if (code === "cron.syntax") {
    // No-break spaces and full-width digits, as they come from documents.
    const plain = text.normalize("NFKC");
    return plain === text ? [] : [plain];
  }
  if (range === undefined || code === "cron.macro") return [];
  let start = range.start.offset;
  let end = range.end.offset;
  if (code === "cron.name" || code === "cron.range") {
    // The help has the whole field for these.
    start = text.slice(0, start).search(/[^ \t]*$/);
    end += text.slice(end).search(/[ \t]|$/);
  }
  const words = [...help.matchAll(/\b(?:write|or) ([\d*][\d*,/-]*)/g)];
  return words.map(([, word = ""]) => text.slice(0, start) + word + text.slice(end));
}
