import { isStateError } from "@mesh/jobs";
import { rangeError } from "../model/errors.ts";
import { parentOf } from "../model/job-state.ts";
import { isFinished } from "../model/phase.ts";
import { byKeyText, type JobRecord, type JobWrite, keyText } from "../model/records.ts";
import { callPrefixOf } from "../model/waits.ts";
import { removal } from "../model/writes.ts";
import type { Store } from "../stores/store.ts";
import { reloadJobs } from "./retry.ts";

/** The write that deletes or promotes a Job, or undefined if that does not apply to it. */
export type WriteOf = (record: JobRecord) => JobWrite | undefined;

/** A cancelled Job whose attempt is still stopping is not finished. */
export const deletion: WriteOf = (record) => (isFinished(record) ? removal(record) : undefined);

/** Those of the Jobs whose parent is unfinished. It would take a deleted child for cancelled. */
export async function awaitedChildren(
  store: Store,
  records: readonly JobRecord[],
  transaction?: unknown,
): Promise<readonly JobRecord[]> {
  const links = records.flatMap((child) => {
    const parent = parentOf(child);
    return parent ? { ...parent, namespace: child.namespace, child } : [];
  });
  if (links.length === 0) return [];
  const parents = byKeyText(await store.loadJobs([...byKeyText(links).values()], transaction));
  return links.flatMap((link) => {
    const parent = parents.get(keyText(link));
    const isAwaited = parent && !isFinished(parent) && link.call.startsWith(callPrefixOf(parent));
    return isAwaited ? link.child : [];
  });
}

/** Throws for a finished child of an unfinished parent. */
export async function checkDeletable(
  store: Store,
  records: readonly JobRecord[],
  transaction?: unknown,
): Promise<void> {
  const [child] = await awaitedChildren(store, records.filter(isFinished), transaction);
  if (child === undefined) return;
  const reason = `its parent ${parentOf(child)?.id} still needs its outcome`;
  const fix = "wait for the parent to end, or cancel it";
  throw rangeError("conflict", `${child.id} cannot be deleted, because ${reason}: ${fix}`);
}

/** How often a Job that keeps changing is tried. */
export const MAX_ROUNDS = 10;

/** Returns how many Jobs were written. One whose status has changed meanwhile is left alone. */
export async function rewriteJobs(
  store: Store,
  records: readonly JobRecord[],
  writeOf: WriteOf,
): Promise<number> {
  const statuses = new Map(records.map((job) => [keyText(job), job.status]));
  let count = 0;
  let writes = writesOf(records, writeOf);
  for (let round = 0; round < MAX_ROUNDS && writes.length > 0; round += 1) {
    const saved = new Set((await store.saveJobs(writes)).map(keyText));
    count += saved.size;
    const conflicts = writes.map(({ before }) => before).filter((job) => !saved.has(keyText(job)));
    const reloaded = await reloadJobs(store, conflicts);
    writes = writesOf(
      reloaded.filter((job) => job.status === statuses.get(keyText(job))),
      writeOf,
    );
  }
  return count;
}

export function writesOf(records: readonly JobRecord[], writeOf: WriteOf): readonly JobWrite[] {
  return records.flatMap((record) => {
    try {
      return writeOf(record) ?? [];
    } catch (error) {
      // A newer release wrote it.
      if (isStateError(error)) return [];
      throw error;
    }
  });
}
