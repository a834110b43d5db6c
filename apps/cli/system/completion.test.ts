import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { temporaryFolder } from "../test/support/mesh.ts";

const program = join(import.meta.dirname, "../bin/mesh.js");
const hasFish = spawnSync("fish", ["--version"]).status === 0;

const home = temporaryFolder();
beforeAll(() => {
  mkdirSync(join(home.path, "my jobs"));
  writeFileSync(join(home.path, "my jobs/nightly.yaml"), "");
  const launcher = `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`;
  writeFileSync(join(home.path, "mesh"), launcher, { mode: 0o755 });
});
afterAll(() => home.remove());

it.skipIf(!hasFish).each([
  ["apply -f ~/my\\ jobs/ni", /^~\/my\\? jobs\/nightly.yaml\n$/],
  ["apply --file=my\\ jobs/ni", /^--file=my\\? jobs\/nightly.yaml\n$/],
  ["--server http://127.0.0.1:1 get --output=j", /^--output=json\n$/],
  ["cron next --dst my", /^$/],
])("fish completes: mesh %s", (line, expected) => {
  const env = { PATH: `${home.path}:${process.env.PATH}`, HOME: home.path, LINE: `mesh ${line}` };
  const argv = ["--no-config", "-c", "mesh completion fish | source; and complete -C $LINE"];
  expect(execFileSync("fish", argv, { cwd: home.path, env }).toString()).toMatch(expected);
});
