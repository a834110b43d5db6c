// `npm run release:version`: turns the pending changesets into one version and its changelogs.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { main, runNpmAttached } from "./command.ts";
import { allWorkspaces, hasChangesets, readManifest, root } from "./workspaces.ts";

await main(async () => {
  // Changesets would fail, and the first release may have nothing left to version.
  if (!hasChangesets()) return console.log("No changeset is pending, so the version stays.");
  runNpmAttached(["run", "changeset", "--", "version"]);
  // Private workspaces share the version, because the programs report it, but need no changelog.
  for (const { folder, manifest } of allWorkspaces()) {
    if (manifest.private) rmSync(join(root, folder, "CHANGELOG.md"), { force: true });
  }
  runNpmAttached(["pkg", "set", `version=${readManifest("apps/cli").version}`]);
  runNpmAttached(["install", "--package-lock-only", "--no-audit", "--loglevel=error"]);
});
