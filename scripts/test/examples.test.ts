// Runs the programs in docs/examples/tasks on the built packages. Each asserts its own outcome.
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { plant, root } from "./planted-tree.ts";

const folder = join(root, "docs/examples/tasks");
const read = (name: string): string => readFileSync(join(folder, name), "utf8");
const programs = readdirSync(folder).filter((name) => name !== "README.md");

it("the README lists exactly the programs in its folder", () => {
  const listed = read("README.md").match(/(?<=\]\()[^/)]+(?=\))/g) ?? [];
  expect(listed.toSorted()).toEqual(programs.toSorted());
});

it.each(programs)("%s runs alone, prints one line and leaves no file", (program) => {
  const cwd = plant({ [program]: read(program) });
  symlinkSync(join(root, "node_modules"), join(cwd, "node_modules"));
  const { status, stdout, stderr } = spawnSync(process.execPath, [program], {
    cwd,
    env: { TMPDIR: cwd },
    encoding: "utf8",
    timeout: 30_000,
    killSignal: "SIGKILL",
  });
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  expect(stdout).toMatch(/^.+\n$/);
  expect(readdirSync(cwd).sort()).toEqual([program, "node_modules"].sort());
});
