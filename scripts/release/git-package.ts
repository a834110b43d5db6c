// Builds the root package for `npm install GIT_URL`. The root's `prepare` script calls this only
// when _PACOTE_NO_PREPARE_ is set, which npm does while it prepares a git dependency.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { childEnvironment, toolEntry } from "../child-process.mjs";
import { main, run } from "./command.ts";
import { publicWorkspaces, root } from "./workspaces.ts";

await main(async () => {
  const workspaces = publicWorkspaces();
  const filters = workspaces.map(({ manifest }) => `--filter=${manifest.name}`);
  const args = [toolEntry("turbo"), "run", "build", "--output-logs=errors-only", ...filters];
  await run(process.execPath, args, { env: childEnvironment(process.env) });
  for (const { folder, manifest } of workspaces) {
    if (manifest.bin === undefined) copyLibrary(folder);
  }
});

/** A git dependency is one package, so its libraries import each other as `mesh/NAME`. */
function copyLibrary(folder: string): void {
  const source = join(root, folder, "dist");
  const target = join(root, "dist", basename(folder));
  mkdirSync(target, { recursive: true });
  for (const name of readdirSync(source)) {
    const code = readFileSync(join(source, name), "utf8");
    writeFileSync(
      join(target, name),
      code.replace(/\b((?:from|import|require)[ (]["'])@mesh\//g, "$1mesh/"),
    );
  }
}
