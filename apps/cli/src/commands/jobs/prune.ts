import { quote } from "@mesh/input";
import type { CronJobView } from "@mesh/protocol";
import { badInput, cannot } from "../../errors/command-error.ts";
import { type GivenManifest, type Looking, unreadFolders } from "../../input/manifest-files.ts";
import { printable } from "../../output/paint.ts";
import type { Context } from "../../runtime/command-context.ts";

/** The options that `apply` and `diff` share. */
export interface OwnerOptions {
  readonly owner?: string | undefined;
  readonly prune: boolean;
}

export const ownerOption = [
  "--owner <name>",
  "who applies these CronJobs, such as the name of a repository",
] as const;

export const NOTHING_PRUNED = "note: nothing is pruned unless every manifest is applied";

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

/** Says which folders a prune has not read, because it takes their CronJobs for removed. */
export async function noteUnreadFolders(
  { surroundings }: Context,
  files: readonly string[],
  options: OwnerOptions & Looking,
): Promise<void> {
  for (const { folder, isLink } of options.prune
    ? await unreadFolders(files, surroundings, options)
    : []) {
    const fix = isLink ? `add ${options.recursive ? "" : "-R and "}-f ${folder}` : "add -R";
    const what = `the folder ${folder} is not read, so its CronJobs count as removed`;
    surroundings.terminal.err(printable(`note: ${what}; ${fix}`));
  }
}

/**
 * Returns the CronJobs that a prune would delete; none without `--prune`. Throws if the server has
 * no owners, or if a given CronJob has another owner.
 */
export async function previewPrune(
  context: Context,
  given: readonly GivenManifest[],
  { owner, prune }: OwnerOptions,
): Promise<readonly CronJobView[]> {
  if (owner === undefined) return [];
  const { client, namespace, surroundings } = context;
  const { cronJobs } = await client.owners();
  const keep = new Set(cronJobNames(given));
  const here = cronJobs.filter((one) => one.namespace === namespace);
  const taken = here.find((one) => keep.has(one.name) && one.owner !== owner);
  if (taken !== undefined) {
    const message = `cronjob/${taken.name} belongs to the owner ${quote(taken.owner)}`;
    const help = "rename it, or first remove it from that owner's files and prune";
    throw cannot("cronjob.other-owner", `${message}; nothing was changed`, help);
  }
  if (!prune) return [];
  const elsewhere = cronJobs.filter((one) => one.owner === owner && one.namespace !== namespace);
  if (elsewhere.length > 0) {
    const others = [...new Set(elsewhere.map((one) => one.namespace))].join(", ");
    surroundings.terminal.err(
      `note: only ${namespace} is pruned; this owner also has CronJobs in ${others}`,
    );
  }
  const pruned = new Set(
    here.flatMap((one) => (one.owner === owner && !keep.has(one.name) ? one.name : [])),
  );
  const views = pruned.size === 0 ? [] : await client.cronJobs(namespace);
  return views.filter(({ schedule }) => pruned.has(schedule.spec.name));
}

/** The names that a prune must keep. */
export function cronJobNames(given: readonly GivenManifest[]): readonly string[] {
  return given.flatMap(({ manifest }) => (manifest.kind === "CronJob" ? [manifest.name] : []));
}
