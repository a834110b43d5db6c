import { describe, expect, it } from "vitest";
import { checkTidy, codeProblems } from "../checks/tidy.mjs";
import { plant } from "./planted-tree.ts";

const source = "packages/cron/src/planted.ts";
const test = "packages/cron/test/planted.test.ts";
const messages = (path: string, code: string): string[] =>
  codeProblems(path, code).map(({ message }) => message);
const lines = (count: number): string => "const a = 1;\n".repeat(count);

describe("names of files", () => {
  it.each([
    ["packages/cron/src/nextOccurrence.ts", "kebab-case"],
    ["packages/cron/src/next_occurrence.ts", "kebab-case"],
    ["packages/cron/src/Next/next.ts", "kebab-case"],
    ["packages/cron/src/utils.ts", "utils says nothing"],
    ["packages/cron/src/helpers/dates.ts", "helpers says nothing"],
    ["apps/cli/src/common.ts", "common says nothing"],
    ["apps/cli/src/types.ts", "types says nothing"],
    ["packages/cron/test/misc.test.ts", "misc says nothing"],
  ])("%s is refused", (path, part) => {
    const problems = checkTidy(plant({ [path]: "" }));
    expect(problems.map(({ message }) => message)).toEqual([expect.stringContaining(part)]);
  });

  it.each([
    "packages/cron/src/next-occurrence.ts",
    "packages/cron/test/next-occurrence.prop.test.ts",
    "packages/cron/README.md",
    "packages/cron/test/cases/Any_Name.yaml",
    "docs/internals/decisions/0001-toolchain.md",
  ])("%s is allowed", (path) => {
    expect(checkTidy(plant({ [path]: "" }))).toEqual([]);
  });
});

describe("sizes", () => {
  it("files, functions and doc comments may have any number of lines", () => {
    const code = `/**\n${" * a\n".repeat(50)} */\nexport function f() {\n${lines(2000)}}\n`;
    expect(checkTidy(plant({ [source]: code, "apps/server/src/main.ts": code }))).toEqual([]);
  });

  it("a folder of sources has at most 30 files", () => {
    const problemsOf = (length: number) => {
      const files = Array.from({ length }, (_, i) => [`packages/cron/src/file-${i}.ts`, ""]);
      return checkTidy(plant(Object.fromEntries(files)));
    };
    expect(problemsOf(30)).toEqual([]);
    expect(problemsOf(31)).toMatchObject([{ path: "packages/cron/src" }]);
  });

  it("a line has at most 100 columns", () => {
    expect(messages(source, `// ${"a".repeat(97)}`)).toEqual([]);
    expect(messages(source, `// ${"a".repeat(98)}`)).toEqual(["101 columns; at most 100"]);
  });

  it("a test may pin a longer line", () => {
    expect(messages(test, `// ${"a".repeat(98)}`)).toEqual([]);
  });
});

describe("forms", () => {
  it.each([
    [source, 'export * from "./a.ts";', "export *"],
    [source, "export default 1;", "default export"],
    [source, "export default function f() {}", "default export"],
    [source, "enum Color { Red }", "enum"],
    [source, "namespace A {}", "namespace"],
    [source, "class Runner {}", "class that is not an error"],
    [source, "class Runner extends Base {}", "class that is not an error"],
    [source, `// ${"TO"}DO later`, "unfinished work"],
    [source, `const a = 1; // ${"FIX"}ME`, "unfinished work"],
    [source, `/* ${"HA"}CK */`, "unfinished work"],
    [source, "/** The first occurrence (C5). */", "C5 means nothing"],
    [source, "// Minutes in the zone (default UTC, C7a).", "C7a means nothing"],
    [source, " * The base, as rule D2 says.", "D2 means nothing"],
    ["packages/cron/src/testing.ts", "const a = 1; // (C1–C3)", "C1 means nothing"],
    [source, "const a = { b, ...{ c, d } };", "no-op spread"],
    [source, "const a = { b, ...({ c }) };", "no-op spread"],
    [test, "const a = [1, ...[2, 3]];", "no-op spread"],
    [test, 'run(...["--at", at]);', "no-op spread"],
    ["packages/dashboard/src/planted.tsx", "const a = <Row {...{ b, c }} />;", "no-op spread"],
    [test, 'it.only("a", () => {});', "every test runs"],
    [test, 'describe.skip("a", () => {});', "every test runs"],
    [test, 'vi.mock("./a.ts");', "mock"],
  ])("in %s: %s is refused", (path, code, part) => {
    expect(messages(path, code)).toEqual([expect.stringContaining(part)]);
  });

  it.each([
    [source, 'export { a } from "./a.ts";'],
    [source, "export class CronSyntaxError extends SyntaxError {}"],
    [source, "// FNV-1a over UTF-16; J60 is always 1 March"],
    [source, 'const paper = "A4";'],
    [source, "const a = { ...b, ...(c && { c }), ...(d ? { d } : {}) };"],
    [source, "const a = [...[b, c].filter(Boolean), ...(d ? [d] : [])];"],
    ["scripts/planted.mjs", "const a = [1, ...[2, 3]];"],
    [test, "// The law of D11"],
    ["packages/cron/vitest.config.ts", "export default {};"],
    [test, 'it.skipIf(!socket)("a", () => {});'],
    [test, 'it.todo("a");'],
  ])("in %s: %s is allowed", (path, code) => {
    expect(messages(path, code)).toEqual([]);
  });
});
