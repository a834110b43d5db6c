// What the subcommands of `mesh import` share.
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import { onOption, several } from "../../input/options.ts";
import { nameOfGiven, readGivenText } from "../../input/text-files.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** The importers are loaded only when they are used, since they would slow every other command. */
export async function load() {
  return {
    ...(await import("@mesh/importers")),
    ...(await import("../../import/options.ts")),
    ...(await import("../../import/read-yaml.ts")),
    ...(await import("../../import/report.ts")),
  };
}

/** The text of a file, unless it has a format that this importer does not read. */
export async function readSource(
  file: string,
  importer: string,
  surroundings: Surroundings,
): Promise<string> {
  const { formatOf } = await load();
  const text = await readGivenText(file, surroundings);
  const format = formatOf(text);
  if (format === undefined || format.importer === importer) return text;
  const reader = format.importer === undefined ? "Mesh" : `mesh import ${importer}`;
  const message = `${nameOfGiven(file)} is ${format.name}, which ${reader} cannot import`;
  throw badInput("import.format", message, format.help);
}

export function withCommon(command: Command): Command {
  return command
    .option("--into <folder>", "write a file for each manifest instead of printing them")
    .option("--count <n>", "number of upcoming start times to compare, 0 to 1000", "3")
    .option("--run-as <uid:gid>", "the ids of a user for whom the source gives none")
    .option(
      "--env <name=value>",
      "the value of a variable that the source uses; may be repeated",
      several,
    )
    .option(
      "--accept <what>",
      "a reported difference that does not matter; may be repeated",
      several,
    );
}

/** For sources whose commands can be without an image, or belong to one machine. */
export function withWork(command: Command): Command {
  return withCommon(command)
    .option("--image <image>", "image for commands that do not specify one")
    .option(...onOption);
}

export function withVolumes(command: Command): Command {
  return command
    .option("--volume <name=path>", "the host path with a volume's data, or empty", several)
    .option(
      "--entrypoint <image=program>",
      "an image's entrypoint, where it is asked for",
      several,
    );
}
