import { compareManifests, type Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import type { CronJobView } from "@mesh/protocol";
import type { Command } from "commander";
import { type StaleService, staleLines, staleServices } from "../../describe/stale-services.ts";
import { CommandError } from "../../errors/command-error.ts";
import { failureOf, isNotFound } from "../../errors/report.ts";
import { resolveNames } from "../../import/resolve-names.ts";
import {
  fileOption,
  filesOf,
  type GivenFiles,
  type GivenManifest,
  manifestName,
  readGoodManifests,
  recursiveOption,
} from "../../input/manifest-files.ts";
import { examples } from "../../output/help.ts";
import { lineDiff, paintDiff } from "../../output/line-diff.ts";
import type { Paint } from "../../output/paint.ts";
import { printable } from "../../output/paint.ts";
import type { Context } from "../../runtime/command-context.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";
import { checkOwnerOptions, type OwnerOptions, ownerOption, previewPrune } from "./prune.ts";

/** `mesh diff`: what an apply would change, as a unified diff. */
export function addDiffCommand(program: Command, s: Surroundings): void {
  program
    .command("diff")
    .description("Compare manifests with the state on the server")
    .argument("[file...]", "additional files, for example from *.yaml")
    .option(...fileOption)
    .option(...recursiveOption)
    .option(...ownerOption)
    .option("--prune", "also show the CronJobs that apply --prune would delete", false)
    .addHelpText(
      "after",
      `
Formatting and explicit default values are ignored.
Exit code: 0 no differences, 1 differences found, 2 the comparison failed.`,
    )
    .addHelpText("after", examples("mesh diff -f backup.yaml", "mesh diff -R -f schedules/"))
    .action(async (more: string[], options: GivenFiles & OwnerOptions, command: Command) => {
      const context = contextOf(command, s);
      const read = await readGoodManifests(filesOf("diff", options, more), s, options);
      checkOwnerOptions(options, read);
      const given = await resolveNames(context, read).catch(comparisonFailed);
      const compared = [];
      for (const one of given) {
        const before = await storedOf(context, one);
        const notRestarted = await runningStale(context, before, one.manifest);
        compared.push({ ...one, before, notRestarted });
      }
      const pruned = await prunedBy(context, given, options).catch(comparisonFailed);
      const different = compared.filter(({ before, manifest }) => differs(before, manifest));
      const data = [
        ...compared.map(({ before, manifest, notRestarted }) => ({
          name: manifestName(manifest),
          differs: differs(before, manifest),
          ...(before === undefined ? {} : { changes: compareManifests(before, manifest).changes }),
          ...(notRestarted.length === 0 ? {} : { notRestarted }),
        })),
        ...pruned.map((one) => ({ name: manifestName(one), differs: true, pruned: true })),
      ];
      show(context, data, () => [
        ...different.flatMap(({ file, manifest, before, notRestarted }) => [
          ...titleLines(context.paint, manifestName(manifest), { file, isNew: !before }),
          ...diffLines(before, manifest).map((line) => paintDiff(line, context.paint)),
          ...staleLines(notRestarted).map((line) => context.paint(line, "yellow")),
        ]),
        ...pruned.flatMap((one) => removalLines(context.paint, one)),
      ]);
      if (different.length + pruned.length > 0) throw new CommandError(somethingDiffers);
    });
}

/** The diff has been printed, so only the exit code is left to report. */
const somethingDiffers = {
  exitCode: 1,
  code: "diff.differs",
  message: "differences found",
  framesOnly: true,
};

const differs = (before: Manifest | undefined, manifest: Manifest): boolean =>
  before === undefined || compareManifests(before, manifest).changes.length > 0;

/** What the server holds under the name; any failure has an exit code of its own. */
async function storedOf(
  { client, namespace }: Context,
  { manifest }: GivenManifest,
): Promise<Manifest | undefined> {
  try {
    switch (manifest.kind) {
      case "Module":
        return (await client.module(manifest.module)).manifest;
      case "Job": {
        const { state } = await client.job(namespace, manifest.name);
        return { kind: "Job", ...state.job.spec };
      }
      case "CronJob":
        return manifestOf(await client.cronJob(namespace, manifest.name));
    }
  } catch (error) {
    if (isNotFound(error)) return undefined;
    return comparisonFailed(error, manifestName(manifest));
  }
}

/** A module that no node has runs no service. */
async function runningStale(
  { client }: Context,
  before: Manifest | undefined,
  manifest: Manifest,
): Promise<readonly StaleService[]> {
  const stale = staleServices(before, manifest);
  if (stale.length === 0 || manifest.kind !== "Module") return [];
  const { nodes } = await client.module(manifest.module).catch(comparisonFailed);
  return nodes.length === 0 ? [] : stale;
}

function comparisonFailed(error: unknown, subject?: string): never {
  const failure = failureOf(error, subject);
  throw failure === undefined ? error : new CommandError({ ...failure, exitCode: 2 });
}

function manifestOf({ schedule, jobTemplate }: CronJobView): Manifest {
  return { kind: "CronJob", ...schedule.spec, jobTemplate };
}

/** The stored CronJobs that an apply with these options would delete. */
async function prunedBy(
  context: Context,
  given: readonly GivenManifest[],
  options: OwnerOptions,
): Promise<readonly Manifest[]> {
  const pruned: Manifest[] = [];
  for (const name of await previewPrune(context, given, options)) {
    pruned.push(manifestOf(await context.client.cronJob(context.namespace, name)));
  }
  return pruned;
}

function removalLines(paint: Paint, manifest: Manifest): readonly string[] {
  return [
    paint(`--- ${manifestName(manifest)} on the server`, "bold"),
    paint("+++ /dev/null", "bold"),
    ...lineDiff(formatManifestYaml(manifest), "").map((line) => paintDiff(line, paint)),
  ];
}

function titleLines(
  paint: Paint,
  name: string,
  { file, isNew }: { readonly file: string; readonly isNew: boolean },
): readonly string[] {
  const before = isNew ? "/dev/null" : `${name} on the server`;
  return [paint(`--- ${before}`, "bold"), paint(`+++ ${name} in ${printable(file)}`, "bold")];
}

/** The old text has the words of the new one where both mean the same: only changes show. */
function diffLines(before: Manifest | undefined, manifest: Manifest): readonly string[] {
  const old = before === undefined ? "" : compareManifests(before, manifest).before;
  return lineDiff(old === "" ? "" : formatManifestYaml(old), formatManifestYaml(manifest));
}
