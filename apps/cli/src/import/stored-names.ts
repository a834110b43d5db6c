import type { CronJobManifest } from "@mesh/declaration";
import { asStored, isSamePlacement, machineName, selectsNodes } from "@mesh/importers";
import { badInput, cannot } from "../errors/command-error.ts";
import type { GivenManifest } from "../input/manifest-files.ts";
import type { Context } from "../runtime/command-context.ts";

type Named = Pick<CronJobManifest, "name" | "jobTemplate">;

/**
 * Returns the manifests under the names that the server has for them. An earlier release imported
 * a CronJob without its machine in the name, and the same import must not double it today.
 */
export async function withStoredNames(
  { client, namespace, surroundings }: Context,
  given: readonly GivenManifest[],
): Promise<readonly GivenManifest[]> {
  const cronJobs = given.flatMap(({ manifest }) => (manifest.kind === "CronJob" ? [manifest] : []));
  refuseBothNames(cronJobs);
  const stored = (await client.cronJobs(namespace)).map(
    ({ schedule, jobTemplate }): Named => ({ name: schedule.spec.name, jobTemplate }),
  );
  const names = new Set(stored.map(({ name }) => name));
  const byNewName = new Map(stored.map((one) => [newNameOf(one), one]));
  const unpinned = stored.filter(({ jobTemplate }) => !selectsNodes(jobTemplate.placement));
  const hasSecrets = cronJobs.some(({ jobTemplate }) => jobTemplate.secrets !== undefined);
  const secrets = hasSecrets ? await client.secrets(namespace) : [];
  const resolve = (manifest: CronJobManifest): CronJobManifest => {
    const { name, jobTemplate } = manifest;
    if (names.has(name)) return manifest;
    const earlier = byNewName.get(name);
    if (earlier === undefined) {
      // A CronJob that selects no nodes does not say which machine it came from.
      const twin = unpinned.find((one) => machineName(one.name, jobTemplate.placement) === name);
      if (twin !== undefined) surroundings.terminal.err(twinWarning(name, twin.name));
      return manifest;
    }
    refuseOtherPlacement(manifest, earlier);
    surroundings.terminal.err(
      `note: cronjob/${name} keeps its earlier name, cronjob/${earlier.name}`,
    );
    return asStored(manifest, earlier, (wanted) =>
      secrets.some((one) => one.name === wanted.name && one.key === wanted.key),
    );
  };
  return given.map(({ file, manifest }) => ({
    file,
    manifest: manifest.kind === "CronJob" ? resolve(manifest) : manifest,
  }));
}

const newNameOf = ({ name, jobTemplate }: Named): string =>
  machineName(name, jobTemplate.placement);

const twinWarning = (name: string, twin: string): string =>
  `warning: cronjob/${twin} selects no nodes, and stays beside cronjob/${name}; ` +
  `if both are the same job: mesh delete cronjob ${twin}`;

function refuseBothNames(cronJobs: readonly Named[]): void {
  const names = new Set(cronJobs.map(({ name }) => name));
  const old = cronJobs.find((one) => newNameOf(one) !== one.name && names.has(newNameOf(one)));
  if (old === undefined) return;
  const message = `cronjob/${old.name} and cronjob/${newNameOf(old)} are two imports of one job`;
  throw badInput("manifest.duplicate", `${message}; nothing was sent`, "remove one of the two");
}

/** The stored placement identifies the earlier CronJob, so the next apply would not find it. */
function refuseOtherPlacement({ name, jobTemplate }: Named, earlier: Named): void {
  if (isSamePlacement(jobTemplate.placement, earlier.jobTemplate.placement)) return;
  const message = `cronjob/${name} is stored as cronjob/${earlier.name}, with another placement`;
  const help = `to change its placement, name it ${earlier.name} in the file`;
  throw cannot("import.moved", `${message}; nothing was sent`, help);
}
