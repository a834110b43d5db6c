import { expect, it } from "vitest";
import { redact } from "../../src/problems/redact.ts";

it.each([
  ["overlapping values", "<abcdef>", ["abcd", "cdef"], "<#>"],
  ["one line of a key", "got second", ["first\nsecond\n"], "got #"],
  ["a value cut off by the tail", "word is wrong", ["password"], "# is wrong"],
  ["encoded values", 'a%22b%20c a\\"b c YSJiIGM=', ['a"b c'], "# # #="],
  ["a short value only as a word", "1 of 12", ["1"], "# of 12"],
  ["nothing for an empty value", "a b", ["", " "], "a b"],
  ["a highlighted value", "a \u001b[31msk_\u001b[0mlive b", ["sk_live"], "a # b"],
  ["Basic credentials", `Basic ${btoa("u:swordfish1")}`, ["swordfish1"], "Basic dTpz#"],
])("redacts %s", (_, text, values, expected) => {
  expect(redact(text, values)).toBe(expected.replaceAll("#", "[redacted]"));
});
