import { compareManifests, type Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import { type ApplyAnswer, type CronJobView, isApiError } from "@mesh/protocol";
import type { Command } from "commander";
import { activeRunLines, asApplied, effectLines, runOnceLines } from "../../describe/effects.ts";
import {
  restartLines,
  type StaleService,
  staleLines,
  staleServices,
} from "../../describe/stale-services.ts";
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
import {
  checkOwnerOptions,
  NOTHING_PRUNED,
  noteUnreadFolders,
  type OwnerOptions,
  ownerOption,
  previewPrune,
} from "./prune.ts";

/** `mesh diff`: what an apply would change, as a unified diff. */
export function addDiffCommand(program: Command, surroundings: Surroundings): void {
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
      const context = contextOf(command, surroundings);
      const files = filesOf("diff", options, more);
      const read = await readGoodManifests(files, surroundings, options);
      checkOwnerOptions(options, read);
      await noteUnreadFolders(context, files, options);
      const given = await resolveNames(context, read).catch(comparisonFailed);
      const pruned = await previewPrune(context, given, options).catch(comparisonFailed);
      const compared: Compared[] = [];
      for (const one of given) compared.push(await compare(context, one, options));
      const data = [
        ...compared.map(dataOf),
        ...pruned.map((view) => ({
          name: manifestName(manifestOf(view)),
          differs: true,
          pruned: true,
          ...(view.active.length > 0 && { effects: { activeRuns: view.active } }),
        })),
      ];
      const different = compared.filter(({ before, manifest }) => differs(before, manifest));
      show(context, data, () => [
        ...different.flatMap(({ file, manifest, before, notes }) => [
          ...titleLines(context.paint, manifestName(manifest), { file, isNew: !before }),
          ...diffLines(before, manifest).map((line) => paintDiff(line, context.paint)),
          ...notes.map((line) => context.paint(line, "yellow")),
        ]),
        ...pruned.flatMap((view) => removalLines(context, view)),
      ]);
      // Standard output stays empty when nothing differs.
      for (const { manifest, notes } of compared.filter((one) => !different.includes(one)))
        for (const note of notes)
          surroundings.terminal.err(`note: ${manifestName(manifest)}: ${note}`);
      if (options.prune && compared.some(({ isRefused }) => isRefused))
        surroundings.terminal.err(NOTHING_PRUNED);
      if (different.length + pruned.length > 0) throw new CommandError(somethingDiffers);
    });
}

/** A manifest, what the server has under its name, and what an apply would do. */
interface Compared extends GivenManifest {
  readonly before: Manifest | undefined;
  readonly notRestarted?: readonly StaleService[];
  readonly answer?: ApplyAnswer;
  readonly isRefused?: boolean;
  /** The effects that the differences do not show. */
  readonly notes: readonly string[];
}

async function compare(
  context: Context,
  given: GivenManifest,
  { owner }: OwnerOptions,
): Promise<Compared> {
  const { client, namespace } = context;
  const { manifest } = given;
  const before = await storedOf(context, given);
  const compared = { ...given, before };
  if (manifest.kind === "Job") {
    const isRefused = before !== undefined && differs(before, manifest);
    const note = "apply refuses a changed Job, unless it has finished and you add --replace";
    return { ...compared, isRefused, notes: isRefused ? [note] : [] };
  }
  if (manifest.kind === "Module") {
    // A module that no node has runs nothing.
    const stored = before && (await client.module(manifest.module).catch(comparisonFailed));
    if (!stored?.nodes.length) return { ...compared, notes: [] };
    const notRestarted = staleServices(before, manifest);
    const notes = [
      ...runOnceLines(before, manifest),
      ...restartLines(before, manifest),
      ...staleLines(notRestarted),
    ];
    return { ...compared, notRestarted, notes };
  }
  try {
    const answer = await client.applyCronJob(namespace, manifest, { preview: true, owner });
    const notes = effectLines(context, manifest, answer);
    return { ...compared, manifest: asApplied(manifest, answer), answer, notes };
  } catch (error) {
    if (!isApiError(error) || error.error.code === "shape.unknown-key")
      return comparisonFailed(error);
    const [{ message } = error.error] = error.error.diagnostics ?? [];
    if (![400, 404, 409, 413, 422].includes(error.status)) return comparisonFailed(error);
    return { ...compared, isRefused: true, notes: [printable(`apply refuses it: ${message}`)] };
  }
}

function dataOf({ before, manifest, notRestarted = [], answer }: Compared): object {
  const { effects, passedOver } = answer ?? {};
  return {
    name: manifestName(manifest),
    differs: differs(before, manifest),
    ...(before === undefined ? {} : { changes: compareManifests(before, manifest).changes }),
    ...(notRestarted.length === 0 ? {} : { notRestarted }),
    ...(passedOver && { passedOver }),
    ...(effects && { effects }),
  };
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
      case "Module": {
        const stored = await client.module(manifest.module);
        if (!stored.hasHiddenFiles) return stored.manifest;
        // Only the server can tell which of the hidden files differ.
        return (await client.applyModule(manifest, { preview: true })).before ?? manifest;
      }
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

function comparisonFailed(error: unknown, subject?: string): never {
  const failure = failureOf(error, subject);
  throw failure === undefined ? error : new CommandError({ ...failure, exitCode: 2 });
}

function manifestOf({ schedule, jobTemplate }: CronJobView): Manifest {
  return { kind: "CronJob", ...schedule.spec, jobTemplate };
}

function removalLines(context: Context, view: CronJobView): readonly string[] {
  const { paint } = context;
  const manifest = manifestOf(view);
  return [
    paint(`--- ${manifestName(manifest)} on the server`, "bold"),
    paint("+++ /dev/null", "bold"),
    ...lineDiff(formatManifestYaml(manifest), "").map((line) => paintDiff(line, paint)),
    ...activeRunLines(context, view.schedule.spec.name, view.active).map((line) =>
      paint(line, "yellow"),
    ),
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
