import ansiRegex from "ansi-regex";

const ESCAPE_SEQUENCE = ansiRegex();
/** Control characters other than a tab or a line feed. */
const CONTROL = /[^\P{Cc}\t\n]/gu;

/**
 * Text that was written for a terminal, without escape sequences and control characters. Of a line
 * that was redrawn after carriage returns, only the last version is kept.
 */
export function plainText(printed: string): string {
  if (printed.search(CONTROL) < 0) return printed;
  const lines = printed.replace(ESCAPE_SEQUENCE, "").split("\n");
  return lines.map(lastVersionOf).join("\n").replace(CONTROL, "");
}

function lastVersionOf(line: string): string {
  const shown: string[] = [];
  for (const character of line.split("\r").findLast((version) => version !== "") ?? "") {
    if (character === "\b") shown.pop();
    else shown.push(character);
  }
  return shown.join("");
}
