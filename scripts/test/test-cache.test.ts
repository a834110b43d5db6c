// Which workspaces' tests an edit reruns, by the hashes that Turborepo computes in a copy.
import { execFileSync } from "node:child_process";
import { appendFileSync, cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { listFiles, readText } from "../checks/source-tree.mjs";
import { childEnvironment, toolEntry } from "../child-process.mjs";
import { root } from "./planted-tree.ts";

interface Task {
  readonly taskId: string;
  readonly task: string;
  readonly directory: string;
  readonly command: string;
  readonly hash: string;
  readonly inputs: Readonly<Record<string, string>>;
}

const copy = mkdtempSync(join(tmpdir(), "mesh-cache-"));
const files: string[] = listFiles(root);

/** The tasks that `turbo run test` would run. */
function plan(): Task[] {
  const json = execFileSync(process.execPath, [toolEntry("turbo"), "run", "test", "--dry=json"], {
    cwd: copy,
    env: childEnvironment(process.env),
    encoding: "utf8",
    maxBuffer: 2 ** 26,
    stdio: "pipe",
  });
  return JSON.parse(json).tasks.filter(({ command }: Task) => command !== "<NONEXISTENT>");
}

let before: Task[];
beforeAll(() => {
  for (const path of files) cpSync(join(root, path), join(copy, path));
  before = plan();
}, 60_000);
afterAll(() => rmSync(copy, { recursive: true, force: true }));

function rerunAfterEditing(path: string): string[] {
  appendFileSync(join(copy, path), "\n");
  const after = plan();
  cpSync(join(root, path), join(copy, path));
  return after
    .filter(({ task, hash }) => task === "test" && !before.some((old) => old.hash === hash))
    .map(({ directory }) => directory.replace(/.*\//, ""))
    .sort();
}

it.each([
  ["README.md", []],
  ["docs/internals/architecture.md", []],
  ["docs/library/workers.md", []],
  ["docs/pure/cron.md", ["cron"]],
  ["docs/library/sql.md", ["scheduler"]],
  ["docs/reference/cli.md", ["cli"]],
  ["packages/cron/README.md", ["cron"]],
  ["packages/host/src/index.ts", ["agent", "cli", "host"]],
  ["packages/placement/src/index.ts", ["cli", "fleet", "lab", "placement", "server"]],
  ["packages/fleet/test/support/harness.ts", ["cli", "fleet"]],
])("an edit to %s reruns the tests of %j", (path, workspaces) => {
  expect(rerunAfterEditing(path)).toEqual(workspaces);
});

it("the only build that tests wait for is the dashboard's", () => {
  const builds = before.filter(({ task }) => task !== "test");
  expect(builds.map(({ taskId }) => taskId)).toEqual(["@mesh/dashboard#build"]);
});

it("every page that a test opens is an input of its workspace's tests", () => {
  const page = /(?:\.\.\/|Of\(")(docs\/[\w/.-]+\.\w+)"/g;
  const missing = before
    .filter(({ task }) => task === "test")
    .flatMap(({ directory, inputs }) =>
      files
        .filter((path) => path.startsWith(`${directory}/test/`) && path.endsWith(".ts"))
        .flatMap((path) => [...readText(root, path).matchAll(page)].map(([, name = ""]) => name))
        .filter((path) => existsSync(join(root, path)) && !(`../../${path}` in inputs))
        .map((path) => `${directory}/turbo.json lacks ${path}`),
    );
  expect(missing).toEqual([]);
});
