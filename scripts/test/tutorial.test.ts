// Follows docs/library/tutorial.md on the built packages. A `js` block is a file, named in its
// first line. An `sh` block installs packages, or is a command whose output is the next block.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { plant, root } from "./planted-tree.ts";

const page = readFileSync(join(root, "docs/library/tutorial.md"), "utf8");
const BLOCK = /^```(\w+)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms;
const CTRL_C = "^C\n";

it.for([
  { name: "this Node.js", node: process.execPath },
  { name: "Node.js 24", node: process.env.MESH_TEST_NODE_24 },
])("the tutorial works as written on $name", { timeout: 120_000 }, async ({ node }, { skip }) => {
  if (node === undefined) return skip();
  const cwd = plant({});
  expect.hasAssertions();
  for (const [, language, code = "", output] of page.matchAll(BLOCK)) {
    const file = /^\/\/ (\S+)\n/.exec(code)?.[1];
    if (language === "js" && file !== undefined) writeFileSync(join(cwd, file), code);
    else if (language === "sh" && code.startsWith("npm ")) install(code, cwd);
    else if (language === "sh" && output !== undefined) await run(code, { output, cwd, node });
    else throw new Error(`this block is neither a file nor a command with its output:\n${code}`);
  }
});

/** Links only the packages that the page installs, so that any other import fails. */
function install(commands: string, cwd: string): void {
  for (const name of commands.match(/(?<=^npm install )\S+/gm) ?? []) {
    const link = join(cwd, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, "node_modules", name), link);
  }
}

async function run(
  command: string,
  { output, cwd, node }: { output: string; cwd: string; node: string },
): Promise<void> {
  // `exec` lets the signal reach Node.js instead of the shell.
  const child = spawn("sh", ["-c", `exec env ${command.trim()} 2>&1`], {
    cwd,
    env: {
      PATH: [dirname(node), process.env.PATH].join(delimiter),
      NODE_OPTIONS: "--disable-warning=ExperimentalWarning",
    },
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const closed = once(child, "close");
  let printed = "";
  child.stdout.setEncoding("utf8").on("data", (chunk) => {
    printed += chunk;
  });
  if (output.includes(CTRL_C)) {
    const before = patternOf(output.slice(0, output.indexOf(CTRL_C)));
    await expect.poll(() => printed, { timeout: 30_000, message: command }).toMatch(before);
    child.kill("SIGINT");
  }
  const exit = await closed;
  expect(printed, command).toMatch(patternOf(output.replace(CTRL_C, "")));
  expect(exit, command).toEqual([0, null]);
}

/** Matches the whole text, in which `…` stands for any part of a line. */
function patternOf(text: string): RegExp {
  return new RegExp(`^${text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replaceAll("…", ".+")}$`);
}
