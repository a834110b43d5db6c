import { expect, it } from "vitest";
import { decodeText } from "../src/index.ts";

const CLEAN = "hush: Büro → 😀\n\nreal: \ufffd\n";
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");
const decode = (bytes: Uint8Array): string =>
  decodeText(bytes, "notes.txt", (message, help) => new Error(`${message}\nhelp: ${help}`));

it.each([
  ["LF", "\n"],
  ["CRLF", "\r\n"],
  ["CR", "\r"],
])("UTF-8 and marked UTF-16 with %s give the clean text", (_, ending) => {
  const text = CLEAN.replaceAll("\n", ending);
  const marked = `\ufeff${text}`;
  const forms = [Buffer.from(text), Buffer.from(marked), utf16(marked), utf16(marked).swap16()];
  expect(forms.map(decode)).toEqual([CLEAN, CLEAN, CLEAN, CLEAN]);
});

it.each(["", "tr -d '\r'\n", "a\ufeffb"])("%j is unchanged", (text) => {
  expect(decode(Buffer.from(text))).toBe(text);
});

it.each([
  ["Latin-1", Buffer.from("hush: Büro\n", "latin1")],
  ["Latin-1 after a UTF-8 mark", Buffer.from("\xef\xbb\xbfhush: Büro\n", "latin1")],
  ["UTF-16LE without a mark", utf16("hush\n")],
  ["UTF-16BE without a mark", utf16("hush\n").swap16()],
  ["truncated UTF-16", utf16("\ufeffhush").subarray(0, -1)],
  ["UTF-16 with half a surrogate pair", utf16("\ufeffhush\ud83d")],
  ["UTF-32LE", Buffer.from("fffe000068000000", "hex")],
  ["UTF-32BE", Buffer.from("0000feff00000068", "hex")],
  ["a NUL", Buffer.from("hush\0")],
])("%s is refused by name, with a fix and without its content", (_, bytes) => {
  expect(() => decode(bytes)).toThrow(/^notes\.txt is not text(?!.*hush).*help: save it as UTF-8/s);
});
