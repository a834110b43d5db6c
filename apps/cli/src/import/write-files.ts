import { existsSync } from "node:fs";
import { mkdir, open, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Manifest } from "@mesh/declaration";
import { badInput, cannot } from "../errors/command-error.ts";
import { manifestName } from "../input/manifest-files.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/**
 * Writes each manifest into a file of its own, named after it, and returns a line for each. Writes
 * none if one of the files is there already: it may hold changes that somebody made by hand.
 */
export async function writeManifests(
  manifests: readonly { readonly manifest: Manifest; readonly text: string }[],
  folder: string,
  surroundings: Surroundings,
): Promise<readonly string[]> {
  const cronJobs = new Set(manifests.map(({ manifest }) => manifestName(manifest)));
  const files = manifests.map(({ manifest, text }) => {
    const [kind, name = ""] = manifestName(manifest).split("/");
    const file = kind === "job" && cronJobs.has(`cronjob/${name}`) ? `${name}.job` : name;
    return { manifest, text, path: join(folder, `${file}.yaml`) };
  });
  const place = (path: string): string => resolve(surroundings.workingDirectory, path);
  const there = files.filter(({ path }) => existsSync(place(path)));
  if (there.length > 0) {
    const names = there.map(({ path }) => path).join(", ");
    throw badInput("import.exists", `${names} exists; nothing was written`, "use another folder");
  }
  const made: string[] = [];
  try {
    await mkdir(place(folder), { recursive: true });
    for (const { path, text } of files) {
      const file = await open(place(path), "wx");
      made.push(place(path));
      await file.writeFile(text).finally(() => file.close());
    }
  } catch (error) {
    // A partial set of files would block the next attempt.
    for (const path of made) await rm(path, { force: true });
    const message = `nothing was written to ${folder}: ${(error as Error).message}`;
    throw cannot("import.write", message, "free disk space or use another folder");
  }
  return files.map(({ path, manifest }) => `${path}: ${manifestName(manifest)}`);
}
