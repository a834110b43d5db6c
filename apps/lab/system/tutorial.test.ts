// Follows docs/library/tutorial.md on the built packages. A `ts` block is a file, named in its first
// line. An `sh` block is a command, and the `text` block after it is all that it prints.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { startPostgres } from "../src/index.ts";
import { freePort } from "../src/service-process.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const page = readFileSync(join(root, "docs/library/tutorial.md"), "utf8");
const BLOCK = /^```(\w+)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?/gms;
const SERVICE = /^node (web|worker)\.ts$/m;
const WAIT = { timeout: 60_000 };

it("the tutorial works as written", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "mesh-tutorial-"));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  const PATH = [dirname(process.execPath), join(root, "node_modules/.bin"), process.env.PATH].join(
    delimiter,
  );
  const env: NodeJS.ProcessEnv = { PATH, NO_COLOR: "1" };
  const services: ReturnType<typeof start>[] = [];
  const text = page.replaceAll("3000", `${await freePort()}`);
  for (const [, language, code = "", output = ""] of text.matchAll(BLOCK)) {
    const file = /^\/\/ (\S+\.ts)\n/.exec(code)?.[1];
    if (language === "ts" && file !== undefined) writeFileSync(join(cwd, file), code);
    else if (language !== "sh") throw new Error(`neither a file nor a command:\n${code}`);
    else if (code.startsWith("npm ")) install(code, cwd);
    else if (code.startsWith("docker run")) env.DATABASE_URL = await database();
    else if (SERVICE.test(code)) {
      const service = start(code, cwd, env);
      await expect.poll(service.printed, WAIT).toMatch(patternOf(output));
      services.push(service);
    } else {
      const run = async () => {
        const { exit, printed } = start(code, cwd, env);
        return [await exit, printed()];
      };
      const expected = [0, expect.stringMatching(patternOf(output))];
      // A page polls this address too.
      if (code.includes("cat address")) await expect.poll(run, WAIT).toEqual(expected);
      else expect(await run(), code).toEqual(expected);
    }
  }
  const worker = services.at(-1);
  worker?.child.kill("SIGTERM");
  expect([services.length, await worker?.exit]).toEqual([2, 0]);
});

it("the tutorial needs no cast", () => {
  const code = Array.from(page.matchAll(BLOCK), ([, , block]) => block).join("");
  expect(code).not.toMatch(/ as |\bany\b|\w!\W|@ts-/);
});

/** Stands in for the container, as the page allows with `DATABASE_URL`. */
async function database(): Promise<string> {
  const postgres = await startPostgres();
  onTestFinished(() => postgres.stop());
  return postgres.url;
}

/** Links only the packages that the page installs, so that any other import fails. */
function install(commands: string, cwd: string): void {
  const type = /npm pkg set type=(\w+)/.exec(commands)?.[1];
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ type }));
  const lists = commands.match(/(?<=^npm install (--save-dev )?)[^-].*/gm) ?? [];
  for (const name of lists.flatMap((list) => list.split(" "))) {
    const link = join(cwd, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, "node_modules", name), link);
  }
}

function start(command: string, cwd: string, env: NodeJS.ProcessEnv) {
  // `exec` lets a signal reach the program instead of the shell.
  const line = `exec ${command.trim().replace(/^npx /, "")} 2>&1`;
  const child = spawn("sh", ["-c", line], { cwd, env, detached: true, stdio: "pipe" });
  const exit = once(child, "close").then(([code]) => code);
  onTestFinished(async () => {
    // The whole group, because a command can start further processes.
    if (child.exitCode === null && !child.signalCode) process.kill(-Number(child.pid), "SIGKILL");
    await exit;
  });
  let printed = "";
  child.stdout.setEncoding("utf8").on("data", (chunk) => {
    printed += chunk;
  });
  return { child, exit, printed: () => printed };
}

/** Matches the whole text, in which `…` stands for any part of a line. */
function patternOf(text: string): RegExp {
  const escaped = RegExp.escape(text.trimEnd());
  return new RegExp(`^${escaped.replaceAll("…", ".+")}\\s*$`);
}
