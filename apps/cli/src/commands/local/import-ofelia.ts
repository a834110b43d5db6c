import { readFileSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseEnv } from "node:util";
import { decodeText } from "@mesh/text";
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import type { ImportFlags } from "../../import/options.ts";
import { nameOfGiven } from "../../input/text-files.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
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
      const { text, compose, ...location } = await readCompose(file, surroundings);
      checkMentioned(options, text);
      const imported = importCompose(compose, { ...options, ...location });
      await reportImport(context, flags, { ...imported, file, text, before: "OFELIA START" });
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
      const { checkMentioned, importOfelia, reportImport } = await load();
      if (file === "-" && flags.compose === "-") {
        throw badInput("usage.file", "only one file can be standard input", "name the INI file");
      }
      const options = await ofeliaOptionsOf(flags, surroundings);
      const text = await readSource(file, "ofelia", surroundings);
      const beside = flags.compose ? await readCompose(flags.compose, surroundings) : undefined;
      checkMentioned(options, `${text}\n${beside?.text}`);
      const imported = importOfelia(text, beside?.compose, { ...options, ...beside });
      await reportImport(context, flags, { ...imported, file, text, before: "OFELIA START" });
    });
}

async function readCompose(file: string, surroundings: Surroundings) {
  const { readYaml } = await load();
  const text = await readSource(file, "compose", surroundings);
  const [compose, second] = readYaml(text, file).filter((document) => document !== null);
  if (second !== undefined) {
    const help = "merge them: docker compose config | mesh import compose -";
    throw badInput("import.yaml", `${nameOfGiven(file)} has several documents`, help);
  }
  const directory =
    file === "-" ? undefined : dirname(resolve(surroundings.workingDirectory, file));
  const readVariables = (name: string): Record<string, string> | undefined => {
    const path = directory && resolve(directory, name);
    if (path === undefined || !statSync(path, { throwIfNoEntry: false })?.isFile())
      return undefined;
    const content = decodeText(readFileSync(path), path, (...words) =>
      badInput("usage.encoding", ...words),
    );
    return parseEnv(content) as Record<string, string>;
  };
  return { text, compose, directory, readVariables };
}

const composeExamples = examples(
  "mesh import compose compose.yaml > jobs.yaml",
  "docker compose config | mesh import compose -   # with all variables filled in",
  "mesh import compose compose.yaml --via-docker --on host=web-1",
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
