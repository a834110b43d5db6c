import type { GivenManifest } from "../input/manifest-files.ts";
import type { Context } from "../runtime/command-context.ts";

/** The manifests as `apply` sends them: an imported CronJob can have an earlier name. */
export async function resolveNames(
  context: Context,
  given: readonly GivenManifest[],
): Promise<readonly GivenManifest[]> {
  const hasPlacement = ({ manifest }: GivenManifest): boolean =>
    manifest.kind === "CronJob" && manifest.jobTemplate.placement !== undefined;
  if (!given.some(hasPlacement)) return given;
  // Loading the importers would slow every other apply.
  const { withStoredNames } = await import("./stored-names.ts");
  return withStoredNames(context, given);
}
