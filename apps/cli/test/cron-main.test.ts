import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const at = (path: string): string => join(import.meta.dirname, "..", path);

function run(program: string, argv: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [at(program), "cron", ...argv], {
    env: { TZ: "Europe/Belgrade" },
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

it.each([
  [["next", "30 2 * * *", "--tz", "America/New_York", "--after", "2027-03-12"], 0],
  [["next", "30 2 * * *", "--tz", "Europe/Belgrade", "--after", "2026-10-24"], 0],
  [["next", "0 24 * * *", "-o", "json"], 2],
  [["next", "--help"], 0],
])("the separate bundle of mesh cron %j behaves like the whole program", (argv, status) => {
  expect(run("bin/mesh.js", argv)).toEqual({ ...run("dist/main.js", argv), status });
});

it("the bundle of mesh cron is one small file, which keeps its startup fast", () => {
  const bundle = readFileSync(at("dist/cron-main.cjs"), "utf8");
  expect(bundle).not.toMatch(/(require|import)\("\.\//);
  expect(bundle.length).toBeLessThan(280_000);
});
