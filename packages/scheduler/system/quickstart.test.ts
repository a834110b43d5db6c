import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "../test/support/examples.ts";

const page = readFileSync(new URL("../../../docs/library/quickstart.md", import.meta.url), "utf8");
const [, code = ""] = page.match(/^```js\n([\s\S]*?)^```$/m) ?? [];

it.for([
  { name: "this Node.js", node: process.execPath },
  { name: "Node.js 24", node: process.env.MESH_TEST_NODE_24 },
])("the SQLite quickstart runs on $name and exits on Ctrl+C", async ({ node }, { skip }) => {
  if (node === undefined) return skip();
  const cwd = temporaryFolder();
  writeFileSync(join(cwd, "hello.mjs"), `${code}console.log("ready");`);
  const child = spawn(node, ["hello.mjs"], { cwd, stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  child.stdout.on("data", (chunk) => {
    output += chunk;
  });
  for (const line of ["hello from greet-", "ready"]) {
    await expect.poll(() => output, { timeout: 30_000 }).toContain(line);
  }
  expect(child.kill("SIGINT")).toBe(true);
  expect(await exited).toEqual([0, null]);
});
