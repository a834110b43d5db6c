import { dirname, resolve } from "node:path";
import type { ImportOptions } from "@mesh/importers";
import type { Command } from "commander";
import { exampleImage } from "../../dev/example.ts";
import { badInput } from "../../errors/command-error.ts";
import type { ReportOptions } from "../../import/report.ts";
import { parseZone } from "../../input/instants.ts";
import { onOption, parseConstraint, several } from "../../input/options.ts";
import { nameOfGiven, readGivenText } from "../../input/text-files.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface ImportFlags extends ReportOptions {
  readonly image?: string;
  readonly on?: readonly string[];
  readonly tz?: string;
  readonly system?: boolean;
  readonly folder?: readonly string[];
  readonly runAs?: string;
  readonly user?: string;
  readonly compose?: string;
  readonly ofeliaVersion?: string;
}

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

function addCrontab(group: Command, surroundings: Surroundings): void {
  withWork(group.command("crontab"))
    .description("Print a CronJob for each line of a crontab")
    .argument("<file>", "a crontab; - reads standard input")
    .option("--system", "each line names a user, as in /etc/crontab (default: detected)")
    .option("--no-system", "no line names a user, as in the output of crontab -l")
    .option("--tz <zone>", "time zone of the crontab's machine (default: local)")
    .option("--user <name>", "whose crontab it is (default: the user who runs the Job)")
    .option("--folder <path[:ro]>", "a host folder that the lines use; may be repeated", several)
    .option("--run-as <uid:gid>", "the ids with which the lines open these folders")
    .addHelpText("after", crontabExamples)
    .action(async (file: string, options: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { reportImport } = await import("../../import/report.ts");
      const { importCrontab } = await import("@mesh/importers");
      const { parseHostAccess, parseUser } = await import("../../import/host-access.ts");
      const access = parseHostAccess(options);
      const timeZone = parseZone(options.tz ?? surroundings.localZone, surroundings);
      const text = await readSource(file, "crontab", surroundings);
      const path = file === "-" ? undefined : resolve(surroundings.workingDirectory, file);
      const entries = importCrontab(text, {
        ...importOptionsOf(options),
        ...access,
        user: parseUser(options),
        timeZone,
        path,
        userColumn: options.system,
      });
      const source = { file, text, timeZone };
      await reportImport(context, options, { ...source, entries, before: "CRON START" });
    });
}

function addCompose(group: Command, surroundings: Surroundings): void {
  withOfelia(group.command("compose"))
    .description("Print a CronJob for each Ofelia job in a Compose file's labels")
    .argument("<file>", "a compose file; - reads standard input")
    .addHelpText("after", composeExamples)
    .action(async (file: string, options: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { reportImport } = await import("../../import/report.ts");
      const { importCompose } = await import("@mesh/importers");
      const { text, compose, directory } = await readCompose(file, surroundings);
      const imported = importCompose(compose, {
        ...ofeliaOptionsOf(options, surroundings),
        directory,
      });
      await reportImport(context, options, { ...imported, file, text, before: "OFELIA START" });
    });
}

function addOfelia(group: Command, surroundings: Surroundings): void {
  withOfelia(group.command("ofelia"))
    .description("Print a CronJob for each job in Ofelia's INI file")
    .argument("<file>", "an INI file; - reads standard input")
    .option("--compose <file>", "the compose file of Ofelia and the containers that the jobs name")
    .addHelpText("after", ofeliaExamples)
    .action(async (file: string, options: ImportFlags, command: Command) => {
      const context = contextOf(command, surroundings);
      const { reportImport } = await import("../../import/report.ts");
      const { importOfelia } = await import("@mesh/importers");
      if (file === "-" && options.compose === "-") {
        throw badInput("usage.file", "only one file can be standard input", "name the INI file");
      }
      const text = await readSource(file, "ofelia", surroundings);
      const { compose, directory } = options.compose
        ? await readCompose(options.compose, surroundings)
        : {};
      const imported = importOfelia(text, compose, {
        ...ofeliaOptionsOf(options, surroundings),
        directory,
      });
      await reportImport(context, options, { ...imported, file, text, before: "OFELIA START" });
    });
}

