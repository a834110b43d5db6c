import type { Command } from "commander";
import { badInput } from "../errors/command-error.ts";
import { isNotFound } from "../errors/report.ts";
import {
  fileOption,
  type GivenFiles,
  manifestName,
  readGoodManifests,
  recursiveOption,
} from "../input/manifest-files.ts";
import { parseResource, singular } from "../input/resources.ts";
import { examples } from "../output/help.ts";
import { fromNow } from "../output/times.ts";
import { oneByOne, type Step } from "../runtime/batch.ts";
import type { Context } from "../runtime/command-context.ts";
import { contextOf } from "../runtime/command-context.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

const deleted = ["jobs", "cronjobs", "modules"] as const;

interface DeleteOptions extends GivenFiles {
  readonly ignoreNotFound: boolean;
}

/** `mesh delete`: Jobs, CronJobs and modules, by name or as files name them. */
export function addDeleteCommand(program: Command, s: Surroundings): void {
  program
    .command("delete")
    .description("Delete Jobs, CronJobs or modules and stop their containers")
    .argument("[what]", "job | cronjob | module")
    .argument("[name...]", "names")
    .option(...fileOption)
    .option(...recursiveOption)
    .option("--ignore-not-found", "succeed even if a resource does not exist", false)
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
        const context = contextOf(command, s);
        const targets = await deleteTargets(s, { what, names, ...options });
        const steps = targets.map((target): Step => {
          const name = `${singular(target.resource)}/${target.name}`;
          const run = async () => {
            const isGone = await deleteOne(context, target, options);
            if (!isGone) {
              const line = `${name} ${context.paint("not found", "dim")}`;
              return { data: { ...target, outcome: "notFound" }, lines: [line] };
            }
            const earlier =
              target.resource === "jobs" ? await earlierJob(context, target.name) : [];
            return { data: target, lines: [`${name} deleted`, ...earlier] };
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
  s: Surroundings,
  asked: GivenFiles & { readonly what: string | undefined; readonly names: readonly string[] },
): Promise<readonly Target[]> {
  if (asked.file !== undefined) {
    const more = asked.what === undefined ? [] : [asked.what, ...asked.names];
    const given = await readGoodManifests([...asked.file, ...more], s, asked);
    return given.map(({ manifest }) => {
      const [kind = "", name = ""] = manifestName(manifest).split("/");
      return { resource: parseResource(kind, deleted), name };
    });
  }
  if (asked.what === undefined || asked.names.length === 0) {
    throw badInput(
      "usage.delete",
      "no resource specified",
      "mesh delete job NAME, mesh delete cronjob NAME, mesh delete module NAME, or -f FILE",
    );
  }
  const resource = parseResource(asked.what, deleted);
  return asked.names.map((name) => ({ resource, name }));
}

/** Ended Jobs keep their name, so another may come into sight when the newest one goes (J2). */
async function earlierJob({ client, namespace, s }: Context, name: string): Promise<string[]> {
  try {
    const { state } = await client.job(namespace, name);
    if (state.job.spec.name !== name || state.job.deletedAt !== undefined) return [];
    const made = fromNow(state.job.createdAt, s.now());
    return [`  an earlier Job with this name still exists, created ${made}`];
  } catch (error) {
    if (isNotFound(error)) return [];
    throw error;
  }
}

/** Deletes it. Returns false if it is absent and that is allowed. */
async function deleteOne(
  { client, namespace }: Context,
  { resource, name }: Target,
  { ignoreNotFound }: DeleteOptions,
): Promise<boolean> {
  try {
    if (resource === "jobs") await client.deleteJob(namespace, name);
    else if (resource === "cronjobs") await client.deleteCronJob(namespace, name);
    else await client.deleteModule(name);
    return true;
  } catch (error) {
    if (ignoreNotFound && isNotFound(error)) return false;
    throw error;
  }
}
