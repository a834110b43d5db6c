import { spawnSync } from "node:child_process";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { plantWithTools, root } from "./planted-tree.ts";

it("each source is checked once, with its own globals, and a pure package has none of Node.js", () => {
  const mistake = "export const count: number = 'one';\n";
  const cwd = plantWithTools({
    "packages/cron/src/index.ts":
      "console.log(1);\nprocess.exit();\nsetTimeout(() => 1, 1);\nexport {};\n",
    "packages/dashboard/src/main.tsx": `document.title = "";\n${mistake}`,
    "apps/cli/src/main.ts": 'import "@mesh/cron";\nprocess.title = document.title;\n',
    "apps/cli/test/main.test.ts": mistake,
    "scripts/release/pack.ts": mistake,
  });
  for (const folder of [".", "scripts", "packages/dashboard"]) {
    copyFileSync(join(root, folder, "tsconfig.json"), join(cwd, folder, "tsconfig.json"));
  }
  const app = "packages/config/tsconfig.app.json";
  copyFileSync(join(root, app), join(cwd, app));
  const script = join(root, "scripts/source-types.mjs");
  const { status, stdout } = spawnSync(process.execPath, [script], { cwd, encoding: "utf8" });
  expect(status).toBe(1);
  expect(stdout.match(/^\S+\(\d+/gm)).toEqual([
    "packages/cron/src/index.ts(1",
    "packages/cron/src/index.ts(2",
    "packages/cron/src/index.ts(3",
    "packages/dashboard/src/main.tsx(2",
    "apps/cli/src/main.ts(2",
    "scripts/release/pack.ts(1",
  ]);
  const withTests = spawnSync(process.execPath, [script, "--tests"], { cwd, encoding: "utf8" });
  expect(withTests.stdout).toContain("apps/cli/test/main.test.ts(1");
  for (const name of ["console", "process", "setTimeout"]) {
    expect(stdout).toContain(`Cannot find name '${name}'`);
  }
});
