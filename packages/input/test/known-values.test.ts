import { inspect } from "node:util";
import * as fc from "fast-check";
import { expect, it, vi } from "vitest";
import { knownValueFinder, maskRanges, type TextCuts } from "../src/index.ts";

const hide = (text: string, values: readonly string[], cuts?: TextCuts): string =>
  maskRanges(text, knownValueFinder(values, { minLength: 1, minPartLength: 4 })(text, cuts), "#");

it.each<[string, string, string[], string, TextCuts?]>([
  ["overlapping values", "<abcdef>", ["abcd", "cdef"], "<#>"],
  ["a value inside the start of another", "<abcdef>", ["abcdefg", "bcde"], "<a#f>"],
  ["one line of a key", "got second", ["first\n second\n"], "got #"],
  ["a short value only as a word", "1 of 12", ["1"], "# of 12"],
  ["nothing for an empty value", "a b", ["", " "], "a b"],
  ["a value before an ellipsis", "passw… pass... pas…", ["password"], "#… #... pas…"],
  ["no part at the ends of a whole text", "word or pass", ["password"], "word or pass"],
  ["a part at a cut start", "word or pass", ["password"], "# or pass", { isCutAtStart: true }],
  ["a part at a cut end", "word or pass", ["password"], "word or #", { isCutAtEnd: true }],
  ["Basic credentials", `Basic ${btoa("u:swordfish1")}`, ["swordfish1"], "Basic dTpz#"],
])("finds %s", (_, text, values, expected, cuts = {}) => {
  expect(hide(text, values, cuts)).toBe(expected);
});

const inUrl = (part: "password" | "search", value: string): string =>
  Object.assign(new URL("https://u@h/"), { [part]: value })[part].replace(/^\?/, "");

it.each<[string, (value: string) => string]>([
  ["JSON", (value) => JSON.stringify(value).slice(1, -1)],
  ["inspect", (value) => inspect(value, { breakLength: Infinity }).slice(1, -1)],
  ["encodeURI", (value) => encodeURI(value.toWellFormed())],
  ["encodeURIComponent", (value) => encodeURIComponent(value.toWellFormed())],
  ["a form", (value) => String(new URLSearchParams({ "": value })).slice(1)],
  ["a URL's password", (value) => inUrl("password", value)],
  ["a URL's query", (value) => inUrl("search", value)],
  ["base64", (value) => Buffer.from(value).toString("base64").replace(/=+$/, "")],
])("finds any value as %s spells it", (_, spell) => {
  const unit = fc.oneof(
    fc.nat(0xff).map((code) => String.fromCharCode(code)),
    fc.constantFrom("'", '"', "`", "\\", "😀", "\ud800"),
  );
  const values = fc.string({ unit, size: "medium" }).map((middle) => `ab${middle}cd`);
  fc.assert(fc.property(values, (value) => hide(`« ${spell(value)} »`, [value]) === "« # »"));
});

it("finds what a search for each value at each offset finds", () => {
  const unit = fc.constantFrom("-", "_");
  const values = fc.array(fc.string({ unit, minLength: 1, maxLength: 7 }));
  const texts = fc.array(fc.string({ unit, maxLength: 40 }));
  fc.assert(
    fc.property(values, texts, (known, all) => {
      const find = knownValueFinder(known, { minLength: 1, minPartLength: 1 });
      for (const text of all) {
        const marked = [...text];
        for (const value of known)
          for (let at = 0; at < text.length; at += 1)
            if (text.startsWith(value, at)) marked.fill("#", at, at + value.length);
        expect(maskRanges(text, find(text), "#")).toBe(marked.join("").replace(/#+/g, "#"));
      }
    }),
  );
});

it("finds a long value in a long text after a short one", () => {
  const value = "pass word ".repeat(1_000).concat("end");
  const find = knownValueFinder([value], { minLength: 1, minPartLength: 4 });
  expect(find("pass+word…")).toEqual([{ start: 0, end: 9 }]);
  expect(find(`<${encodeURI(value)}>`)).toEqual([{ start: 1, end: 14_004 }]);
});

it("reads each character a bounded number of times, however the values repeat", () => {
  const values = Array.from({ length: 50 }, (_, i) => `${"a".repeat(100 + i)}b`);
  const find = knownValueFinder(values, { minLength: 1, minPartLength: 4 });
  const text = "a".repeat(20_000);
  const reads = vi.spyOn(String.prototype, "charCodeAt");
  const ranges = find(text);
  const { length } = reads.mock.calls;
  reads.mockRestore();
  expect(ranges).toEqual([]);
  expect(length).toBeLessThan(3 * text.length);
});
