import { cannot } from "../errors/command-error.ts";
import type { Context } from "../runtime/command-context.ts";
import { type Named, parseNameOrContainer } from "./names.ts";

/** The given names, with each `cronjob/NAME` replaced by its active runs. Throws if it has none. */
export async function withActiveRuns(
  outer: Context,
  words: readonly string[],
): Promise<readonly Pick<Named<"jobs">, "name" | "context">[]> {
  const found = words.map(async (word) => {
    const named = await parseNameOrContainer(outer, word, ["jobs", "cronjobs"]);
    if (named.resource !== "cronjobs") return [named];
    const { context, name } = named;
    const { active, isDeleted } = await context.client.activeRuns(context.namespace, name);
    // The last in line comes first, so that none starts when the run before it is cancelled.
    if (active.length > 0) return active.toReversed().map(({ id }) => ({ context, name: id }));
    const help = isDeleted
      ? "it is deleted, so it creates no more runs"
      : `${context.lineFor(`suspend ${name}`)} stops its future runs`;
    throw cannot("not-found", `cronjob/${name} has no active run`, help);
  });
  return (await Promise.all(found)).flat();
}
