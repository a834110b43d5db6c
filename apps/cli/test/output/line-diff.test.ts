import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { lineDiff } from "../../src/output/line-diff.ts";

const text = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");
const numbers = (from: number, to: number): readonly string[] =>
  Array.from({ length: to - from + 1 }, (_, at) => String(from + at));

/** What `patch` does: goes to the place that a hunk names and takes its lines for the old ones. */
function patched(before: readonly string[], diff: readonly string[]): readonly string[] {
  const result: string[] = [];
  let at = 0;
  for (const line of diff) {
    const [, first, count] = /^@@ -(\d+),(\d+) /.exec(line) ?? [];
    if (first !== undefined) {
      const start = Number(first) - (count === "0" ? 0 : 1);
      result.push(...before.slice(at, start));
      at = start;
      continue;
    }
    if (!line.startsWith("+")) expect(before[at++]).toBe(line.slice(1));
    if (!line.startsWith("-")) result.push(line.slice(1));
  }
  return [...result, ...before.slice(at)];
}

describe("lineDiff", () => {
  it("shows a change with three lines around it, and far ones in hunks of their own", () => {
    const before = numbers(1, 30);
    const after = before.filter((line) => line !== "5").flatMap((n) => (n === "25" ? [n, "x"] : n));
    expect(lineDiff(text(before), text(after))).toEqual([
      "@@ -2,7 +2,6 @@",
      " 2",
      " 3",
      " 4",
      "-5",
      " 6",
      " 7",
      " 8",
      "@@ -23,6 +22,7 @@",
      " 23",
      " 24",
      " 25",
      "+x",
      " 26",
      " 27",
      " 28",
    ]);
  });

  it("equal texts have none; a new text is added whole", () => {
    expect(lineDiff("a\n", "a\n")).toEqual([]);
    expect(lineDiff("", "a\nb\n")).toEqual(["@@ -0,0 +1,2 @@", "+a", "+b"]);
  });

  it("a missing final newline is not a change", () => {
    expect(lineDiff("a", "a\nb")).toEqual(["@@ -1,1 +1,2 @@", " a", "+b"]);
  });

  it("a change too large to minimize is one replacement, without the common ends", () => {
    const before = numbers(1, 20_000);
    const after = before.map((line, at) =>
      at >= 100 && at <= 19_000 && at % 2 === 0 ? "x" : line,
    );
    const diff = lineDiff(text(before), text(after));
    expect(diff[0]).toBe("@@ -101,18901 +101,18901 @@");
    expect(patched(before, diff)).toEqual(after);
  });

  it("a large insertion of repeated lines removes nothing", () => {
    const diff = lineDiff("a\n".repeat(10), "a\n".repeat(200_010));
    expect(diff[0]).toBe("@@ -10,0 +11,200000 @@");
    expect(diff).toHaveLength(200_001);
  });

  it("applied to the old text it gives the new one", async () => {
    const lines = fc.array(fc.constantFrom("a", "b", "c", "-d", "+e"), { maxLength: 30 });
    await fc.assert(
      fc.property(lines, lines, (before, after) => {
        expect(patched(before, lineDiff(text(before), text(after)))).toEqual(after);
      }),
    );
  });
});
