import { readdir, realpath, stat } from "node:fs/promises";
import { extname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { badInput, cannot } from "../errors/command-error.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/** With `prune`, what is not found counts as removed, so nothing may be overlooked. */
export interface SearchOptions {
  readonly prune?: boolean | undefined;
}

const MANIFEST_FILE = /\.(ya?ml|json)$/;

/**
 * The files that the names stand for: each file itself, and the manifest files below each folder,
 * by name. Symbolic links are followed, and a file that several paths reach is returned once.
 */
export async function findManifestFiles(
  given: readonly string[],
  { workingDirectory }: Surroundings,
  search: SearchOptions,
): Promise<readonly string[]> {
  const files = new Map<string, string>();
  for (const path of given) {
    const found = path === "-" ? undefined : await follow(resolve(workingDirectory, path));
    const below = found?.isFolder
      ? await filesBelow(path, found.real, { ...search, root: found.real, visited: new Set() })
      : [{ path, real: found?.real ?? path }];
    if (below.length === 0) {
      throw badInput("usage.file", `${path} has no file *.yaml, *.yml or *.json`);
    }
    for (const one of below) if (!files.has(one.real)) files.set(one.real, one.path);
  }
  return [...files.values()];
}

/** The search of one given folder. Its paths are real ones, without links. */
interface Search extends SearchOptions {
  readonly root: string;
  readonly visited: Set<string>;
}

async function filesBelow(
  folder: string,
  realFolder: string,
  search: Search,
): Promise<readonly { readonly path: string; readonly real: string }[]> {
  search.visited.add(realFolder);
  const names = await readdir(realFolder).catch((error: Error) => {
    throw cannot("file", `${folder} cannot be read: ${error.message}`);
  });
  const files = [];
  for (const name of names.sort()) {
    const path = join(folder, name);
    const found = await follow(join(realFolder, name));
    if (found?.isFolder) {
      const isLoop = search.visited.has(found.real) || contains(found.real, search.root);
      if (!isLoop && !isHidden(name)) files.push(...(await filesBelow(path, found.real, search)));
    } else if (MANIFEST_FILE.test(name)) {
      files.push({ path, real: found?.real ?? path });
    } else if (found === undefined && search.prune && !isHidden(name) && extname(name) === "") {
      const message = `${path} is a broken link, so a prune could delete what it should hold`;
      throw badInput("usage.file", message, "repair the link, or remove it");
    }
  }
  return files;
}

/**
 * Such folders belong to other tools. A Kubernetes volume links each of its visible files and
 * folders into `..data`, so it needs none of its hidden ones either.
 */
const isHidden = (name: string): boolean => name.startsWith(".") || name === "node_modules";

function contains(folder: string, path: string): boolean {
  const way = relative(folder, path);
  return !isAbsolute(way) && way.split(sep)[0] !== "..";
}

/** Where a path leads, or undefined if nothing is there. */
async function follow(
  path: string,
): Promise<{ readonly real: string; readonly isFolder: boolean } | undefined> {
  try {
    const real = await realpath(path);
    return { real, isFolder: (await stat(real)).isDirectory() };
  } catch {
    return undefined;
  }
}
