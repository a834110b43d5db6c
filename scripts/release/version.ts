// `npm run release:version`: turns the pending changesets into one version and its changelogs.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { main, runNpmAttached } from "./command.ts";
import { allWorkspaces, readManifest, root } from "./workspaces.ts";

await main(async () => {
  runNpmAttached(["run", "changeset", "--", "version"]);
  // Private workspaces share the version, because the programs report it, but need no changelog.
  for (const { folder, manifest } of allWorkspaces()) {
    if (manifest.private) rmSync(join(root, folder, "CHANGELOG.md"), { force: true });
  }
  runNpmAttached(["pkg", "set", `version=${readManifest("apps/cli").version}`]);
  runNpmAttached(["install", "--package-lock-only", "--no-audit", "--loglevel=error"]);
});
