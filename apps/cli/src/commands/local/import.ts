import { readFileSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseEnv } from "node:util";
import { decodeText } from "@mesh/text";
import type { Command } from "commander";
import { badInput } from "../../errors/command-error.ts";
import type { ImportFlags } from "../../import/options.ts";
import { onOption, several } from "../../input/options.ts";
import { nameOfGiven, readGivenText } from "../../input/text-files.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh import …`: schedules of other programs as manifests; nothing is sent to a server. */
export function addImportCommand(program: Command, surroundings: Surroundings): void {
  const group = program
    .command("import")
    .description("Convert schedules from other tools to manifests and compare start times")
    .addHelpText("after", importExamples);
  addCrontab(group, surroundings);
  addCompose(group, surroundings);
  addOfelia(group, surroundings);
  addKubernetes(group, surroundings);
}

/** The importers are loaded only when they are used, since they would slow every other command. */
async function load() {
  return {
    ...(await import("@mesh/importers")),
    ...(await import("../../import/options.ts")),
    ...(await import("../../import/read-yaml.ts")),
    ...(await import("../../import/report.ts")),
  };
}

function addCrontab(group: Command, surroundings: Surroundings): void {
  withWork(group.command("crontab"))
    .description("Print a CronJob for each line of a crontab; needs --on or --image")
    .argument("<file>", "a crontab; - reads standard input")
    .option("--system", "each line names a user, as in /etc/crontab (default: detected)")
    .option("--no-system", "no line names a user, as in the output of crontab -l")
    .option("--tz <zone>", "time zone of the crontab's machine (default: local)")
    .option("--user <name>", "whose crontab it is, or whose lines to take from a system crontab")
    .option("--folder <path[:ro]>", "a host folder that the lines use; may be repeated", several)
    .option("--cron <program>", "what ran it: debian, cronie, busybox or supercronic")
    .addHelpText("after", crontabExamples)
    .action(async (file: string, flags: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { importCrontab, parseCrontabOptions, parseImportOptions, reportImport } = await load();
      const options = { ...parseImportOptions(flags, surroundings), ...parseCrontabOptions(flags) };
      const { timeZone = surroundings.localZone } = options;
      const text = await readSource(file, "crontab", surroundings);
      const path = file === "-" ? undefined : resolve(surroundings.workingDirectory, file);
      const entries = importCrontab(text, { ...options, timeZone, path, userColumn: flags.system });
      await reportImport(context, flags, { file, text, timeZone, entries, before: "CRON START" });
    });
}

function addCompose(group: Command, surroundings: Surroundings): void {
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

function addOfelia(group: Command, surroundings: Surroundings): void {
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

function addKubernetes(group: Command, surroundings: Surroundings): void {
  withVolumes(withCommon(group.command("kubernetes")))
    .description("Print a manifest for each Kubernetes CronJob and Job")
    .argument(
      "<file...>",
      "files for kubectl apply, or what kubectl get -o yaml prints; - reads standard input",
    )
    .option("--tz <zone>", "time zone of the cluster, for a CronJob without one (default: UTC)")
    .addHelpText("after", kubernetesExamples)
    .action(async (files: string[], flags: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { checkMentioned, importKubernetes, parseImportOptions, readYaml, reportImport } =
        await load();
      const options = parseImportOptions(flags, surroundings);
      const documents: unknown[] = [];
      for (const file of files)
        documents.push(...readYaml(await readSource(file, "kubernetes", surroundings), file));
      checkMentioned(options, JSON.stringify(documents));
      // A namespace from the context says where to apply, and selects nothing.
      const { namespace } = command.optsWithGlobals<{ namespace?: string }>();
      const entries = importKubernetes(documents, { ...options, namespace });
      const source = { file: files.join(", "), text: "", timeZone: surroundings.localZone };
      await reportImport(context, flags, { ...source, entries, before: "KUBERNETES START" });
    });
}

/** The text of a file, unless it has a format that this importer does not read. */
async function readSource(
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

const importExamples = examples(
  "crontab -l | mesh import crontab - --on host=web-1 > jobs.yaml",
  "docker compose config | mesh import compose - > jobs.yaml",
  "kubectl get cronjobs -o yaml | mesh import kubernetes - > jobs.yaml",
);

const crontabExamples = examples(
  "crontab -l | mesh import crontab - --on host=web-1 > jobs.yaml",
  "mesh import crontab /etc/crontab --on host=web-1 --into jobs",
  "crontab -l | mesh import crontab - --image debian:13 --on host=web-1 | mesh apply -f -",
  "mesh import crontab backup.cron --image debian:13 --folder /srv/photos:ro --folder /backups",
);

const composeExamples = examples(
  "mesh import compose compose.yaml > jobs.yaml",
  "docker compose config | mesh import compose -   # with all variables filled in",
  "mesh import compose compose.yaml --via-docker --on host=web-1",
);

const ofeliaExamples = examples(
  "mesh import ofelia config.ini --compose compose.yaml > jobs.yaml",
  "mesh import ofelia /etc/ofelia.conf --ofelia-version 0.3 --tz Europe/Berlin",
);

const kubernetesExamples = examples(
  "kubectl get cronjobs -n reports -o yaml | mesh import kubernetes - > jobs.yaml",
  "mesh import kubernetes cronjob.yaml configmap.yaml --into jobs",
  "mesh import kubernetes backup.yaml --volume uploads=/srv/uploads --run-as 1000:1000",
);

function withCommon(command: Command): Command {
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
function withWork(command: Command): Command {
  return withCommon(command)
    .option("--image <image>", "image for commands that do not specify one")
    .option(...onOption);
}

function withVolumes(command: Command): Command {
  return command
    .option("--volume <name=path>", "the host path with a volume's data, or empty", several)
    .option(
      "--entrypoint <image=program>",
      "an image's entrypoint, where it is asked for",
      several,
    );
}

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
