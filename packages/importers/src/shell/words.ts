// Converts between a list of words and the text of a shell command.
import { scriptIndex } from "@mesh/kubernetes";

/** The words of a command, split as a shell does, but with nothing replaced. */
export function splitWords(command: string): readonly string[] {
  const words = command.match(/(?:\\.|"(?:\\.|[^"\\])*"|'[^']*'|[^\s"'\\])+|["'\\]/gs) ?? [];
  return words.map((word) =>
    word.replace(/\\(.)|"((?:\\.|[^"\\])*)"|'([^']*)'/gs, (_, escaped, double, single) =>
      escaped !== undefined ? escaped : (single ?? double.replace(/\\(["\\$`])/g, "$1")),
    ),
  );
}

/** A word as a shell reads it, with an expansion for each reference to a variable. */
export function quoteWord(word: string): string {
  // An option stays outside the quotes, where the search for passwords expects it.
  const [option = ""] = /^-(?:p|-?[\w-]+=)/.exec(word) ?? [];
  const parts = word
    .slice(option.length)
    .split("\0")
    .map((part, index) => {
      if (index % 2 === 1) return `"$${part}"`;
      return /^[\w@%+:,./-]*$/.test(part) ? part : `'${part.replaceAll("'", "'\\''")}'`;
    });
  return option + parts.join("") || "''";
}

export const isShell = (program = ""): boolean => /(?:^|\/)(?:a|ba|da|k|z)?sh$/.test(program);

/**
 * The index of the script that a Job's own shell runs, among the words of both lists, or -1. A
 * shell further on, as behind `docker exec` or `ssh`, does not have the Job's variables.
 */
export function ownScriptIndex(entrypoint: readonly string[], command: readonly string[]): number {
  const words = [...entrypoint, ...command];
  const first = scriptIndex(words, 0);
  const startsCommand = first !== undefined && first < entrypoint.length;
  return (startsCommand ? scriptIndex(words, entrypoint.length) : undefined) ?? first ?? -1;
}

/** The quotes that are open at a position: `'`, `"`, or nothing. */
export type Quote = "'" | '"' | "";

/** One character of a script, or an escape sequence, as the shell reads it. */
export interface Character {
  readonly at: number;
  /** The quote that is open before it. */
  readonly quote: Quote;
  /** How many quotes and substitutions are open before it. */
  readonly depth: number;
  /** What it adds to its word: nothing for a quote, and `undefined` for an expansion. */
  readonly text: string | undefined;
}

/** The characters of a script, and a last one for its end. */
export function readCharacters(script: string): readonly Character[] {
  const characters: Character[] = [];
  const open: string[] = [];
  const add = (at: number, text: string | undefined): void => {
    const top = open.at(-1);
    characters.push({ at, text, depth: open.length, quote: top === "'" || top === '"' ? top : "" });
  };
  const isAfterDollar = (at: number): boolean =>
    script[at - 1] === "$" && characters.at(-1)?.at === at - 1;
  for (let at = 0; at < script.length; at++) {
    const [sign, next = ""] = [script[at] as string, script[at + 1]];
    const top = open.at(-1);
    if (sign === top) {
      add(at, /["']/.test(sign) ? "" : undefined);
      open.pop();
    } else if (top === "'") {
      add(at, sign);
    } else if (sign === "\\" && (top !== '"' || /["\\$`]/.test(next))) {
      add(at++, next);
    } else if (sign === '"' || (sign === "'" && top !== '"')) {
      add(at, "");
      open.push(sign);
    } else if (sign === "`" || (sign === "(" && (top !== '"' || isAfterDollar(at)))) {
      add(at, undefined);
      open.push(sign === "(" ? ")" : sign);
    } else if (sign === "#" && top === undefined && /^\s?$/.test(script[at - 1] ?? "")) {
      // An apostrophe in a comment opens nothing.
      for (; at < script.length && script[at + 1] !== "\n"; at++) add(at, script[at]);
    } else {
      add(at, sign === "$" && /[\w{(@*#?$!-]/.test(next) ? undefined : sign);
    }
  }
  add(script.length, "");
  return characters;
}
