import assert from "node:assert/strict";
import { it } from "node:test";
import { groupProblems, groupsByPage } from "../api-groups.ts";

const exported = ["parse", "deal"];

it("reads each page's groups from the index", () => {
  const index = "# API\n\n- Not: `this`\n\n## cron/tzif\n\n- Main calls: `parse`, `deal`\n";
  assert.deepEqual(groupsByPage(index), { "cron-tzif": { "Main calls": "`parse`, `deal`" } });
});

it("accepts groups that list every export once", () => {
  assert.deepEqual(groupProblems({ Main: "parse", Other: "deal" }, exported), []);
});

it("reports an export without a group, an unknown name and a repeated one", () => {
  assert.deepEqual(groupProblems({ Main: "gone deal", Other: "deal" }, exported), [
    "gone is in a group, but is not exported",
    "deal is listed twice",
    "parse has no group",
  ]);
});
