import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { describeLeftOut } from "../left-out.ts";
import { summarize } from "../results.mjs";
import { SUITES, selectTests } from "../suites.ts";
import { plant, root } from "./planted-tree.ts";

const manifest = (name, ...scripts) =>
  JSON.stringify({ name, scripts: Object.fromEntries(scripts.map((one) => [one, "vitest"])) });
const config = (test) => `export default ${JSON.stringify({ test })};`;
const tree = {
  "scripts/vitest.config.ts": config({ include: ["test/*.test.ts"] }),
  "packages/a/package.json": manifest("@x/a", "test"),
  "packages/a/vitest.config.ts": config({ include: ["test/*.test.ts"], exclude: ["**/out.*"] }),
  "packages/a/test/one.test.ts": "",
  "apps/b/package.json": manifest("@x/b", "test:system"),
  "apps/b/vitest.system.config.ts": config({ include: ["system/*.test.ts"] }),
  "apps/b/system/two.test.ts": "",
};

describe("the arguments of a test command", () => {
  it.each([
    ["slow", [], [], ["//#types", "//#boundaries", "//#test:scripts", "@x/a#test"]],
    ["slow", [], ["scripts"], ["//#types", "//#boundaries", "@x/a#test"]],
    ["quick", ["a", "packages/a", "@x/a"], [], ["@x/a#test"]],
    ["system", ["apps/b/system/two.test.ts"], [], ["@x/b#test:system"]],
  ])("%s with %j except %j runs %j", (suite, names, except, tasks) => {
    expect(selectTests(plant(tree), SUITES[suite], names, except).tasks).toEqual(tasks);
  });

  it.each([
    [["b"], [], 'no workspace or file "b"'],
    [[], ["c"], 'no workspace or file "c"'],
    [["packages/a/test/renamed.test.ts"], [], "renamed.test.ts"],
    [["scripts", "packages/a/test/one.test.ts"], [], "both workspaces and files"],
    [["a"], ["a"], "no test is selected"],
  ])("%j except %j is refused", (names, except, message) => {
    expect(() => selectTests(plant(tree), SUITES.quick, names, except)).toThrow(message);
  });
});

it.each([
  ["all passed", {}, "1 passed, 0 failed"],
  ["a test failed", { status: "failed", code: 1 }, "0 passed, 1 failed"],
  ["only a check failed", { code: 1 }, "1 passed, 1 failed"],
  ["a workspace left no results", { folders: ["a", "b"] }, "1 passed, 1 failed"],
  ["a named file did not run", { files: ["a/1.test.ts", "a/2.test.ts"] }, "1 passed, 1 failed"],
  [
    "a named file was skipped",
    { status: "skipped", files: ["a/1.test.ts"] },
    "0 passed, 1 failed, 1 skipped",
  ],
  ["there was no test", { folders: [] }, "0 passed, 1 failed"],
])("the closing line counts each failure once when %s", (_title, changes, closingLine) => {
  const run = { status: "passed", code: 0, folders: ["a"], files: [], ...changes };
  const folder = plant({});
  const assertionResults = [{ fullName: "works", status: run.status }];
  const testResults = [{ name: join(folder, "a/1.test.ts"), assertionResults }];
  mkdirSync(join(folder, "a/.results"), { recursive: true });
  writeFileSync(join(folder, "a/.results/test.json"), JSON.stringify({ testResults }));
  const { text, hasPassed } = summarize(folder, "test", run, run.code);
  expect(text.split("\n").at(-1)).toBe(closingLine);
  expect(hasPassed).toBe(closingLine.endsWith(" 0 failed"));
});

it("a quick run names what it has left out, with the command for each kind", () => {
  const files = ["test/quick", "test/slow", "system/one", "system/two"];
  const folder = plant(Object.fromEntries(files.map((name) => [`packages/a/${name}.test.ts`, ""])));
  const name = join(folder, "packages/a/test/quick.test.ts");
  const testResults = [{ name, assertionResults: [{ fullName: "works", status: "passed" }] }];
  mkdirSync(join(folder, "packages/a/.results"));
  writeFileSync(join(folder, "packages/a/.results/test.json"), JSON.stringify({ testResults }));
  const linesFor = (...names) =>
    describeLeftOut(folder, names, { folders: ["packages/a"], files: [] })
      .trim()
      .split("\n");
  expect(linesFor("a")).toEqual([
    "Left out: 1 slow file; run npm run test:slow -- a",
    "       packages/a/test/slow.test.ts",
    "Left out: 2 system files; run npm run test:system -- a",
    "Left out: the linter, types and other static checks; run npm test",
  ]);
  expect(linesFor()).toEqual([
    "Left out: 1 slow file; run npm run test:slow",
    "Left out: 2 system files; run npm run test:system",
  ]);
});

it("the check names each test file that no suite runs", () => {
  const orphans = [
    "apps/b/test/no-script.test.ts",
    "packages/a/src/beside.test.ts",
    "packages/a/system/no-script.test.ts",
    "packages/a/test/other.spec.ts",
    "packages/a/test/out.test.ts",
    "packages/a/test/view.test.tsx",
  ];
  const cwd = plant({ ...tree, ...Object.fromEntries(orphans.map((path) => [path, ""])) });
  const args = [join(root, "scripts/checks/test-files.ts")];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
  expect(stdout.match(/^\S+(?= is in no)/gm)).toEqual(orphans);
  expect(status).toBe(1);
});

it("the check names a property of a pure package that only the slow suite runs", () => {
  const cwd = plant({
    ...tree,
    "packages/cron/package.json": manifest("@x/cron", "test"),
    "packages/cron/vitest.config.ts":
      'export default { test: { exclude: process.env.MESH_SUITE === "quick" ? ["**/slow.*"] : [] } };',
    "packages/cron/test/quick.prop.test.ts": "",
    "packages/cron/test/slow.prop.test.ts": "",
    "packages/cron/test/slow.test.ts": "",
  });
  const args = [join(root, "scripts/checks/test-files.ts")];
  const { status, stdout } = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
  expect(stdout.match(/^\S+(?= is )/gm)).toEqual(["packages/cron/test/slow.prop.test.ts"]);
  expect(status).toBe(1);
});
