import { compareManifests, type Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import { type ApiError, type ApplyAnswer, type Deletion, isApiError } from "@mesh/protocol";
import type { Command } from "commander";
import { asApplied, deletionLines, effectLines, runOnceLines } from "../../describe/effects.ts";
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
  ownName,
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
  deletionData,
  NOTHING_APPLIED,
  NOTHING_PRUNED,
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
    .addOption(recursiveOption())
    .option(...ownerOption)
    .option("--prune", "also show what apply --prune would delete", false)
    .addHelpText(
      "after",
      `
Formatting and explicit default values are ignored.
Exit code: 0 no differences, 1 differences found, 2 the comparison failed.`,
    )
    .addHelpText("after", examples("mesh diff -f backup.yaml", "mesh diff -f schedules/"))
    .action(async (more: string[], options: GivenFiles & OwnerOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOf("diff", options, more);
      const read = await readGoodManifests(files, surroundings, options);
      checkOwnerOptions(options, read);
      const given = await resolveNames(context, read).catch(comparisonFailed);
      const pruned = await previewPrune(context, given, options).catch(comparisonFailed);
      const removals: string[] = [];
      for (const deletion of pruned) removals.push(...(await removalLines(context, deletion)));
      const compared: Compared[] = [];
      for (const one of given) compared.push(await compare(context, one, options));
      const data = [
        ...compared.map(dataOf),
        ...pruned.map((deletion) => ({ ...deletionData(deletion), differs: true, pruned: true })),
      ];
      const different = compared.filter(({ before, manifest }) => differs(before, manifest));
      show(context, data, () => [
        ...different.flatMap(({ file, manifest, before, notes }) => [
          ...titleLines(context.paint, manifestName(manifest), { file, isNew: !before }),
          ...diffLines(before, manifest).map((line) => paintDiff(line, context.paint)),
          ...notes.map((line) => context.paint(line, "yellow")),
        ]),
        ...removals,
      ]);
      // Standard output stays empty when nothing differs.
      for (const { manifest, notes } of compared.filter((one) => !different.includes(one)))
        for (const note of notes)
          surroundings.terminal.err(`note: ${manifestName(manifest)}: ${note}`);
      const refused = compared.flatMap((one) => (one.isRefused ? one.manifest.kind : []));
      if (options.prune && refused.length > 0)
        surroundings.terminal.err(refused.includes("Job") ? NOTHING_APPLIED : NOTHING_PRUNED);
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
  const before = await storedOf(
    context,
    { kind: manifest.kind, name: ownName(manifest) },
    manifest,
  );
  const compared = { ...given, before };
  if (manifest.kind === "Job") {
    if (before === undefined || !differs(before, manifest)) return { ...compared, notes: [] };
    const answer = await client
      .applyJob(namespace, manifest, { preview: true, owner })
      .catch((error) => (isRefusal(error) ? undefined : comparisonFailed(error)));
    // The server knows the defaults that an earlier release has stored in the Job.
    if (answer?.outcome === "unchanged") return { ...compared, before: manifest, notes: [] };
    const note = "apply refuses a changed Job, unless it has finished and you add --replace";
    return { ...compared, isRefused: !answer, notes: answer ? [] : [note] };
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
    if (!isRefusal(error) || error.error.code === "shape.unknown-key")
      return comparisonFailed(error);
    const [{ message } = error.error] = error.error.diagnostics ?? [];
    return { ...compared, isRefused: true, notes: [printable(`apply refuses it: ${message}`)] };
  }
}

const isRefusal = (error: unknown): error is ApiError =>
  isApiError(error) && [400, 404, 409, 413, 422].includes(error.status);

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
  { kind, name }: Pick<Deletion, "kind" | "name">,
  given?: Manifest,
): Promise<Manifest | undefined> {
  try {
    switch (kind) {
      case "Module": {
        const stored = await client.module(name);
        if (!stored.hasHiddenFiles || given?.kind !== kind) return stored.manifest;
        // Only the server can tell which of the hidden files differ.
        return (await client.applyModule(given, { preview: true })).before ?? given;
      }
      case "Job":
        return { kind, ...(await client.job(namespace, name)).state.job.spec };
      case "CronJob": {
        const { schedule, jobTemplate } = await client.cronJob(namespace, name);
        return { kind, ...schedule.spec, jobTemplate };
      }
    }
  } catch (error) {
    if (isNotFound(error)) return undefined;
    return comparisonFailed(error, `${kind.toLowerCase()}/${name}`);
  }
}

function comparisonFailed(error: unknown, subject?: string): never {
  const failure = failureOf(error, subject);
  throw failure === undefined ? error : new CommandError({ ...failure, exitCode: 2 });
}

async function removalLines(context: Context, deletion: Deletion): Promise<readonly string[]> {
  const { paint } = context;
  const manifest = await storedOf(context, deletion);
  if (manifest === undefined) return [];
  return [
    paint(`--- ${manifestName(manifest)} on the server`, "bold"),
    paint("+++ /dev/null", "bold"),
    ...lineDiff(formatManifestYaml(manifest), "").map((line) => paintDiff(line, paint)),
    ...deletionLines(context, deletion).map((line) => paint(line, "yellow")),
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
