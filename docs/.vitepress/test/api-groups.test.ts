import assert from "node:assert/strict";
import { it } from "node:test";
import { ENGINE, ENGINE_NOTE, groupProblems } from "../api-groups.ts";

const comments = new Map([
  ["parse", "Parses."],
  ["deal", `Deals.\n\n${ENGINE_NOTE.replace(" ", "\n")}`],
]);

it("accepts groups that list every export once, with those for an engine last", () => {
  assert.deepEqual(groupProblems({ Main: "parse", [ENGINE]: "deal" }, comments), []);
});

it("reports an export without a group, an unknown name and a repeated one", () => {
  assert.deepEqual(groupProblems({ Main: "gone deal", [ENGINE]: "deal" }, comments), [
    "gone is in a group, but is not exported",
    "deal is listed twice",
    "parse has no group",
  ]);
});

it("reports an engine group that disagrees with the doc comments, or is not last", () => {
  assert.deepEqual(groupProblems({ [ENGINE]: "parse", Main: "deal" }, comments), [
    `the doc comment of parse must say: ${ENGINE_NOTE}`,
    `deal belongs in ${ENGINE}`,
    `${ENGINE} must be the last group`,
  ]);
});
