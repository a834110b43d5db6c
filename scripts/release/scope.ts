// `npm run release:scope -- @acme`: moves all packages to another npm scope.
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { main, run, runNpmAttached } from "./command.ts";
import { parseScope, renameScope } from "./rename-scope.ts";
import { readManifest, root } from "./workspaces.ts";

await main(async () => {
  const [given, ...extra] = process.argv.slice(2);
  const to = parseScope(extra.length === 0 ? given : undefined);
  const [from = ""] = readManifest("packages/cron").name.split("/");
  if (from === to) return console.log(`The scope is already ${to}.`);
  if ((await run("git", ["status", "--porcelain"])) !== "") {
    throw new Error("the working tree has changes\nhelp: commit them, so that git can undo this");
  }
  if (readFileSync(join(root, "package-lock.json"), "utf8").includes(`node_modules/${to}/`)) {
    throw new Error(`a dependency has the scope ${to}\nhelp: choose another`);
  }
  const files = (await run("git", ["ls-files", "-z"])).split("\0").filter(Boolean);
  const count = renameScope(root, files, { from, to });
  rmSync(join(root, "node_modules", from), { recursive: true, force: true });
  // The new name sorts and wraps differently, in the lock file, the imports and the API reports.
  runNpmAttached(["install", "--no-audit", "--prefer-offline", "--loglevel=error"]);
  runNpmAttached(["run", "format"]);
  runNpmAttached(["run", "api:update"]);
  runNpmAttached(["run", "docs", "--workspace", "packages/dashboard"]);
  console.log(`Replaced ${from} with ${to} in ${count} files.`);
});
