// What a user reads and runs in a project that has only the four pure packages.
import assert from "node:assert/strict";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../command.ts";
import type { Project } from "./checks.ts";

const NO_TEMPORAL = "--no-harmony-temporal";

/** Each example of the installed READMEs and guides runs, and prints the same without Temporal. */
export async function checkPureExamples(project: Project, names: readonly string[]): Promise<void> {
  const node = (...args: string[]): Promise<string> => run(process.execPath, args, project);
  assert.equal(await node(NO_TEMPORAL, "-p", "typeof Temporal"), "undefined\n");
  for (const code of new Set(names.flatMap((name) => examplesIn(folderOf(project, name))))) {
    writeFileSync(join(project.cwd, "example.mts"), code);
    assert.equal(await node(NO_TEMPORAL, "example.mts"), await node("example.mts"), code);
  }
  for (const name of names) await node(NO_TEMPORAL, "-e", `require("${name}")`);
}

/** npm shows a README without its files, and it must name no package that npm may lack. */
export function checkPureReadme(project: Project, name: string, names: readonly string[]): void {
  const readme = readFileSync(join(folderOf(project, name), "README.md"), "utf8");
  const siblings = readme.match(new RegExp(`${name.split("/")[0]}/[\\w-]+`, "g")) ?? [];
  const others = siblings.filter((sibling) => !names.includes(sibling));
  assert.deepEqual(others, [], `${name} names another package`);
  assert.doesNotMatch(readme, /\]\((?!https:|#)/, `${name} has a relative link`);
  assert.doesNotMatch(readme, /not on npm|npm run /, `${name} speaks of a clone`);
}

function examplesIn(folder: string): readonly string[] {
  const examples = globSync(["README.md", "docs/pure/*.md"], { cwd: folder }).flatMap(
    (page) => readFileSync(join(folder, page), "utf8").match(/(?<=^```ts\n).*?(?=^```)/gms) ?? [],
  );
  assert.notEqual(examples.length, 0, `${folder} has no example`);
  return examples;
}

function folderOf({ cwd }: Project, name: string): string {
  return join(cwd, "node_modules", name);
}
