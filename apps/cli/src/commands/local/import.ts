import { resolve } from "node:path";
import { type Command, Option } from "commander";
import type { ImportFlags } from "../../import/options.ts";
import { several } from "../../input/options.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";
import { load, readSource, withCommon, withVolumes, withWork } from "./import-common.ts";
import { addCompose, addOfelia } from "./import-ofelia.ts";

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
    .description("Print a CronJob for each line of a crontab; needs --on or --image")
    .argument("<file>", "a crontab; - reads standard input")
    .option("--system", "each line names a user, as in /etc/crontab (default: detected)")
    .option("--no-system", "no line names a user, as in the output of crontab -l")
    .option("--tz <zone>", "time zone of the crontab's machine (default: local)")
    .option("--user <name>", "whose crontab it is, or whose lines to take from a system crontab")
    .addOption(
      new Option(
        "--agent-user",
        "run the lines as the user of the node's agent, unless that is root",
      ).conflicts(["user", "runAs", "image"]),
    )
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

const importExamples = examples(
  "crontab -l | mesh import crontab - --on host=web-1 --user joe > jobs.yaml",
  "docker compose --profile '*' config | mesh import compose - > jobs.yaml",
  "kubectl get cronjobs -o yaml | mesh import kubernetes - > jobs.yaml",
);

const crontabExamples = examples(
  "crontab -l | mesh import crontab - --on host=web-1 --user joe > jobs.yaml",
  "mesh import crontab /etc/crontab --on host=web-1 --into jobs",
  "crontab -l | mesh import crontab - --on host=web-1 --agent-user | mesh apply -f -",
  "mesh import crontab docker/crontab --image shop:1 --cron supercronic --accept /app",
  "mesh import crontab backup.cron --image debian:13 --cron debian --folder /srv/photos:ro",
);

const kubernetesExamples = examples(
  "kubectl get cronjobs -n reports -o yaml | mesh import kubernetes - > jobs.yaml",
  "mesh import kubernetes cronjob.yaml configmap.yaml --into jobs",
  "mesh import kubernetes backup.yaml --volume uploads=/srv/uploads --run-as 1000:1000",
);
