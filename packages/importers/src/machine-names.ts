// An import that selects nodes puts them into its names, so that two machines' imports can share a
// namespace. Earlier releases did not, and `asStored` recognizes the CronJobs that they imported.
import type { CronJobManifest, JobTemplate } from "@mesh/declaration";
import { type Entry, ON_CONTAINER_NODES } from "./entry.ts";
import { MAX_NAME, plainName } from "./names.ts";

type Placement = JobTemplate["placement"];

/** What is compared of a CronJob, in a file or on a server. */
type Named = Pick<CronJobManifest, "name" | "jobTemplate">;

const MAX_MACHINE = 16;
const DIGEST_LENGTH = 5;

/**
 * Returns `backup-web-1-` and a digest for `backup` on `host=web-1`, or the name itself if no nodes
 * are selected. The digest separates what the words do not: names that are cut, labels with the
 * same value, and `a-b` on `c` from `a` on `b-c`. Stored names depend on it, so it never changes.
 */
export function machineName(name: string, placement: Placement = []): string {
  if (!selectsNodes(placement)) return name;
  const values = placement.flatMap(({ operator, value }) => (operator === "equals" ? [value] : []));
  const machine = plainName([...new Set(values)].sort().join("-")).slice(0, MAX_MACHINE);
  const end = `${machine}-${digestOf(`${name} ${placementKey(placement)}`)}`;
  return plainName(`${name.slice(0, MAX_NAME - end.length - 1)}-${end}`);
}

/** The entries with the selected nodes in the names of their CronJobs. */
export function withMachineNames(entries: readonly Entry[]): readonly Entry[] {
  return entries.map((entry) => ({
    ...entry,
    manifests: entry.manifests.map((one) =>
      one.kind === "CronJob"
        ? { ...one, name: machineName(one.name, one.jobTemplate.placement) }
        : one,
    ),
  }));
}

/** Whether the placement was chosen, and is neither absent nor the importers' default. */
export function selectsNodes(placement: Placement = []): boolean {
  return placement.length > 0 && !isSamePlacement(placement, ON_CONTAINER_NODES);
}

/** Whether both have the same constraints, in any order. */
export function isSamePlacement(a: Placement = [], b: Placement = []): boolean {
  return placementKey(a) === placementKey(b);
}

/**
 * Returns the manifest under the name of the CronJob that an earlier release imported for it. It
 * also keeps each secret of that CronJob until the secret with the new name `isSet`.
 */
export function asStored(
  manifest: CronJobManifest,
  stored: Named,
  isSet: (secret: { readonly name: string; readonly key?: string | undefined }) => boolean,
): CronJobManifest {
  const { placement, secrets: known = [] } = stored.jobTemplate;
  const secrets = manifest.jobTemplate.secrets?.map((secret) => {
    const earlier = known.find(
      ({ name, key }) => key === secret.key && machineName(name, placement) === secret.name,
    );
    return earlier === undefined || isSet(secret) ? secret : { ...secret, name: earlier.name };
  });
  const jobTemplate = { ...manifest.jobTemplate, ...(secrets && { secrets }) };
  return { ...manifest, name: stored.name, jobTemplate };
}

function placementKey(placement: NonNullable<Placement>): string {
  const constraints = placement.map(({ key, operator, value }) => `${key} ${operator} ${value}`);
  return [...new Set(constraints)].sort().join("\n");
}

/** The 32-bit FNV-1a hash of the code points, as the last digits in base 36. */
function digestOf(text: string): string {
  let hash = 0x811c9dc5;
  for (const character of text)
    hash = Math.imul(hash ^ (character.codePointAt(0) as number), 0x01000193);
  return (hash >>> 0).toString(36).padStart(DIGEST_LENGTH, "0").slice(-DIGEST_LENGTH);
}
