import { expect, it } from "vitest";
import { attentionDetail, describeExit, errorExcerpt } from "../../src/format/run-facts.ts";

it.each([
  ["failed", 7, true, "exit code 7"],
  ["failed", 1, false, "exit code 1"],
  ["failed", 1, true, undefined],
  ["failed", 0, false, undefined],
  ["failed", undefined, false, undefined],
  ["pending", 7, false, "last exit code 7"],
  ["succeeded", 7, false, undefined],
])("a %s run with exit code %s (handler: %s) shows %j", (status, exitCode, isHandler, text) => {
  expect(describeExit({ status, exitCode }, isHandler)).toBe(text);
});

it("an error begins shortly before the match of a search, if it has one", () => {
  const error = `Error: ${"x".repeat(200)} Quota exceeded`;
  expect(errorExcerpt(error, "quota")).toMatch(/^….{16}Quota exceeded$/);
  expect([errorExcerpt(error, "other"), errorExcerpt(error)]).toEqual([error, error]);
});

it("a card shows local times in Mesh's own message, and a Job's error unchanged", () => {
  const since = new Date(2027, 0, 7, 9, 30);
  const message = `active since ${since.toISOString()}`;
  const now = since.getTime();
  expect(attentionDetail({ kind: "problem", condition: "blocked", message }, now)).toBe(
    "Active since 09:30.",
  );
  expect(attentionDetail({ kind: "failed", message }, now)).toBe(message);
});
