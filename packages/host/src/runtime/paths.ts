import { lstatSync, readlinkSync } from "node:fs";
import { join } from "node:path";

export interface ResolvedPath {
  /** The path without links. */
  readonly path: string;
  /** Each folder in which a name was looked up on the way. */
  readonly searched: readonly string[];
}

/** Resolves one of the agent's own paths. It blocks, so it is not for an offered folder. */
export function resolveOwnPath(given: string): ResolvedPath {
  return followLinks(given, (path) =>
    lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() ? readlinkSync(path) : undefined,
  );
}

/** Resolves a path as if it had no links, without a file call. */
export function resolveAsWritten(given: string): ResolvedPath {
  return followLinks(given, () => undefined);
}

/** Follows links as the kernel does. A child process runs its source, so it uses no other name. */
export function followLinks(
  given: string,
  linkAt: (path: string) => string | undefined,
): ResolvedPath {
  const maxLinks = 40;
  const searched: string[] = [];
  const names = given.split("/");
  let parts: string[] = [];
  for (let links = 0; names.length > 0;) {
    const name = names.shift() as string;
    if (name === "" || name === ".") continue;
    searched.push(`/${parts.join("/")}`);
    const next = name === ".." ? parts.slice(0, -1) : [...parts, name];
    const target = linkAt(`/${next.join("/")}`);
    if (target === undefined) {
      parts = next;
      continue;
    }
    links += 1;
    if (links > maxLinks) throw new Error(`${given} has a loop of links`);
    if (target.startsWith("/")) parts = [];
    names.unshift(...target.split("/"));
  }
  return { path: `/${parts.join("/")}`, searched };
}

/** Whether the path is the folder or lies in it, as written. */
export function isInFolder(path: string, folder: string): boolean {
  return `${path}/`.startsWith(join(folder, "/"));
}
