import type { Command } from "commander";
import { parseTargets } from "../../client/names.ts";
import { pathText } from "../../describe/claim.ts";
import { deletionLines } from "../../describe/effects.ts";
import { badInput } from "../../errors/command-error.ts";
import { isNotFound } from "../../errors/report.ts";
import { resolveNames } from "../../import/resolve-names.ts";
import {
  fileOption,
  type GivenFiles,
  manifestName,
  readGoodManifests,
  recursiveOption,
} from "../../input/manifest-files.ts";
import { parseResource, singular } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import { printable } from "../../output/paint.ts";
import { fromNow } from "../../output/times.ts";
import { oneByOne, type Step } from "../../runtime/batch.ts";
import type { Context } from "../../runtime/command-context.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

const deleted = ["jobs", "cronjobs", "modules", "claims"] as const;

interface DeleteOptions extends GivenFiles {
  readonly ignoreNotFound: boolean;
}

/** `mesh delete`: resources by name, or as files name them. */
export function addDeleteCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("delete")
    .description("Delete Jobs, CronJobs, modules or volume claims")
    .argument("[what]", "job | cronjob | module | claim")
    .argument("[name...]", "names")
    .option(...fileOption)
    .addOption(recursiveOption())
    .option("--ignore-not-found", "succeed even if a resource does not exist", false)
    .addHelpText(
      "after",
      "\nThe containers of a Job or module are stopped. A CronJob's waiting runs are cancelled.",
    )
    .addHelpText(
      "after",
      examples("mesh delete cronjob backup report", "mesh delete -f schedules/ --ignore-not-found"),
    )
    .action(
      async (
        what: string | undefined,
        names: string[],
        options: DeleteOptions,
        command: Command,
      ) => {
        const context = contextOf(command, surroundings);
        const targets = await deleteTargets(context, { what, names, ...options });
        const steps = targets.map(({ context, ...target }): Step => {
          const name = `${singular(target.resource)}/${target.name}`;
          const run = async () => {
            try {
              return { data: target, lines: await deleteOne(context, target) };
            } catch (error) {
              if (!options.ignoreNotFound || !isNotFound(error)) throw error;
              const line = `${name} ${context.paint("not found", "dim")}`;
              return { data: { ...target, outcome: "notFound" }, lines: [line] };
            }
          };
          return { name, run };
        });
        await oneByOne(context, steps, "deleted");
      },
    );
}

interface Target {
  readonly resource: (typeof deleted)[number];
  readonly name: string;
}

async function deleteTargets(
  context: Context,
  asked: GivenFiles & { readonly what: string | undefined; readonly names: readonly string[] },
): Promise<readonly (Target & { readonly context: Context })[]> {
  if (asked.file !== undefined) {
    const more = asked.what === undefined ? [] : [asked.what, ...asked.names];
    const read = await readGoodManifests([...asked.file, ...more], context.surroundings);
    return (await resolveNames(context, read)).map(({ manifest }) => {
      const [kind = "", name = ""] = manifestName(manifest).split("/");
      return { resource: parseResource(kind, deleted), name, context };
    });
  }
  const { what, names } = asked;
  const named =
    what === undefined || (names.length === 0 && !what.includes("/"))
      ? []
      : parseTargets(context, what, names, deleted);
  if (named.length === 0) {
    throw badInput(
      "usage.delete",
      "no resource specified",
      "mesh delete job NAME, likewise for a cronjob, module or claim, or -f FILE",
    );
  }
  return named;
}

/** Ended Jobs keep their name, so another may come into sight when the newest one goes (J2). */
async function earlierJob(
  { client, namespace, surroundings }: Context,
  name: string,
): Promise<string[]> {
  try {
    const { state } = await client.job(namespace, name);
    if (state.job.spec.name !== name || state.job.deletedAt !== undefined) return [];
    const made = fromNow(state.job.createdAt, surroundings.now());
    return [`  an earlier Job with this name still exists, created ${made}`];
  } catch (error) {
    if (isNotFound(error)) return [];
    throw error;
  }
}

/** Deletes it, and returns the lines that say so. */
async function deleteOne(context: Context, { resource, name }: Target): Promise<string[]> {
  const { client, namespace } = context;
  const done = `${singular(resource)}/${name} deleted`;
  switch (resource) {
    case "jobs":
      await client.deleteJob(namespace, name);
      return [done, ...(await earlierJob(context, name))];
    case "cronjobs": {
      const deletion = await client.deleteCronJob(namespace, name);
      return [done, ...deletionLines(context, deletion).map((line) => `  ${line}`)];
    }
    case "modules":
      await client.deleteModule(name);
      return [done];
    case "claims": {
      const claim = await client.deleteClaim(namespace, name);
      const line = `claim/${name} is being deleted: node ${claim.node} removes ${pathText(claim)}`;
      return claim.problem === undefined
        ? [line]
        : [line, `  delayed: ${printable(claim.problem)}`];
    }
  }
}
