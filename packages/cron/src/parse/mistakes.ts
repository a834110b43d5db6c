import type { FieldRule } from "../model/field-rules.ts";

// The wording for mistakes that are the same in the strict form and in every dialect.

/** A character that no expression can have, with its offset in the text. */
export interface CharacterMistake {
  readonly text: string;
  readonly at: number;
  readonly message: string;
  readonly why: string;
  readonly help: string;
}

export const SHORTEN = "use ranges and steps, or several schedules";
export const REMOVE_ZEROS = "remove the leading zeros";
export const REMOVE_ZONE = {
  help: "remove it: a time zone is not part of the expression",
  advice: "set timezone in a schedule, or timeZone in a search",
} as const;

/** Whether a help gives the text to write, and not only a rule. */
export const isReplacement = (help = ""): boolean => /^write [\d*]/.test(help);

/** The help for a name or an extension for which there is no replacement. */
export function valuesHelp({ min, max }: FieldRule): string {
  return `use values from ${min} to ${max}`;
}

/** The first line break or character outside ASCII. `start` is the offset of `source`. */
export function characterMistake(source: string, start: number): CharacterMistake | undefined {
  const index = source.search(/[^ -~\t]/);
  if (index < 0) return undefined;
  const codePoint = source.codePointAt(index) as number;
  const part = { text: String.fromCodePoint(codePoint), at: start + index };
  if (part.text === "\n" || part.text === "\r") {
    return {
      ...part,
      message: "the expression has a line break",
      why: "only one line is allowed",
      help: "write the fields on one line",
    };
  }
  return {
    ...part,
    message: `character U+${codePoint.toString(16).toUpperCase().padStart(4, "0")} is not allowed`,
    why: "only ASCII is allowed",
    help: /[\u2010-\u2015\u2212]/.test(part.text)
      ? "write a plain hyphen"
      : "type it again with plain spaces and digits",
  };
}

/** The help for an item that is not a value, a range or a step. */
export function invalidItemHelp(item: string): string {
  if (item === "") return "write a value on each side of the comma, without a space";
  if (/["'`]/.test(item)) return "remove the quotes";
  if (/[+.]|^-|[-/]-/.test(item)) return "use whole numbers without a sign";
  return "use digits, *, -, / and commas";
}

/** How many fields a schedule can have. */
export type FieldCount = readonly [min: number, max: number];

/** A comma, `-` or `/` between two values, with any spaces around it. */
const SEPARATOR = /\w[ \t]*[,-][ \t]*(?=\w)|\w[ \t]*,[ \t]*(?=\*\/)|[\w*][ \t]*\/[ \t]*(?=\d)/g;

/**
 * The help for a text in which a space splits one field in two, as in `9, 17` or `9 - 17`.
 * `undefined` if the space more likely separates two fields, or belongs to a command after them.
 *
 * `-5` can also be a negative number, and `/5` is a field in Quartz. So a space before those is
 * blamed only if `isValid` accepts the text without it.
 */
export function spaceHelp(
  text: string,
  [min, max]: FieldCount,
  isValid: (text: string) => boolean,
): string | undefined {
  const joinWhere = (isJoined: (separator: string, next: string) => boolean) =>
    text.replace(SEPARATOR, (found, at: number) =>
      isJoined(found, text.charAt(at + found.length)) ? found.replace(/[ \t]/g, "") : found,
    );
  const all = joinWhere(() => true);
  if (all === text) return undefined;
  const joined = isValid(all)
    ? all
    : joinWhere((separator, next) => !/[ \t][-/]\d$/.test(separator + next));
  const words = text.trim().split(/\s+/);
  const fields = joined.trim().split(/\s+/);
  const field = fields.slice(0, max).find((one, index) => one !== words[index]);
  if (field === undefined || fields.length < min) return undefined;
  return `a space separates fields: write ${field} without a space`;
}
