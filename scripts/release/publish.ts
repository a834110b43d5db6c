// `npm run release -- --registry URL`: publishes every version that the registry does not have.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { npmCommand } from "../child-process.mjs";
import { main, run, runNpmAttached } from "./command.ts";
import { parseRegistry, registryFlags, releaseProblems } from "./preflight.ts";
import { packAll } from "./tarballs.ts";
import { hasChangesets, repositoryUrl } from "./workspaces.ts";

await main(async () => {
  const { values } = parseArgs({
    options: {
      registry: { type: "string" },
      provenance: { type: "boolean" },
      "dry-run": { type: "boolean" },
    },
  });
  const registry = parseRegistry(values.registry);
  const problems = releaseProblems({
    repository: repositoryUrl(),
    hasChanges: (await run("git", ["status", "--porcelain"])) !== "",
    hasChangesets: hasChangesets(),
  });
  if (problems.length > 0) throw new Error(["nothing was published", ...problems].join("\n  "));

  const folder = mkdtempSync(join(tmpdir(), "mesh-release-"));
  try {
    for (const { id, path } of await packAll(folder)) {
      if (await isPublished(id, registry)) {
        console.log(`${id} is already published`);
      } else if (values["dry-run"]) {
        console.log(`${id} would be published to ${registry.origin}`);
      } else {
        const flags = [...registryFlags(registry, id), "--loglevel=warn"];
        if (values.provenance) flags.push("--provenance");
        runNpmAttached(["publish", path, ...flags]);
      }
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

async function isPublished(id: string, registry: URL): Promise<boolean> {
  try {
    const args = ["view", id, "version", "--json", ...registryFlags(registry, id)];
    return (await run(...npmCommand(args))).trim() !== "";
  } catch (error) {
    if ((error as Error).message.includes("E404")) return false;
    throw error;
  }
}
