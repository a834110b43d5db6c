import { isLabel } from "@mesh/input";
import { ENGINE_LABEL } from "@mesh/kubernetes";
import type { Placement } from "./entry.ts";

const MAX_NAME = 63;
/** A CronJob's 40 characters, without a digest and a number. */
const MAX_READABLE = 27;
const MAX_MACHINE = 12;

/**
 * The name of an imported CronJob: `backup-web-1-` and a digest of what identifies it, the
 * selected nodes included. Stored names depend on it, so it never changes.
 */
export function importedName(
  stem: string,
  identity: readonly string[],
  placement: Placement | undefined,
): string {
  // The digest separates lines of two machines that would have the same name. Refusing the second
  // in `mesh apply` would not protect their secrets, which another command sets.
  const digest = digestOf(JSON.stringify([identity, selectedNodes(placement)]));
  return `${readableName(stem, placement)}-${digest}`;
}

/** The part of an imported name that precedes its digest. */
export function readableName(stem: string, placement: Placement = []): string {
  const machine = machineOf(placement).slice(0, MAX_MACHINE);
  const start = (plainName(stem) || "job").slice(0, MAX_READABLE - machine.length - 1);
  return plainName(`${start}-${machine}`);
}

/** The values of the labels that select nodes, as a part of a name. */
export function machineOf(placement: Placement = []): string {
  const values = placement.flatMap(({ key, operator, value }) =>
    operator === "equals" && key !== ENGINE_LABEL ? [value] : [],
  );
  return plainName([...new Set(values)].sort().join("-"));
}

/** The name of the nth CronJob with one identity, from 0. */
export const numbered = (name: string, index: number): string =>
  index === 0 ? name : `${name}-${index + 1}`;

/** An imported name without its number; `undefined` for any other name. */
export const unnumbered = (name: string): string | undefined =>
  /^(.+-[0-9a-f]{8})(?:-\d{1,3})?$/.exec(name)?.[1];

/** The digest that an imported name would end in, had its import selected no nodes. */
export function digestWithoutNodes(name: string, placement: Placement | undefined): string {
  // FNV-1a can be undone from its end, where the nodes are: 0x359c449b is its prime's inverse.
  let hash = Number.parseInt(name.slice(-8), 16);
  for (const character of [...`${JSON.stringify(selectedNodes(placement))}]`].reverse())
    hash = Math.imul(hash, 0x359c449b) ^ (character.codePointAt(0) as number);
  return digestOf("[]]", hash);
}

/** The constraints that select a machine, in a fixed order. */
export function selectedNodes(placement: Placement = []): readonly string[] {
  const chosen = placement.filter(({ key }) => key !== ENGINE_LABEL);
  return [
    ...new Set(chosen.map(({ key, operator, value }) => `${key} ${operator} ${value}`)),
  ].sort();
}

/** Returns a function that gives each source a valid name of its own within one import. */
export function createNames(): (source: string) => string {
  const names = new Map<string, string>();
  const taken = new Set<string>();
  return (source) => {
    let name = names.get(source);
    for (let count = 1; name === undefined; count++) {
      const end = count === 1 ? "" : `-${count}`;
      // The end of a path says more than its start.
      const start = plainName(plainName(source).slice(end.length - MAX_NAME));
      const candidate = `${isLabel(start) ? start : "host"}${end}`;
      if (!taken.has(candidate)) name = candidate;
    }
    names.set(source, name);
    taken.add(name);
    return name;
  };
}

/** A string as a valid name: lower-case letters and digits, with hyphens for all else. */
export function plainName(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^-+|-+$/g, "");
}

/** The 32-bit FNV-1a hash of the code points, in hexadecimal. */
function digestOf(text: string, start: number = 0x811c9dc5): string {
  let hash = start;
  for (const character of text)
    hash = Math.imul(hash ^ (character.codePointAt(0) as number), 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, "0");
}

/** An image without its tag and digest. */
export const repositoryOf = (image: string): string => image.replace(/(?::[^/@]*)?(?:@.*)?$/, "");
