import { type StructuredPatchHunk, structuredPatch } from "diff";
import { type Paint, printable } from "./paint.ts";

const CONTEXT_LINES = 3;
/** The search for a minimal diff is quadratic, so it stops at whichever limit comes first. */
const MAX_EDITS = 2_000;
const TIMEOUT_MS = 1_000;

/**
 * The lines of a unified diff, without file headers; empty if the strings have the same lines.
 * A change too large to minimize is shown as one replacement.
 */
export function lineDiff(before: string, after: string): readonly string[] {
  const oldLines = splitLines(before);
  const newLines = splitLines(after);
  const patch = structuredPatch("", "", joinLines(oldLines), joinLines(newLines), "", "", {
    context: CONTEXT_LINES,
    maxEditLength: MAX_EDITS,
    timeout: TIMEOUT_MS,
  });
  return (patch?.hunks ?? [replacement(oldLines, newLines)]).flatMap((hunk) => [
    `@@ -${range(hunk.oldStart, hunk.oldLines)} +${range(hunk.newStart, hunk.newLines)} @@`,
    ...hunk.lines,
  ]);
}

/** A line of a difference in the colour of its sign. */
export function paintDiff(line: string, paint: Paint): string {
  const text = printable(line);
  if (line.startsWith("@@")) return paint(text, "cyan");
  if (line.startsWith("-")) return paint(text, "red");
  return line.startsWith("+") ? paint(text, "green") : text;
}

const splitLines = (text: string): readonly string[] =>
  text === "" ? [] : text.replace(/\n$/, "").split("\n");

const joinLines = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");

/** In a unified diff, an empty range names the line before it. */
const range = (start: number, count: number): string =>
  `${count === 0 ? start - 1 : start},${count}`;

/** One hunk, without context, that replaces everything from the first change to the last. */
function replacement(before: readonly string[], after: readonly string[]): StructuredPatchHunk {
  const shortest = Math.min(before.length, after.length);
  let head = 0;
  while (head < shortest && before[head] === after[head]) head++;
  let tail = 0;
  while (head + tail < shortest && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const removed = before.slice(head, before.length - tail).map((line) => `-${line}`);
  const added = after.slice(head, after.length - tail).map((line) => `+${line}`);
  return {
    oldStart: head + 1,
    oldLines: removed.length,
    newStart: head + 1,
    newLines: added.length,
    lines: [...removed, ...added],
  };
}
