import type { Manifest } from "@mesh/declaration";
import { quote } from "@mesh/input";
import type { Deletion, PruneOptions } from "@mesh/protocol";
import { badInput, cannot } from "../../errors/command-error.ts";
import { type GivenManifest, ownName } from "../../input/manifest-files.ts";
import type { Context } from "../../runtime/command-context.ts";

/** The options that `apply` and `diff` share. */
export interface OwnerOptions {
  readonly owner?: string | undefined;
  readonly prune: boolean;
}

export const ownerOption = [
  "--owner <name>",
  "who applies these manifests, such as the name of a repository",
] as const;

export const NOTHING_PRUNED = "note: nothing is pruned unless every manifest is applied";
export const NOTHING_APPLIED = "note: with --prune, nothing is applied if a Job is refused";

/** Throws for options that are incomplete, or that would prune everything by mistake. */
export function checkOwnerOptions(
  { owner, prune }: OwnerOptions,
  given: readonly GivenManifest[],
): void {
  if (owner === "" || (prune && owner === undefined)) {
    const message = prune ? "--prune needs an owner" : "--owner is empty";
    throw badInput(
      "usage.prune",
      message,
      "give --owner NAME, the same in every apply of these files",
    );
  }
  if (prune && given.length === 0) {
    const help = "to delete the last CronJob: mesh delete cronjob NAME";
    throw badInput("usage.prune", "no manifest was found; nothing was pruned", help);
  }
}

/**
 * Returns what a prune would delete; nothing without `--prune`. Throws if the server is too old, if
 * a given CronJob has another owner, or if the files would run in two namespaces.
 */
export async function previewPrune(
  { client, namespace, surroundings }: Context,
  given: readonly GivenManifest[],
  { owner, prune }: OwnerOptions,
): Promise<readonly Deletion[]> {
  if (owner === undefined) return [];
  const { cronJobs } = await client.owners();
  const options = pruneOptions(owner, given);
  const names = new Set(options.keep);
  const here = cronJobs.filter((one) => one.namespace === namespace);
  const taken = here.find((one) => names.has(one.name) && one.owner !== owner);
  if (taken !== undefined) {
    const message = `cronjob/${taken.name} belongs to the owner ${quote(taken.owner)}`;
    const help = "rename it, or first remove it from that owner's files and prune";
    throw cannot("cronjob.other-owner", `${message}; nothing was changed`, help);
  }
  if (!prune) return [];
  const { deletions } = await client.prune(namespace, { ...options, preview: true });
  const elsewhere = cronJobs.filter((one) => one.owner === owner && one.namespace !== namespace);
  if (elsewhere.length > 0) {
    const others = [...new Set(elsewhere.map((one) => one.namespace))].join(", ");
    surroundings.terminal.err(
      `note: only ${namespace} is pruned; this owner also has CronJobs in ${others}`,
    );
  }
  return deletions;
}

/** The request that prunes everything but the given manifests. */
export function pruneOptions(owner: string, given: readonly GivenManifest[]): PruneOptions {
  const namesOf = (kind: Manifest["kind"]): readonly string[] =>
    given.flatMap(({ manifest }) => (manifest.kind === kind ? ownName(manifest) : []));
  return {
    owner,
    keep: namesOf("CronJob"),
    keepJobs: namesOf("Job"),
    keepModules: namesOf("Module"),
  };
}

/** A deletion for `-o json`. */
export function deletionData({ kind, name, ...effects }: Deletion): { readonly name: string } {
  return {
    name: `${kind.toLowerCase()}/${name}`,
    ...(Object.keys(effects).length > 0 && { effects }),
  };
}
