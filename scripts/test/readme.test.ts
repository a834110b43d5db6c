// Runs each example of the README in an empty project that has only what its install line names.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { npmCommand } from "../child-process.mjs";
import { run } from "../release/command.ts";
import { freeAddress, startService } from "../release/rehearsal/services.ts";
import { packAll, type Tarball } from "../release/tarballs.ts";
import { publicWorkspaces } from "../release/workspaces.ts";
import { root } from "./planted-tree.ts";

const TIMEOUT_MS = 300_000;
const readme = readFileSync(join(root, "README.md"), "utf8");
const [pure = "", library = "", fleet = ""] = readme.split(/^### /m).slice(1);
const scratch = mkdtempSync(join(tmpdir(), "mesh-readme-"));
// `npm run` exports this setting, and an install refuses it as a variable.
const env = { ...process.env, npm_config_allow_scripts: undefined };
let tarballs: readonly Tarball[] = [];

beforeAll(async () => {
  tarballs = await packAll(join(scratch, "tarballs"));
}, TIMEOUT_MS);
afterAll(() => rmSync(scratch, { recursive: true, force: true }), TIMEOUT_MS);

it("the README's table lists every public package", () => {
  const listed = readme.match(/(?<=^\| \[`)[^`]+/gm) ?? [];
  const names = publicWorkspaces().map(({ manifest }) => manifest.name);
  expect(listed.toSorted()).toEqual(names.toSorted());
});

it("the pure example needs one package, and prints what it says", {
  timeout: TIMEOUT_MS,
}, async () => {
  const cwd = await install(pure, { "next.mjs": programOf(pure) });
  expect(installed(cwd)).toHaveLength(1);
  const printed = await run(process.execPath, ["next.mjs"], { cwd });
  expect(printed.trimEnd().split("\n")).toEqual(programOf(pure).match(/(?<=; \/\/ ).*/g));
});

it("the library's example runs, and stops on SIGTERM", { timeout: TIMEOUT_MS }, async () => {
  const cwd = await install(library, { "jobs.mjs": programOf(library) });
  expect(installed(cwd).length).toBeLessThanOrEqual(18);
  const child = spawn(process.execPath, ["jobs.mjs"], {
    cwd,
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  expect(String(await once(child.stdout, "data"))).toContain("report for Ada");
  child.kill("SIGTERM");
  expect(await once(child, "exit")).toEqual([0, null]);
});

it("the fleet's example runs its command", { timeout: TIMEOUT_MS }, async () => {
  const cwd = await install(fleet);
  const { port, origin } = await freeAddress();
  // Offline, npx fails rather than download a missing command.
  const options = { cwd, env: { ...env, MESH_SERVER: origin, npm_config_offline: "true" } };
  const shell = (script: string): Promise<string> => run("bash", ["-ec", script], options);
  const [, apply = "", logs = "", why = ""] =
    /^(npx mesh apply.*?^END)\n(.*?)\n(.*?)\n```/ms.exec(fleet) ?? [];
  const dev = startService("npx", ["mesh", "dev", "--engine", "raw-exec", "--port", port], options);
  onTestFinished(() => dev.stop());
  await dev.waitFor(() => shell(apply));
  // Instead of waiting for the next full minute.
  await shell("npx mesh trigger hello --wait");
  await dev.waitFor(async () => expect(await shell(logs)).toMatch(/^hello$/m));
  expect(await shell(why)).toContain("hello");
});

function programOf(section: string): string {
  return /^```js\n(.*?)^```/ms.exec(section)?.[1] ?? "";
}

/**
 * A new project with what the section installs by name, for which tarballs stand in. A line of the
 * section that names tarballs must expand to the same ones.
 */
async function install(section: string, files: Record<string, string> = {}): Promise<string> {
  const lines = section.match(/(?<=^npm install ).*/gm) ?? [];
  const wanted = [...new Set(lines.at(-1)?.split(" ").flatMap(withSiblings))].sort();
  for (const line of lines.slice(0, -1)) {
    const script = `printf '%s\\n' ${line.replaceAll("/path/to/mesh", '"$0"')}`;
    const expanded = await run("bash", ["-c", script, scratch]);
    expect(expanded.trimEnd().split("\n").sort()).toEqual(wanted);
  }
  const cwd = mkdtempSync(join(scratch, "project-"));
  for (const [name, text] of Object.entries({ "package.json": "{}", ...files })) {
    writeFileSync(join(cwd, name), text);
  }
  await run(...npmCommand(["install", "--no-audit", "--prefer-offline", ...wanted]), { cwd, env });
  return cwd;
}

/** The tarballs of a public package and of those that it depends on; any other name as it is. */
function withSiblings(name: string): readonly string[] {
  const workspace = publicWorkspaces().find(({ manifest }) => manifest.name === name);
  if (workspace === undefined) return [name];
  const tarballOf = (wanted: string): readonly string[] =>
    tarballs.filter(({ id }) => id.startsWith(`${wanted}@`)).map(({ path }) => path);
  const siblings = Object.keys(workspace.manifest.dependencies ?? {}).filter(
    (dependency) => tarballOf(dependency).length > 0,
  );
  return [...tarballOf(name), ...siblings.flatMap(withSiblings)];
}

function installed(cwd: string): readonly string[] {
  const lock = readFileSync(join(cwd, "node_modules/.package-lock.json"), "utf8");
  return Object.keys(JSON.parse(lock).packages);
}
