import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";

const root = join(import.meta.dirname, "../..");
const clone = mkdtempSync(join(tmpdir(), "mesh-clone-"));
afterAll(() => rmSync(clone, { recursive: true, force: true }));
const explanation = "packages/config/not-built.mjs";
cpSync(join(root, explanation), join(clone, explanation), { recursive: true });
writeFileSync(join(clone, "package.json"), '{"type": "module"}');

describe("a program of a clone", () => {
  it.each([
    ["agent", "mesh-agent"],
    ["server", "mesh-server"],
    ["cli", "mesh"],
  ])("%s: reports in one line how to build it, and starts once it is built", (app, program) => {
    const bin = join(clone, "apps", app, "bin", `${program}.js`);
    cpSync(join(root, "apps", app, "bin"), join(clone, "apps", app, "bin"), { recursive: true });
    const run = () => spawnSync(process.execPath, [bin], { encoding: "utf8" });
    const build = `(cd '${clone}' && node scripts/bootstrap.mjs --run @mesh/${app})`;
    expect(run()).toMatchObject({
      status: 1,
      stderr: `${program} is not built yet; build it with: ${build}\n`,
    });
    mkdirSync(join(clone, "apps", app, "dist"));
    writeFileSync(join(clone, "apps", app, "dist/main.js"), 'console.log("started");');
    expect(run()).toMatchObject({ status: 0, stdout: "started\n", stderr: "" });
  });
});
