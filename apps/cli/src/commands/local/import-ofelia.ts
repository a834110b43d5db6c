import type { ImportOptions } from "@mesh/importers";
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import type { ImportFlags } from "../../import/options.ts";
import { examples } from "../../output/help.ts";
import { type Context, contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";
import { load, readSource, withVolumes, withWork } from "./import-common.ts";

export function addCompose(group: Command, surroundings: Surroundings): void {
  withOfelia(group.command("compose"))
    .description("Print a CronJob for each Ofelia job in a Compose file's labels")
    .argument("<file>", "a compose file; - reads standard input")
    .addHelpText("after", composeExamples)
    .action(async (file: string, flags: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { checkMentioned, importCompose, reportImport } = await load();
      const options = await ofeliaOptionsOf(flags, surroundings);
      const project = await readCompose(file, "compose -", options, context);
      checkMentioned(options, JSON.stringify(project.compose ?? {}));
      const imported = project.convert((compose, own) =>
        importCompose(compose, { ...options, ...own }),
      );
      await reportImport(context, flags, { ...imported, file, text: "", before: "OFELIA START" });
    });
}

export function addOfelia(group: Command, surroundings: Surroundings): void {
  withOfelia(group.command("ofelia"))
    .description("Print a CronJob for each job in Ofelia's INI file")
    .argument("<file>", "an INI file; - reads standard input")
    .option("--compose <file>", "the compose file of Ofelia and the containers that the jobs name")
    .addHelpText("after", ofeliaExamples)
    .action(async (file: string, flags: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { checkMentioned, importOfelia, quoteWord, reportImport } = await load();
      if (file === "-" && flags.compose === "-") {
        throw badInput("usage.file", "only one file can be standard input", "name the INI file");
      }
      const options = await ofeliaOptionsOf(flags, surroundings);
      const text = await readSource(file, "ofelia", surroundings);
      const piped = `ofelia ${file === "-" ? "<file>" : quoteWord(file)} --compose -`;
      const project = flags.compose
        ? await readCompose(flags.compose, piped, options, context)
        : undefined;
      checkMentioned(options, `${text}\n${JSON.stringify(project?.compose)}`);
      const imported =
        project?.convert((compose, own) => importOfelia(text, compose, { ...options, ...own })) ??
        importOfelia(text, undefined, options);
      await reportImport(context, flags, { ...imported, file, text, before: "OFELIA START" });
    });
}

async function readCompose(file: string, piped: string, options: ImportOptions, context: Context) {
  const { readProject } = await import("../../import/compose-project.ts");
  const text = await readSource(file, "compose", context.surroundings);
  return readProject({ file, text, piped, given: options.variables }, context);
}

const composeExamples = examples(
  "mesh import compose compose.yaml --via-docker --on host=web-1 > jobs.yaml",
  "mesh import compose compose.yaml --accept new-container",
  "docker compose --profile '*' config | mesh import compose -",
);

const ofeliaExamples = examples(
  "mesh import ofelia config.ini --compose compose.yaml > jobs.yaml",
  "mesh import ofelia /etc/ofelia.conf --ofelia-version 0.3 --tz Europe/Berlin",
);

function withOfelia(command: Command): Command {
  return withVolumes(withWork(command))
    .option("--tz <zone>", "time zone of Ofelia (default: TZ of its service, else UTC)")
    .option("--ofelia-version <version>", "decides how five fields are read (default: its tag)")
    .option("--via-docker", "run the jobs with the docker command, on the raw-exec node of --on");
}

async function ofeliaOptionsOf(flags: ImportFlags, surroundings: Surroundings) {
  const { parseImportOptions, parseOfeliaVersion } = await load();
  const own = { version: parseOfeliaVersion(flags), viaDocker: flags.viaDocker };
  return { ...parseImportOptions(flags, surroundings), ...own };
}
