import { expect, it } from "vitest";
import { describeExit } from "../../src/format/run-facts.ts";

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
