import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";
import { toolEntry } from "../child-process.mjs";
import { plantWithTools } from "./planted-tree.ts";

const entries = {
  "packages/cron/src/index.ts": "export const cron = 1;\n",
  "packages/cron/src/inner.ts": "export const inner = 1;\n",
  "packages/cron/src/search/next.ts": "export const next = 1;\n",
  "packages/cron/src/extra/file.ts": "export const extra = 1;\n",
  "packages/cron/src/testing.ts": "export const arbitrary = 1;\n",
  "packages/jobs/src/index.ts": "export const jobs = 1;\n",
  "packages/concurrency/src/index.ts": "export const concurrency = 1;\n",
  "packages/declaration/src/index.ts": "export const declaration = 1;\n",
  "packages/fleet/src/index.ts": "export const server = 1;\n",
  "packages/fleet/src/jobs.ts": "export const jobs = 1;\n",
  "packages/host/src/index.ts": "export const agent = 1;\n",
  "apps/server/src/settings.ts": "export const settings = 1;\n",
  "packages/scheduler/test/support/link.ts": "export const link = 1;\n",
  "scripts/tool.ts": "export const tool = 1;\n",
};

/** A file, what it imports, and the rule that this breaks. */
const planted = [
  ["packages/cron/src/up.ts", "@mesh/concurrency", "cron-uses-only-input"],
  ["packages/jobs/src/side.ts", "@mesh/cron", "jobs-uses-only-input"],
  ["packages/concurrency/src/side.ts", "@mesh/jobs", "concurrency-uses-only-input-cron"],
  ["packages/cron/src/app.ts", "../../../apps/server/src/settings.ts", "no-package-imports-an-app"],
  ["packages/cron/src/io.ts", "node:fs", "pure-packages-use-nothing-of-node"],
  ["packages/cron/src/library.ts", "valibot", "cron-has-no-libraries"],
  ["packages/declaration/src/other.ts", "pino", "declaration-has-its-libraries-only"],
  ["packages/cron/src/prop.ts", "./testing.ts", "source-does-not-use-the-testing-entry"],
  ["packages/cron/src/tested.ts", "../test/a.test.ts", "source-does-not-use-tests"],
  ["packages/concurrency/src/deep.ts", "../../cron/src/inner.ts", "only-public-entries"],
  ["packages/cron/src/gone.ts", "./nowhere.ts", "every-import-is-found"],
  ["packages/cron/src/circle.ts", "./circle.ts", "no-cycles"],
  ["packages/cron/src/parse/up.ts", "../search/next.ts", "imports-point-down"],
  ["packages/cron/src/format/side.ts", "../search/next.ts", "imports-point-down"],
  ["packages/cron/src/search/entry.ts", "../index.ts", "imports-point-down"],
  ["packages/cron/src/unlisted.ts", "./extra/file.ts", "imports-point-down"],
  ["packages/host/src/up.ts", "@mesh/fleet", "host-uses-only-"],
  ["packages/scheduler/src/up.ts", "@mesh/fleet", "scheduler-uses-only-"],
  ["apps/cli/src/app.ts", "../../server/src/settings.ts", "apps-do-not-reach-into-each-other"],
  ["apps/cli/src/deep.ts", "../../../packages/fleet/src/jobs.ts", "only-public-entries"],
  ["packages/cron/test/tool.test.ts", "../../../scripts/tool.ts", "no-workspace-imports-a-script"],
  [
    "packages/fleet/src/link.ts",
    "../../scheduler/test/support/link.ts",
    "source-does-not-use-tests",
  ],
] as const;

const allowed = [
  ["apps/cli/src/main.ts", "@mesh/fleet"],
  ["apps/lab/src/main.ts", "@mesh/host"],
  ["apps/lab/src/node.ts", "../../../packages/scheduler/test/support/link.ts"],
  ["apps/server/src/main.ts", "@mesh/declaration"],
  ["packages/concurrency/src/use.ts", "@mesh/cron"],
  ["packages/declaration/src/use.ts", "valibot"],
  ["packages/cron/src/timing/down.ts", "../search/next.ts"],
  ["packages/cron/test/use.test.ts", "../src/testing.ts"],
] as const;

function cruise(
  files: readonly (readonly [string, string, ...unknown[]])[],
  keyword = "import",
): string {
  const sources = files.map(([path, specifier]) => [path, `${keyword} "${specifier}";\n`]);
  const test = { "packages/cron/test/a.test.ts": "export const a = 1;\n" };
  const folder = plantWithTools({ ...entries, ...test, ...Object.fromEntries(sources) });
  const args = ["--config", ".dependency-cruiser.cjs", "packages", "apps"];
  const depcruise = toolEntry("dependency-cruiser", "depcruise");
  return spawnSync(process.execPath, [depcruise, ...args], { cwd: folder, encoding: "utf8" })
    .stdout;
}

it("an import against the arrows breaks the rule for it", { timeout: 60_000 }, () => {
  const lines = cruise(planted).split("\n");
  for (const [path, , rule] of planted) {
    const found = lines.some((line) => line.includes(`error ${rule}`) && line.includes(path));
    expect(found, `${path} breaks ${rule}`).toBe(true);
  }
});

it("an import along the arrows is allowed", { timeout: 60_000 }, () => {
  expect(cruise(allowed)).toContain("no dependency violations found");
});

it("a cycle of type imports is rejected", { timeout: 60_000 }, () => {
  const workspaces = [
    "packages/cron",
    "packages/concurrency",
    "packages/scheduler",
    "packages/fleet",
    "packages/host",
    "packages/dashboard",
    "apps/cli",
  ];
  const files = workspaces.flatMap((workspace): [string, string][] => [
    [`${workspace}/src/a/first.ts`, "../b/second.tsx"],
    [`${workspace}/src/b/second.tsx`, "../a/first.ts"],
  ]);
  const output = cruise(files, "import type { Other } from");
  for (const workspace of workspaces) {
    expect(output).toContain(`error no-cycles: ${workspace}/src/a/first.ts`);
  }
});
