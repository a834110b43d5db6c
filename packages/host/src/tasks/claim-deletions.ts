import { join } from "node:path";
import { isLabel } from "@mesh/input";
import type { HeartbeatRequest, Lease } from "@mesh/protocol";
import { messageOf } from "../engine/errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { Log } from "../runtime/log.ts";
import type { HostSettings } from "../runtime/settings.ts";
import { removeTree } from "./remove-tree.ts";

type Deletion = NonNullable<Lease["deleteClaims"]>[number];

/**
 * Deletes the data of volume claims. Requests and results travel with the heartbeat, which needs
 * neither an engine nor free disk space.
 */
export interface ClaimDeletions {
  /** Takes all that the server still waits for. A deletion that has failed is tried again. */
  take(deletions: readonly Deletion[]): void;
  results(): HeartbeatRequest["deletedClaims"];
}

interface DeletionContext {
  readonly settings: HostSettings;
  readonly journal: Journal;
  readonly log: Log;
  readonly signal: AbortSignal;
  readonly onChange: () => void;
}

const MAX_ERROR_BYTES = 1024;

export function createClaimDeletions(context: DeletionContext): ClaimDeletions {
  const { log, signal, onChange } = context;
  const running = new Set<string>();
  const results = new Map<string, { readonly id: string; readonly error?: string }>();
  const run = async (deletion: Deletion): Promise<void> => {
    const { id, namespace, claim } = deletion;
    running.add(id);
    const error = await deleteOnce(context, deletion).then(() => undefined, shortMessage);
    running.delete(id);
    // A heartbeat for a repeated error would cause the next try at once.
    if (signal.aborted || (results.has(id) && results.get(id)?.error === error)) return;
    results.set(id, error === undefined ? { id } : { id, error });
    if (error === undefined) log.info({ namespace, claim }, "deleted a volume claim");
    else log.error({ namespace, claim, reason: error }, "cannot delete a volume claim");
    onChange();
  };
  return {
    take(deletions) {
      const wanted = new Set(deletions.map(({ id }) => id));
      for (const id of results.keys()) if (!wanted.has(id)) results.delete(id);
      for (const deletion of deletions) if (!running.has(deletion.id)) void run(deletion);
    },
    results: () => (results.size === 0 ? undefined : [...results.values()].slice(0, 100)),
  };
}

/** A server that is restored from a backup can ask again, when the name holds new data. */
async function deleteOnce(
  { settings, journal, signal }: DeletionContext,
  { id, namespace, claim }: Deletion,
): Promise<void> {
  if (journal.hasDeletedClaim(id)) return;
  if (!isLabel(namespace) || !isLabel(claim)) {
    throw new Error(`${JSON.stringify(`${namespace}/${claim}`)} is not a valid claim name`);
  }
  await removeTree(join(settings.volumesFolder, namespace, claim), signal);
  signal.throwIfAborted();
  journal.addDeletedClaim(id);
}

/** The end of the message has the reason. */
const shortMessage = (error: unknown): string =>
  Buffer.from(messageOf(error)).subarray(-MAX_ERROR_BYTES).toString();
