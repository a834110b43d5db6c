// `npm run release -- --registry URL`: publishes every version that the registry does not have.
// --pure selects the four pure packages, and --existing those that the registry has in any version.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { npmCommand } from "../child-process.mjs";
import { main, run, runNpmAttached } from "./command.ts";
import { parseRegistry, registryFlags, releaseProblems } from "./preflight.ts";
import { packAll } from "./tarballs.ts";
import {
  hasChangesets,
  publicWorkspaces,
  pureWorkspaces,
  repositoryUrl,
  type Workspace,
} from "./workspaces.ts";

await main(async () => {
  const { values } = parseArgs({
    options: {
      registry: { type: "string" },
      pure: { type: "boolean" },
      existing: { type: "boolean" },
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

  const wanted = values.pure ? pureWorkspaces() : publicWorkspaces();
  const workspaces = values.existing ? await existingOf(wanted, registry) : wanted;
  const folder = mkdtempSync(join(tmpdir(), "mesh-release-"));
  try {
    for (const { id, path } of await packAll(folder, workspaces)) {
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

/** The workspaces that the registry has in any version. Throws if there is none. */
async function existingOf(workspaces: readonly Workspace[], registry: URL): Promise<Workspace[]> {
  const existing: Workspace[] = [];
  for (const workspace of workspaces) {
    const { name } = workspace.manifest;
    if (await isPublished(name, registry)) existing.push(workspace);
    else console.log(`${name} is left out, because its first version is published by hand`);
  }
  if (existing.length > 0) return existing;
  const help = "publish the first release by hand, as docs/internals/releasing.md describes";
  throw new Error(`${registry.origin} has none of the packages\nhelp: ${help}`);
}

/** `id` is a package's name, with or without a version. */
async function isPublished(id: string, registry: URL): Promise<boolean> {
  try {
    const args = ["view", id, "version", "--json", ...registryFlags(registry, id)];
    return (await run(...npmCommand(args))).trim() !== "";
  } catch (error) {
    if ((error as Error).message.includes("E404")) return false;
    throw error;
  }
}
