import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { temporaryFolder } from "../test/support/examples.ts";

const page = readFileSync(new URL("../../../docs/library/quickstart.md", import.meta.url), "utf8");
const [, code = ""] = page.match(/^```js\n([\s\S]*?)^```$/m) ?? [];

it("the SQLite quickstart runs, and exits on Ctrl+C", async () => {
  const cwd = temporaryFolder();
  writeFileSync(join(cwd, "hello.mjs"), `${code}console.log("ready");`);
  const child = spawn(process.execPath, ["hello.mjs"], {
    cwd,
    stdio: ["ignore", "pipe", "inherit"],
  });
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
