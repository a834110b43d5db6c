import type { CronJobManifest } from "@mesh/declaration";
import { badInput } from "../errors/command-error.ts";
import type { GivenManifest } from "../input/manifest-files.ts";
import type { Context } from "../runtime/command-context.ts";

/** The manifests as `apply` sends them: an imported CronJob can be stored under another name. */
export async function resolveNames(
  { client, namespace, surroundings }: Context,
  given: readonly GivenManifest[],
): Promise<readonly GivenManifest[]> {
  const cronJobs = given.flatMap(({ manifest }) => (manifest.kind === "CronJob" ? [manifest] : []));
  if (!cronJobs.some(({ jobTemplate }) => jobTemplate.placement !== undefined)) return given;
  // Loading the importers would slow every other apply.
  const { withStoredNames } = await import("@mesh/importers");
  const stored = (await client.cronJobs(namespace)).map(({ schedule, jobTemplate }) => {
    return { ...schedule.spec, jobTemplate };
  });
  const hasSecrets = cronJobs.some(({ jobTemplate }) => jobTemplate.secrets !== undefined);
  const secrets = hasSecrets ? await client.secrets(namespace) : [];
  const { manifests, notes } = withStoredNames(cronJobs, stored, (wanted) =>
    secrets.some(({ name, key }) => name === wanted.name && key === wanted.key),
  );
  const resolved = new Map(cronJobs.map((one, index) => [one, manifests[index] ?? one]));
  for (const [{ name: own }, { name }] of resolved) {
    if (own === name || manifests.filter((one) => one.name === name).length === 1) continue;
    const message = `cronjob/${name} and cronjob/${own} are two imports of one job`;
    throw badInput("manifest.duplicate", `${message}; nothing was sent`, "remove one of the two");
  }
  for (const note of notes) surroundings.terminal.err(`note: ${note}`);
  return given.map(({ file, manifest }) => {
    return { file, manifest: resolved.get(manifest as CronJobManifest) ?? manifest };
  });
}
