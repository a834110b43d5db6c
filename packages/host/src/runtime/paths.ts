import { lstatSync, readlinkSync } from "node:fs";
import { dirname, join } from "node:path";

/**
 * The path without links. Throws if it leads through one of the `writable` folders, where a
 * container could put a link in its way, also between this check and the mount.
 */
export function resolveOutside(path: string, writable: readonly string[]): string {
  const { path: real, searched } = resolvePath(path);
  const unsafe = writable.find((folder) => searched.includes(folder));
  if (unsafe === undefined) return real;
  throw new Error(`it lies in ${unsafe}, where a container could replace it with a link`);
}

const MAX_LINKS = 40;

/** Follows links as the kernel does, and lists each folder in which it looks up a name. */
export function resolvePath(given: string): { path: string; searched: readonly string[] } {
  const searched: string[] = [];
  const names = given.split("/");
  let path = "/";
  for (let links = 0; names.length > 0; ) {
    const name = names.shift() as string;
    if (name === "" || name === ".") continue;
    searched.push(path);
    const next = name === ".." ? dirname(path) : join(path, name);
    if (!lstatSync(next, { throwIfNoEntry: false })?.isSymbolicLink()) {
      path = next;
      continue;
    }
    links += 1;
    if (links > MAX_LINKS) throw new Error(`${given} has a loop of links`);
    const target = readlinkSync(next);
    if (target.startsWith("/")) path = "/";
    names.unshift(...target.split("/"));
  }
  return { path, searched };
}
