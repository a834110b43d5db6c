import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { findSecrets, hideSecrets, isSecretVariable } from "../src/index.ts";
import { COMMANDS, GUESSES, PROSE, SECRETS } from "./secret-cases.ts";

const SECRET = "Xy7pQ2mZ9k";
const planted = (form: string, secret = SECRET): string => form.replace("§", secret);

describe("the table of cases", () => {
  it.each(SECRETS)("%s has a secret, as text and as a script", (form) => {
    expect(hideSecrets(planted(form), "text")).not.toMatch(/Xy7|Z9k/);
    expect(hideSecrets(planted(form), "script")).not.toMatch(/Xy7|Z9k/);
  });

  it.each(GUESSES)("%s has a secret only as text", (form) => {
    expect(hideSecrets(planted(form), "text")).not.toMatch(/Xy7|Z9k/);
    expect(hideSecrets(planted(form), "script")).toContain(SECRET);
  });

  it.each([...COMMANDS, ...PROSE])("the text %s has none", (text) => {
    expect(hideSecrets(text, "text")).toBe(text);
  });

  it.each(COMMANDS)("the script %s has none", (script) => {
    expect(hideSecrets(script, "script")).toBe(script);
  });
});

it.each([
  "curl -u ada:§ https://example.com",
  "curl -H 'Authorization: Bearer §' example.com",
  "mysql -P3307 -p§ shop",
  "curl 'https://example.com/?token=§&a=b'",
  "http://app:§@shop:3000?email=ada@example.com",
])("%s loses only its secret", (form) => {
  for (const syntax of ["text", "script"] as const)
    expect(hideSecrets(planted(form), syntax)).toBe(planted(form, "***"));
});

it("a secret has its quotes in a script, and leaves them in text", () => {
  const text = "run --api-token 'a b'";
  expect(findSecrets(text, "script")).toEqual([{ name: "api-token", start: 16, end: 21 }]);
  expect(findSecrets(text, "text")).toEqual([{ name: "api-token", start: 17, end: 20 }]);
});

it.each([
  ["DB_PASSWORD", "$ecret99", true],
  ["DB_PASSWORD", "$2y$10$abc", true],
  ["AWS_SECRET_ACCESS_KEY", `/k3mdeng/${"A".repeat(31)}`, true],
  ["BILLING", "sk_live_abcd", true],
  ["DB_PASSWORD", "$OTHER", false],
  ["SSH_KEY", "/home/joe/.ssh/id", false],
  ["PWD", "/app", false],
  ["USE_TOKEN", "1", false],
])("the variable %s=%s is a secret: %s", (name, value, isSecret) => {
  expect(isSecretVariable(name, value)).toBe(isSecret);
});

const secrets = fc.stringMatching(/^[A-Za-z0-9_-]{4,40}$/).map((middle) => `Xy7pQ2mZ${middle}Z9k`);
const ordinary = fc.array(fc.constantFrom(...COMMANDS, ...PROSE), { maxLength: 4 });
const surroundings = fc.constantFrom<(text: string) => string>(
  (text) => text,
  (text) => `Command failed: ${text}\nexit status 1`,
  (text) => `Error: could not run (${text})\n    at main (file:///app/main.js:1:1)`,
  (text) => JSON.stringify({ command: text, code: 1 }),
  (text) => `sh -c '${text}'`,
  (text) => `<pre>${text}</pre>`,
);

it("a planted secret is hidden in any surroundings, and the other lines survive", async () => {
  const forms = fc.constantFrom(...SECRETS, ...GUESSES);
  await fc.assert(
    fc.property(forms, secrets, surroundings, ordinary, (form, secret, wrap, lines) => {
      const around = `\n${lines.join("\n")}\n`;
      const shown = hideSecrets(around + wrap(planted(form, secret)) + around, "text");
      expect(shown).not.toMatch(/Xy7|Z9k/);
      expect(shown.startsWith(around) && shown.endsWith(around), shown).toBe(true);
    }),
    { numRuns: 2_000 },
  );
});

it("ordinary text survives in any surroundings", async () => {
  await fc.assert(
    fc.property(ordinary, surroundings, fc.lorem(), (lines, wrap, words) => {
      const text = [words, ...lines.map(wrap)].join("\n");
      expect(hideSecrets(text, "text")).toBe(text);
    }),
    { numRuns: 2_000 },
  );
});

// A quadratic search of a megabyte would take minutes, and so exceed the test's timeout.
it.each([
  ..."mysql |curl |curl -u |mongo -p |echo |sqlplus a|Key (token)=(|Cookie: |Bearer ".split("|"),
  ...'" \' // //: a= a: a ?a= %26a token= token=$ token=" token: --token @tcp( sk-'.split(" "),
])("a megabyte of %j is searched to its end", (part) => {
  const text = `${part.repeat(1_000_000 / part.length)}\n\nPGPASSWORD=${SECRET}`;
  for (const syntax of ["text", "script"] as const)
    expect(hideSecrets(text, syntax).includes(SECRET)).toBe(false);
});

it.each([
  ["password", "***"],
  ["name", "a@b.example,plum"],
])("the values of a failed query with the column %s are %s", (column, shown) => {
  const query = `Failed query: insert into "users" ("email", "${column}") values ($1, $2)\nparams: `;
  expect(hideSecrets(`${query}a@b.example,plum`, "text")).toBe(query + shown);
});
