import { createHash } from "node:crypto";
import type { Debounce } from "@mesh/concurrency/internal";
import type { FlowColumns } from "./records.ts";

/** The key of Jobs without a group, and of a pause or rate limit for a whole handler. */
export const NO_GROUP = "";

/**
 * The stored key of a group. Groups take turns in key order, so it starts with a hash (FNV-1a):
 * otherwise new groups with ascending names could keep the turn from ever wrapping around.
 */
export function groupKeyOf(namespace: string, group: string | undefined): string {
  if (group === undefined) return NO_GROUP;
  const name = `${namespace}/${group}`;
  let hash = 0x811c9dc5;
  for (let i = 0; i < name.length; i += 1) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193);
  return `${(hash >>> 16).toString(16).padStart(4, "0")}:${name}`;
}

/** The inverse of `groupKeyOf`. A namespace contains no slash. */
export function groupOfKey(key: string): { readonly namespace: string; readonly name: string } {
  const slash = key.indexOf("/");
  return { namespace: key.slice(key.indexOf(":") + 1, slash), name: key.slice(slash + 1) };
}

/** A group's key without its hash: `namespace/name`, by which lists are sorted. */
export const groupPathOf = (key: string): string => key.slice(key.indexOf(":") + 1);

/** The flow-control columns of a new Job; undefined if it uses none. */
export function flowColumns(
  namespace: string,
  {
    group,
    priority = 0,
  }: { readonly group?: string | undefined; readonly priority?: number | undefined },
  {
    unique,
    debounce,
  }: { readonly unique?: string | undefined; readonly debounce?: Debounce | undefined },
): FlowColumns | undefined {
  if (priority === 0 && (group ?? unique ?? debounce) === undefined) return undefined;
  const debounceKey = debounce && `debounce:${namespace}${storedKey(debounce.key)}`;
  const uniqueKey = unique === undefined ? debounceKey : `unique:${namespace}${storedKey(unique)}`;
  return { groupKey: groupKeyOf(namespace, group), priority, uniqueKey, debounceKey };
}

/** An index entry of PostgreSQL has at most 2704 bytes. A key of 200 characters always fits. */
export const MAX_STORED_KEY_BYTES = 800;

/** The key after its namespace. The separator tells a digest from a key that looks like one. */
const storedKey = (key: string): string =>
  Buffer.byteLength(key) <= MAX_STORED_KEY_BYTES
    ? `/${key}`
    : `#${createHash("sha256").update(key).digest("hex")}`;

/** Whether the Job's start depends on more than its due time and its handler. */
export const isSorted = (flow: FlowColumns | undefined): boolean =>
  flow !== undefined &&
  (flow.groupKey !== NO_GROUP || flow.priority !== 0 || flow.debounceKey !== undefined);
