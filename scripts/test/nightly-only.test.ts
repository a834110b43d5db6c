import { expect, it } from "vitest";
import { findListProblems, readNightlyOnly } from "../nightly-only.ts";
import { plant } from "./planted-tree.ts";

const slow = ["a", "b", "c", "auth"].map((name) => `packages/fleet/system/${name}.test.ts`);
const others = ["packages/cron/test/laws.prop.test.ts", "apps/lab/system/alone.test.ts"];
const quick = Array.from({ length: 6 }, (_, i) => `packages/cron/test/${i}.test.ts`);

function problemsOf(...lines: string[]) {
  const list = readNightlyOnly(plant({ ".ci/nightly-only": lines.join("\n") }));
  const excludable = [...slow, ...others];
  return findListProblems(list, { all: [...excludable, ...quick], excludable });
}

it("a file can be left out for its time or for what it needs", () => {
  expect(problemsOf("# comment", "", `${slow[0]}  95 s\r`, `${slow[1]} needs Podman`)).toEqual([]);
});

it.each([
  [[`${slow[0]}`], "needs a reason"],
  [[`${slow[0]} slow`], "needs a reason"],
  [["packages/fleet/system/*.test.ts 9 s"], "is not a slow or system test file"],
  [["packages/fleet/system 9 s"], "is not a slow or system test file"],
  [[`${quick[0]} 9 s`], "is not a slow or system test file"],
  [[`${slow[3]} 9 s`], "tests authentication and access"],
  [[`${others[0]} 9 s`], "tests a property of a pure package"],
  [[`${others[1]} 9 s`], "apps/lab/system is excluded whole"],
  [slow.slice(0, 3).map((path) => `${path} 9 s`), "3 of 12 files are excluded"],
])("the list %j is refused: %s", (lines, message) => {
  expect(problemsOf(...lines)).toEqual([expect.stringContaining(message)]);
});
