import { type Paint, printable } from "./paint.ts";

/** How many lines around a change are shown. */
const AROUND = 3;
/** Beyond this many comparisons, what differs is shown as replaced at once. */
const MOST = 4_000_000;

interface Line {
  readonly sign: " " | "-" | "+";
  readonly text: string;
}

/**
 * What differs between two texts, as `diff -u` has it: hunks that begin with `@@`, lines that begin
 * with `-` or `+`, and some around them. Empty if the texts are equal.
 */
export function lineDiff(before: string, after: string): readonly string[] {
  const lines = compareLines(linesOf(before), linesOf(after));
  const isNear = lines.map((_, at) =>
    lines.slice(Math.max(0, at - AROUND), at + AROUND + 1).some(({ sign }) => sign !== " "),
  );
  const shown: string[] = [];
  const at = { before: 1, after: 1 };
  for (const [index, { sign, text }] of lines.entries()) {
    if (isNear[index] === true) {
      if (isNear[index - 1] !== true) {
        const end = isNear.indexOf(false, index);
        const hunk = lines.slice(index, end === -1 ? undefined : end);
        shown.push(`@@ -${spanOf(at.before, hunk, "+")} +${spanOf(at.after, hunk, "-")} @@`);
      }
      shown.push(sign + text);
    }
    if (sign !== "+") at.before += 1;
    if (sign !== "-") at.after += 1;
  }
  return shown;
}

/** A line of a difference in the colour of its sign. */
export function paintDiff(line: string, paint: Paint): string {
  const text = printable(line);
  if (line.startsWith("@@")) return paint(text, "cyan");
  if (line.startsWith("-")) return paint(text, "red");
  return line.startsWith("+") ? paint(text, "green") : text;
}

const linesOf = (text: string): readonly string[] =>
  text === "" ? [] : text.replace(/\n$/, "").split("\n");

/** The first line and the number of lines on one side; a side without lines begins before it. */
function spanOf(first: number, hunk: readonly Line[], other: "-" | "+"): string {
  const count = hunk.filter(({ sign }) => sign !== other).length;
  return `${count === 0 ? first - 1 : first},${count}`;
}

function compareLines(before: readonly string[], after: readonly string[]): readonly Line[] {
  let start = 0;
  while (start < before.length && start < after.length && before[start] === after[start]) start++;
  let end = 0;
  const most = Math.min(before.length, after.length) - start;
  while (end < most && before.at(-1 - end) === after.at(-1 - end)) end++;
  const same = (text: string): Line => ({ sign: " ", text });
  return [
    ...before.slice(0, start).map(same),
    ...changed(before.slice(start, before.length - end), after.slice(start, after.length - end)),
    ...before.slice(before.length - end).map(same),
  ];
}

/** The shortest way from the one to the other: what is common to both, in order, stays. */
function changed(before: readonly string[], after: readonly string[]): readonly Line[] {
  const [rows, columns] = [before.length, after.length];
  const gone = before.map((text): Line => ({ sign: "-", text }));
  const come = after.map((text): Line => ({ sign: "+", text }));
  if (rows * columns > MOST) return [...gone, ...come];
  // common[i][j]: how many lines both have in common from there on.
  const common = Array.from({ length: rows + 1 }, () => new Uint32Array(columns + 1));
  const at = (i: number, j: number): number => common[i]?.[j] ?? 0;
  for (let i = rows - 1; i >= 0; i--) {
    for (let j = columns - 1; j >= 0; j--) {
      const isSame = before[i] === after[j];
      const row = common[i] as Uint32Array;
      row[j] = isSame ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  const lines: Line[] = [];
  let [i, j] = [0, 0];
  while (i < rows && j < columns) {
    if (before[i] === after[j]) {
      lines.push({ sign: " ", text: before[i] as string });
      [i, j] = [i + 1, j + 1];
    } else if (at(i + 1, j) >= at(i, j + 1)) lines.push(gone[i++] as Line);
    else lines.push(come[j++] as Line);
  }
  return [...lines, ...gone.slice(i), ...come.slice(j)];
}
