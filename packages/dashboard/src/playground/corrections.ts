import { CRON_DIALECTS, type CronDialect, describeCron, safeParseSchedule } from "@mesh/cron";
import { convertCrontab } from "@mesh/cron/crontab";
import { nearestName } from "@mesh/input";

/** One meaning of a refused text, and the dialects in which it has that meaning. */
export interface Correction {
  readonly expression: string;
  /** `undefined` stands for the five strict fields. */
  readonly dialects: readonly (CronDialect | undefined)[];
  readonly description: string;
  /** Set if the text names one. */
  readonly timeZone?: string | undefined;
}

/** A first word such as `H` or `MOM` is more likely a sixth field than a command. */
const FIELD = /^[\dA-Z*?][\dA-Z*?,/#()-]*(\s|$)/;

/**
 * What a refused text means in each dialect that accepts it. No field is rewritten or dropped,
 * because that would choose one of the meanings.
 */
export function correctionsOf(text: string): readonly Correction[] {
  // Text from documents has no-break spaces and full-width digits, and a line may be commented out.
  const plain = text
    .normalize("NFKC")
    .replace(/^[\s#]+/, "")
    .trim();
  const whole = readingsOf(plain, [undefined, ...CRON_DIALECTS]);
  if (whole.length > 0) return whole;
  // Only a crontab has a command after the fields, and only Kubernetes a time zone before them.
  return (["vixie", "kubernetes"] as const).flatMap((dialect) => {
    const [line] = convertCrontab(plain, { dialect });
    if (!line?.schedule || line.expressions.length === 0 || FIELD.test(line.command ?? ""))
      return [];
    return readingsOf(line.schedule, [dialect]).map((one) => ({ ...one, timeZone: line.timeZone }));
  });
}

/** A first word such as `@dayly`, the macro that it most likely means, and the text with that. */
export interface MisspeltMacro {
  readonly typed: string;
  readonly meant: string;
  readonly corrected: string;
}

/** Without a dialect, the macros are those of a crontab. */
export function misspeltMacro(
  text: string,
  dialect: CronDialect = "vixie",
): MisspeltMacro | undefined {
  const [typed] = /^@\w+/.exec(text.trim()) ?? [];
  if (typed === undefined) return undefined;
  const result = safeParseSchedule(typed, { dialect });
  const meant = result.ok ? undefined : nearestName(typed, result.diagnostics[0]?.allowed ?? []);
  return meant === undefined ? undefined : { typed, meant, corrected: text.replace(typed, meant) };
}

function readingsOf(expression: string, candidates: Correction["dialects"]): readonly Correction[] {
  const meanings = new Map<string, Correction["dialects"]>();
  for (const dialect of candidates) {
    const result = safeParseSchedule(expression, { dialect });
    if (!result.ok) continue;
    const description = describeCron(result.value);
    meanings.set(description, [...(meanings.get(description) ?? []), dialect]);
  }
  return [...meanings].map(([description, dialects]) => ({ expression, dialects, description }));
}
