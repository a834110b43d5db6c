import { expect, it } from "vitest";
import { publicTestsOf } from "../released-tests/checkout.ts";
import { judge } from "../released-tests/verdict.ts";
import { plant } from "./planted-tree.ts";

it("a release's test is selected unless it imports a value from an internal file", () => {
  const using = (path) => `import { a } from "${path}";\na();\n`;
  const checkout = plant({
    "packages/a/package.json": JSON.stringify({ exports: { ".": "", "./sqlite": "" } }),
    "packages/b/package.json": JSON.stringify({ private: true, exports: { ".": "" } }),
    "packages/a/test/entry.test.ts": using("../src/index.ts"),
    "packages/a/test/nested/subpath.test.ts": using("../../src/sqlite.ts"),
    "packages/a/test/type.test.ts": 'import type { A } from "../src/model/a.ts";\n',
    "packages/a/test/internal.test.ts": using("../src/model/a.ts"),
    "packages/a/test/dynamic.test.ts": 'await import("../src/deadlines.ts");\n',
    "packages/a/test/private.test.ts": using("../../b/src/index.ts"),
  });
  const { all, usingEntries } = publicTestsOf(checkout, "packages/a/test");
  expect(all).toHaveLength(6);
  expect(usingEntries.toSorted()).toEqual(
    ["entry", "nested/subpath", "type"].map((name) => `packages/a/test/${name}.test.ts`),
  );
});

const listed = {
  path: "a.test.ts",
  title: "takes a group",
  kind: "wording" as const,
  reason: "it is long",
};
const result = (status, path = "a.test.ts") => ({ path, title: "search takes a group", status });

it.each([
  ["nothing fails", [result("passed")], [], true, "1 passed, 0 changed as listed, 0 failed"],
  ["a failure is not listed", [result("failed")], [], false, "FAIL a.test.ts: search takes"],
  ["a failure is listed", [result("failed")], [listed], true, "wording: it is long"],
  ["it is listed for another file", [result("failed", "b.test.ts")], [listed], false, "1 failed"],
  ["a listed test passes", [result("passed")], [listed], false, "is listed, but does not fail"],
  ["a listed file did not run", [result("passed", "b.test.ts")], [listed], true, "0 failed"],
])("the verdict when %s", (_, results, changed, hasPassed, text) => {
  expect(judge(results, changed)).toEqual({ hasPassed, text: expect.stringContaining(text) });
});
