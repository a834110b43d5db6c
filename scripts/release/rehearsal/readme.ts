// The README's three examples, each in an empty project, with the commands and code of its text.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../command.ts";
import { type Project, withVariables } from "./checks.ts";
import { fetchText, freeAddress, startService } from "./services.ts";

export interface Example {
  readonly title: string;
  /** The README's `npm install` commands that it needs. */
  readonly install: string;
  /** Runs it in a project that has what `install` names. */
  check(project: Project): Promise<void>;
}

const CHECKS = {
  "The four packages": checkPure,
  "The library": checkLibrary,
  "The fleet": checkFleet,
};

/** The examples of a README in which `release:prepare` has replaced the tarballs by names. */
export function examplesOf(readme: string): readonly Example[] {
  const commands = readme.match(/^npm install @.*/gm) ?? [];
  assert.equal(commands.length, 2, "the README installs the pure packages, and then the others");
  return Object.entries(CHECKS).map(([title, check]) => {
    const section = readme.split(/^## /m).find((part) => part.startsWith(`${title}\n`)) ?? "";
    const [code] = /(?<=^```\w+\n).*?(?=^```)/ms.exec(section) ?? assert.fail(`no ${title}`);
    const install = commands.slice(0, check === checkPure ? 1 : 2).join("\n");
    return { title, install, check: (project) => check(project, code, section) };
  });
}

/** The program prints what its comments say. */
async function checkPure(project: Project, code: string, section: string): Promise<void> {
  const output = await run("node", [save(project, code, section)], project);
  assert.deepEqual(output.trimEnd().split("\n"), code.match(/(?<=^console\.log.*; \/\/ ).*/gm));
}

async function checkLibrary(project: Project, code: string, section: string): Promise<void> {
  const program = startService("node", [save(project, code, section)], project);
  await program.waitFor(async () => assert.match(program.output(), /report for Ada/));
  assert.equal(await program.terminate(), 0);
}

/** Unlike a reader, this takes a free port, and leaves the machine's container engine alone. */
async function checkFleet(project: Project, code: string, section: string): Promise<void> {
  const url = await freeAddress();
  const [command] = /(?<=`)npx mesh dev(?=`)/.exec(section) ?? assert.fail("no `npx mesh dev`");
  // npx must fail rather than download a missing command.
  const local = withVariables(project, { npm_config_offline: "true", npm_config_yes: "false" });
  const dev = startService(
    "bash",
    ["-c", `${command} --engine raw-exec --port ${url.port}`],
    local,
  );
  await dev.waitFor(() => fetchText(url));
  const operator = withVariables(local, { MESH_SERVER: url.origin });
  const [apply = "", inspect = ""] = code.split(/(?<=^END\n)/m);
  await shell(apply, operator);
  await dev.waitFor(async () => assert.match(await shell(inspect, operator), /^hello$/m));
  await dev.stop();
}

/** Saves the code under the name that the text gives it, and returns that name. */
function save({ cwd }: Project, code: string, section: string): string {
  const [name] = /(?<=`node )[\w.]+(?=`)/.exec(section) ?? assert.fail("no `node FILE`");
  writeFileSync(join(cwd, name), code);
  return name;
}

function shell(commands: string, project: Project): Promise<string> {
  return run("bash", ["-ec", commands], project);
}