function addKubernetes(group: Command, surroundings: Surroundings): void {
  withOutput(group.command("kubernetes"))
    .description("Print a manifest for each Kubernetes CronJob and Job")
    .argument(
      "<file>",
      "a file for kubectl apply, or what kubectl get -o yaml prints; - reads standard input",
    )
    .addHelpText("after", kubernetesExamples)
    .action(async (file: string, options: ReportOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const { reportImport } = await import("../../import/report.ts");
      const { importKubernetes } = await import("@mesh/importers");
      const { readYaml } = await import("../../import/read-yaml.ts");
      const text = await readSource(file, "kubernetes", surroundings);
      const entries = importKubernetes(readYaml(text, file));
      const source = { file, text, timeZone: surroundings.localZone, before: "KUBERNETES START" };
      await reportImport(context, options, { entries, ...source });
    });
}

/** The text of a file, unless it has a format that this importer does not read. */
async function readSource(
  file: string,
  importer: string,
  surroundings: Surroundings,
): Promise<string> {
  const { formatOf } = await import("@mesh/importers");
  const text = await readGivenText(file, surroundings);
  const format = formatOf(text);
  if (format === undefined || format.importer === importer) return text;
  const reader = format.importer === undefined ? "Mesh" : `mesh import ${importer}`;
  const message = `${nameOfGiven(file)} is ${format.name}, which ${reader} cannot import`;
  throw badInput("import.format", message, format.help);
}

async function readCompose(file: string, surroundings: Surroundings) {
  const { readYaml } = await import("../../import/read-yaml.ts");
  const text = await readSource(file, "compose", surroundings);
  const [compose, second] = readYaml(text, file).filter((document) => document !== null);
  if (second !== undefined) {
    const help = "merge them: docker compose config | mesh import compose -";
    throw badInput("import.yaml", `${nameOfGiven(file)} has several documents`, help);
  }
  const directory =
    file === "-" ? undefined : dirname(resolve(surroundings.workingDirectory, file));
  return { text, compose, directory };
}

const importExamples = examples(
  "crontab -l | mesh import crontab - > jobs.yaml",
  "docker compose config | mesh import compose - > jobs.yaml",
  "kubectl get cronjobs -o yaml | mesh import kubernetes - > jobs.yaml",
);

const crontabExamples = examples(
  "crontab -l | mesh import crontab - > jobs.yaml",
  "mesh import crontab /etc/crontab --into jobs",
  "crontab -l | mesh import crontab - --image debian:13 --on host=web-1 | mesh apply -f -",
  "mesh import crontab backup.cron --image debian:13 --folder /srv/photos:ro --folder /backups",
);

const composeExamples = examples(
  "mesh import compose compose.yaml > jobs.yaml",
  "docker compose config | mesh import compose -   # with all variables filled in",
);

const ofeliaExamples = examples(
  "mesh import ofelia config.ini --compose compose.yaml > jobs.yaml",
  "mesh import ofelia /etc/ofelia.conf --ofelia-version 0.3 --tz Europe/Berlin",
);

const kubernetesExamples = examples(
  "kubectl get cronjobs -n reports -o yaml | mesh import kubernetes - > jobs.yaml",
  "mesh import kubernetes cronjob.yaml --into jobs",
);

function withOutput(command: Command): Command {
  return command
    .option("--into <folder>", "write a file for each manifest instead of printing them")
    .option("--count <n>", "number of upcoming start times to compare, 0 to 1000", "3");
}

/** For sources whose commands can be without an image, or belong to one machine. */
function withWork(command: Command): Command {
  return withOutput(command)
    .option("--image <image>", "image for commands that do not specify one")
    .option(...onOption);
}

function withOfelia(command: Command): Command {
  return withWork(command)
    .option("--tz <zone>", "time zone of Ofelia (TZ of its service, else UTC)")
    .option("--ofelia-version <version>", "decides how five fields are read (default: its tag)");
}

function ofeliaOptionsOf(options: ImportFlags, surroundings: Surroundings) {
  const { tz, ofeliaVersion: version } = options;
  if (version !== undefined && !/^v?\d+\.\d/.test(version)) {
    const message = `--ofelia-version: ${JSON.stringify(version)} is not a version`;
    throw badInput("usage.number", message, "give one such as 0.3.22 or 0.4");
  }
  const given = tz === undefined ? undefined : parseZone(tz, surroundings);
  return { ...importOptionsOf(options), given, version };
}

function importOptionsOf({ image, on }: ImportFlags): ImportOptions {
  return {
    image: image ?? exampleImage,
    imageGiven: image !== undefined,
    placement: on?.map(parseConstraint),
  };
}
