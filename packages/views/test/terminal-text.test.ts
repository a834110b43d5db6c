import { expect, it } from "vitest";
import { plainText, summarizeError } from "../src/index.ts";

it.each([
  ["colours", "\x1b[32mOK\x1b[0m", "OK"],
  ["a progress line", "10%\r50%\r100%\nnext", "100%\nnext"],
  ["a progress line that ends with a return", "10%\r\x1b[2K50%\r", "50%"],
  ["Windows line ends", "one\r\n\r\ntwo\r\r\n", "one\n\ntwo\n"],
  ["a title and a link", "\x1b]0;title\x07\x1b]8;;http://a/\x1b\\see\x1b]8;;\x1b\\", "see"],
  ["a spinner", "wait |\b/\b-\bdone", "wait done"],
  ["a bell and a lone escape", "a\x07\tb\x1b", "a\tb"],
  ["markup", "<b>[32m</b> &amp;", "<b>[32m</b> &amp;"],
])("text with %s reads as in a terminal", (_, printed, shown) => {
  expect(plainText(printed)).toBe(shown);
});

it("an error's summary has no terminal codes", () => {
  const text = "Error: \x1b[31mbuild failed\x1b[0m\nCaused by: 10%\r50%\r100%";
  expect(summarizeError(text)).toBe("Error: build failed (caused by 100%)");
});
