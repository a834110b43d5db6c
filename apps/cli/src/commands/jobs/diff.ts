import { compareManifests, type Manifest } from "@mesh/declaration";
import { formatManifestYaml } from "@mesh/declaration/yaml";
import type { Command } from "commander";
import { CommandError } from "../../errors/command-error.ts";
import { failureOf, isNotFound } from "../../errors/report.ts";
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

/** `mesh diff`: what an apply would change, as a unified diff. */
export function addDiffCommand(program: Command, s: Surroundings): void {
  program
    .command("diff")
    .description("Compare manifests with the state on the server")
    .argument("[file...]", "additional files, for example from *.yaml")
    .option(...fileOption)
    .option(...recursiveOption)
    .addHelpText(
      "after",
      `
Formatting and explicit default values are ignored.
Exit code: 0 no differences, 1 differences found, 2 the comparison failed.`,
    )
    .addHelpText("after", examples("mesh diff -f backup.yaml", "mesh diff -R -f schedules/"))
    .action(async (more: string[], options: GivenFiles, command: Command) => {
      const context = contextOf(command, s);
      const given = await readGoodManifests(filesOf("diff", options, more), s, options);
      const compared = [];
      for (const one of given) compared.push({ ...one, before: await storedOf(context, one) });
      const different = compared.filter(({ before, manifest }) => differs(before, manifest));
      const data = compared.map(({ before, manifest }) => ({
        name: manifestName(manifest),
        differs: differs(before, manifest),
        ...(before === undefined ? {} : { changes: compareManifests(before, manifest).changes }),
      }));
      show(context, data, () =>
        different.flatMap(({ file, manifest, before }) => [
          ...titleLines(context.paint, manifestName(manifest), { file, isNew: !before }),
          ...diffLines(before, manifest).map((line) => paintDiff(line, context.paint)),
        ]),
      );
      if (different.length > 0) throw new CommandError(somethingDiffers);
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
      case "CronJob": {
        const { schedule, jobTemplate } = await client.cronJob(namespace, manifest.name);
        return { kind: "CronJob", ...schedule.spec, jobTemplate };
      }
    }
  } catch (error) {
    if (isNotFound(error)) return undefined;
    const failure = failureOf(error, manifestName(manifest));
    throw failure === undefined ? error : new CommandError({ ...failure, exitCode: 2 });
  }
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
