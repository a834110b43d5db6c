import { describe, expect, it } from "vitest";
import {
  lostTests,
  parseClaims,
  renderDocument,
  shownBy,
  statusOf,
  unknownIds,
} from "../claims-table.mjs";
import { closingLine, countResults } from "../results.mjs";

const markdown = [
  "| id | claim | a test does and asserts | rules | where |",
  "| --- | --- | --- | --- | --- |",
  "| A53-01 | A plain container. | Parse it. | R1 | declaration |",
  "| C31-55 | Adoption is tested. | Kill it. | A7, A8 | agent, lab |",
].join("\n");
const claims = parseClaims(markdown);

describe("the table of claims", () => {
  it("is read row by row", () => {
    expect(claims.map(({ id, rules, where }) => ({ id, rules, where }))).toEqual([
      { id: "A53-01", rules: "R1", where: ["declaration"] },
      { id: "C31-55", rules: "A7, A8", where: ["agent", "lab"] },
    ]);
  });

  it("counts a claim for each part whose passed tests name it", () => {
    const shown = shownBy(claims, [
      { path: "apps/agent/test/adopt.test.ts", title: "adoption [A53-01][C31-55] finds it (A7)" },
    ]);
    expect(shown.get("C31-55")).toEqual({
      tests: ["apps/agent/test/adopt.test.ts"],
      missing: ["lab"],
    });
    expect(shown.get("A53-01")?.missing).toEqual(["declaration"]);
  });

  it("is written with a link to each test file and a status", () => {
    const shown = shownBy(claims, [
      { path: "packages/declaration/test/a.test.ts", title: "[A53-01]" },
    ]);
    const text = renderDocument("# Claims\n", claims, shown);
    expect(text).toContain("[packages/declaration/test/a.test.ts](../packages/declaration/");
    expect(text).toContain("| C31-55 | Adoption is tested. | untested | agent, lab |");
  });

  it("an id that no claim has is found", () => {
    expect(unknownIds(claims, 'it("[C31-55][C31-999] …")')).toEqual(["C31-999"]);
  });

  it.each([
    [["jobs"], ["packages/jobs"], "tested"],
    [["jobs", "lab"], ["packages/jobs"], "partly tested"],
    [["jobs", "docs"], ["packages/jobs", "scripts"], "tested except manual"],
    [["jobs", "docs"], [], "untested"],
    [["docs"], ["scripts"], "manual only"],
  ])("a claim about %j with passing tests in %j is %s", (where, folders, status) => {
    const claim = { id: "A53-01", where, listed: [] };
    const tests = folders.map((folder) => ({ path: `${folder}/a.test.ts`, title: "[A53-01]" }));
    expect(statusOf(claim, shownBy([claim], tests).get(claim.id))).toBe(status);
  });
});

describe("a test that the table lists", () => {
  const path = "packages/declaration/test/a.test.ts";
  const title = "$kind refuses %j (R1)";
  const listing = parseClaims(`${markdown}\n| ${path} | ${title} | A53-01, C31-55 |`);

  it.each([
    [path, 'a manifest Job refuses "x" (R1)', [path]],
    [path, 'a manifest Job accepts "x" (R1)', []],
    ["packages/declaration/test/b.test.ts", 'a manifest Job refuses "x" (R1)', []],
  ])("counts only by its file and title: %s, %s", (path, title, expected) => {
    const shown = shownBy(listing, [{ path, title }]);
    expect([...shown.values()].map(({ tests }) => tests)).toEqual([expected, expected]);
  });

  it("is reported as lost when its title leaves the file", () => {
    expect(lostTests(listing, () => `it.each(rows)("${title}", check);`)).toEqual([]);
    expect(lostTests(listing, () => 'it("parses", check);')).toEqual([
      { id: "A53-01", path, title },
      { id: "C31-55", path, title },
    ]);
  });
});

describe("counts", () => {
  it("tell passed, failed, skipped and waiting tests apart", () => {
    const tests = ["passed", "passed", "failed", "skipped", "todo"].map((status) => ({ status }));
    const counts = countResults(tests);
    expect(counts).toEqual({ passed: 2, failed: 1, skipped: 1, todo: 1 });
    expect(closingLine(counts)).toBe("2 passed, 1 failed, 1 skipped");
    expect(closingLine({ ...counts, skipped: 0 })).toBe("2 passed, 1 failed");
  });
});
