import { expect, it } from "vitest";
import { passwordsOf, redact } from "../../src/problems/redact.ts";

it.each([
  ["overlapping values", "<abcdef>", ["abcd", "cdef"], "<#>"],
  ["one line of a key", "got second", ["first\nsecond\n"], "got #"],
  ["a value cut off by the tail", "word is wrong", ["password"], "# is wrong"],
  ["encoded values", 'a%22b%20c a\\"b c YSJiIGM=', ['a"b c'], "# # #="],
  ["a short value only as a word", "1 of 12", ["1"], "# of 12"],
  ["nothing for an empty value", "a b", ["", " "], "a b"],
  ["a highlighted value", "a \u001b[31msk_\u001b[0mlive b", ["sk_live"], "a # b"],
  ["a password that the text labels", "pg://u:pw1@db token=abc", [], "pg://u:#@db token=#"],
  ["no word of a sentence", "invalid token: expired", [], "invalid token: expired"],
  ["Basic credentials", `Basic ${btoa("u:swordfish1")}`, ["swordfish1"], "Basic dTpz#"],
])("redacts %s", (_, text, values, expected) => {
  expect(redact(text, values)).toBe(expected.replaceAll("#", "[redacted]"));
});

it.each([
  ["PGPASSWORD", "$hunter", ["$hunter"]],
  ["TOKEN_GITHUB", "abcd", ["abcd"]],
  ["SENTRY_DSN", "https://abc@example.org/1", ["https://abc@example.org/1"]],
  ["DATABASE_URL", "postgres://shop:hunter2@db/shop", ["hunter2"]],
  ["PING", "https://example.org/T0aB1cD2eF3gH4iJ5kL6mN", ["T0aB1cD2eF3gH4iJ5kL6mN"]],
  ["RESTIC_PASSWORD_FILE", "/run/secrets/restic", []],
  ["RESTIC_REPOSITORY", "/repository", []],
  ["PYTHONUNBUFFERED", "1", []],
  ["USE_TOKEN", "true", []],
  ["KEYBOARD", "de", []],
])("the passwords of %s=%s are %j", (name, value, expected) => {
  expect(passwordsOf({ environment: { [name]: value } })).toEqual(expected);
});

it("finds a password in the command", () => {
  expect(passwordsOf({ command: ["mysqldump", "-u", "shop", "-p'a b'"] })).toEqual(["a b"]);
});

it.each(["BILLING_KEY=hunter2", "bad token: correct-horse", "password:\n  hunter2", "pwd:hunter2"])(
  "an alert hides the doubtful value of %j",
  (text) => expect(redact(text, [])).not.toMatch(/hunter|horse/),
);
