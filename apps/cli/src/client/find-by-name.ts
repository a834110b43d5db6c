import { isApiError } from "@mesh/protocol";
import { badInput, cannot } from "../errors/command-error.ts";
import { isNotFound } from "../errors/report.ts";
import { type Resource, resourceOf, singular } from "../input/resources.ts";
import { printable } from "../output/paint.ts";
import type { Context } from "../runtime/command-context.ts";

/**
 * Finds an object by name alone; `find` rejects for a kind without that name. Throws if several
 * kinds match, and suggests the nearest name if none does.
 */
export async function findByName<K extends Resource, Found>(
  { lineFor }: Context,
  kinds: readonly K[],
  { name, command, all }: { readonly name: string; readonly command: string; readonly all: string },
  find: (kind: K) => Promise<Found>,
): Promise<Found> {
  const tried = await Promise.allSettled(kinds.map(find));
  const [found, ...others] = tried.flatMap((one) =>
    one.status === "fulfilled" ? [one.value] : [],
  );
  if (found !== undefined && others.length === 0) return found;
  const having = kinds.filter((_, i) => tried[i]?.status === "fulfilled").map(singular);
  if (found !== undefined) {
    const lines = having.map((kind) => lineFor(`${command} ${kind} ${name}`));
    const message = `${name} is the name of a ${having.join(" and of a ")}`;
    throw badInput("usage.name", message, `specify the kind: ${lines.join(", or ")}`);
  }
  const reasons = tried.map((one) => (one.status === "rejected" ? one.reason : undefined));
  for (const reason of reasons) if (!isNotFound(reason)) throw reason;
  const kind = resourceOf(name, kinds);
  if (kind !== undefined) {
    const usage = lineFor(`${command} ${singular(kind)} NAME`);
    const help = `${usage}; ${lineFor(`get ${kind}`)} lists them`;
    throw badInput("usage.name", `missing ${singular(kind)} name`, help);
  }
  // The names of Jobs are mostly those of runs, so a CronJob is more likely meant.
  const near = kinds
    .map((one, i) => ({ one, help: helpOf(reasons[i]) }))
    .filter(({ help }) => help);
  const { help } = near.find(({ one }) => one === "cronjobs") ?? near[0] ?? {};
  const lists = `${lineFor("get jobs")} and ${lineFor("get runs")}`;
  const elsewhere = `${lists} list them; -n selects another namespace`;
  throw cannot("not-found", `no ${all} has the name ${printable(name)}`, help ?? elsewhere);
}

const helpOf = (error: unknown): string | undefined =>
  isApiError(error) ? error.error.help : undefined;
