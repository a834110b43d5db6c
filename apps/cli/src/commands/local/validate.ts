import type { Command } from "commander";
import { badText } from "../../errors/command-error.ts";
import { frameLines } from "../../errors/report.ts";
import {
  errorCount,
  fileOption,
  filesOrArguments,
  framesOf,
  type GivenFiles,
  manifestName,
  readManifestFiles,
  recursiveOption,
  unpinnedFrames,
} from "../../input/manifest-files.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface ValidateOptions extends GivenFiles {
  readonly strict: boolean;
}

/** `mesh validate FILE…`: reports what `apply` would reject, without a server. */
export function addValidateCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("validate")
    .description("Validate Module, Job and CronJob manifests (offline)")
    .argument("[file...]", "manifest files, or folders of them; - reads standard input")
    .option(...fileOption)
    .addOption(recursiveOption())
    .option("--strict-all, --strict", "count warnings as errors", false)
    .addHelpText(
      "after",
      examples("mesh validate nightly.yaml", "mesh validate -f schedules --strict"),
    )
    .action(async (more: string[], options: ValidateOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOrArguments("validate", options, more);
      const read = await readManifestFiles(files, surroundings);
      const errors = read.flatMap((file) => framesOf(file, "error"));
      const all = read.flatMap(({ manifests }) => manifests);
      const warnings = [
        ...read.flatMap((file) => framesOf(file, "warning")),
        ...unpinnedFrames(all),
      ];
      const data = read.map(({ file, manifests, diagnostics }) => ({
        file,
        manifests: manifests.map(manifestName),
        diagnostics,
      }));
      show(context, data, () =>
        read.flatMap(({ file, manifests }) =>
          manifests.map(
            (manifest) => `${context.paint("ok", "green")} ${file}: ${manifestName(manifest)}`,
          ),
        ),
      );
      const diagnostics = read.flatMap((file) => file.diagnostics);
      const failed = errors.length + (options.strict ? warnings.length : 0);
      if (failed === 0) {
        const lines = frameLines(warnings, context.paint);
        if (!context.json) for (const line of lines) surroundings.terminal.err(line);
        return;
      }
      const reason = failed > errors.length ? ", because --strict counts warnings" : "";
      throw badText(diagnostics, [...warnings, ...errors], {
        message: errorCount(failed) + reason,
      });
    });
}
