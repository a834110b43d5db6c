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
  readonly strictAll: boolean;
}

/** The warnings that are newer than `--strict`, under which a manifest must keep passing. */
const NEWER_WARNINGS = [
  "run.before-file",
  "schedule.queue-drops-runs",
  "timing.cycle-start",
  "timing.never",
  "schedule.clock-change",
  "schedule.dialect-clock-change",
];

/** `mesh validate FILE…`: reports what `apply` would reject, without a server. */
export function addValidateCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("validate")
    .description("Validate Module, Job and CronJob manifests (offline)")
    .argument("[file...]", "manifest files, or folders of them; - reads standard input")
    .option(...fileOption)
    .option(...recursiveOption)
    .option("--strict", "count warnings as errors, except those added after 0.3.0", false)
    .option("--strict-all", "count all warnings as errors, also those of later versions", false)
    .addHelpText(
      "after",
      examples("mesh validate nightly.yaml", "mesh validate -R -f schedules --strict-all"),
    )
    .action(async (more: string[], options: ValidateOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const files = filesOrArguments("validate", options, more);
      const read = await readManifestFiles(files, surroundings, options);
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
      const newer = diagnostics.filter(({ code }) => NEWER_WARNINGS.includes(code));
      const strictCount = options.strict ? warnings.length - newer.length : 0;
      const failed = errors.length + (options.strictAll ? warnings.length : strictCount);
      if (failed === 0) {
        const lines = frameLines(warnings, context.paint);
        if (!context.json) for (const line of lines) surroundings.terminal.err(line);
        return;
      }
      throw badText(diagnostics, [...warnings, ...errors], { message: errorCount(failed) });
    });
}
