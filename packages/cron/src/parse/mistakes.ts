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
