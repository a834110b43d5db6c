import { spawnSync } from "node:child_process";
import { expect, it } from "vitest";

/** Runs steps one at a time in a new process. Each is a script, with optional step options. */
function run(steps: string): string[] {
  const source = `import { runSteps } from "${new URL("../steps.mjs", import.meta.url)}";
    const node = (name, script, options) => [name, process.execPath, ["-e", script], options];
    console.log(String(await runSteps([${steps}], 1)));`;
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", source], {
    encoding: "utf8",
  });
  const lines = stdout.replace(/\d+\.\d s/g, "").split("\n");
  return lines.map((line) => line.replace(/ +/g, " ").trim()).filter(Boolean);
}

it("an interrupted step fails even if it exits with 0, and so do the steps after it", () => {
  const script = `process.on("SIGTERM", () => process.exit(0));
    process.kill(process.ppid, "SIGTERM");
    setInterval(() => {}, 1000);`;
  expect(run(`node("first", ${JSON.stringify(script)}), node("second", "")`)).toEqual([
    "FAIL first interrupted",
    "FAIL second not started",
    "false,false",
  ]);
});

it("a step that exits with 0 before its work is complete fails, and the next one runs", () => {
  expect(run(`node("first", "", { isComplete: () => false }), node("second", "")`)).toEqual([
    "FAIL first",
    "ok second",
    "false,true",
  ]);
});
