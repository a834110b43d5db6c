import { Command, Help, Option } from "commander";
import packageFile from "../package.json" with { type: "json" };
import { failureLines, hideDatabaseUrl, tellFailure } from "./errors/report.ts";
import { paintFor } from "./output/paint.ts";
import { defaultServer } from "./runtime/command-context.ts";
import type { Surroundings } from "./runtime/surroundings.ts";

export const version = packageFile.version;

type AddCommands = (
  program: Command,
  s: Surroundings,
  wholeProgram: () => Promise<Command>,
) => void;

/**
 * Every command, by what it is for, and the file that adds it. A command line loads one of these
 * files, so that an answer that needs no server comes at once.
 */
const commandFiles: Readonly<Record<string, Readonly<Record<string, () => Promise<AddCommands>>>>> =
  {
    "Local commands:": {
      dev: async () => (await import("./commands/dev.ts")).addDevCommand,
      dashboard: async () => (await import("./commands/dashboard.ts")).addDashboardCommand,
      cron: async () => (await import("./commands/cron.ts")).addCronCommand,
      validate: async () => (await import("./commands/validate.ts")).addValidateCommand,
      simulate: async () => (await import("./commands/simulate.ts")).addSimulateCommand,
      import: async () => (await import("./commands/import.ts")).addImportCommand,
      render: async () => (await import("./commands/render.ts")).addRenderCommand,
      "completion complete": async () =>
        (await import("./commands/completion.ts")).addCompletionCommands,
      version: async () => (await import("./commands/version.ts")).addVersionCommand,
    },
    "Jobs and schedules:": {
      run: async () => (await import("./commands/run.ts")).addRunCommand,
      "apply create": async () => (await import("./commands/apply.ts")).addApplyCommands,
      diff: async () => (await import("./commands/diff.ts")).addDiffCommand,
      delete: async () => (await import("./commands/delete.ts")).addDeleteCommand,
      "trigger rerun backfill": async () =>
        (await import("./commands/manual-runs.ts")).addExtraRunCommands,
      "suspend resume": async () => (await import("./commands/suspend.ts")).addSuspendCommands,
      cancel: async () => (await import("./commands/cancel.ts")).addCancelCommand,
    },
    "Inspection and troubleshooting:": {
      status: async () => (await import("./commands/status.ts")).addStatusCommand,
      next: async () => (await import("./commands/next.ts")).addNextCommand,
      get: async () => (await import("./commands/get.ts")).addGetCommand,
      describe: async () => (await import("./commands/describe.ts")).addDescribeCommand,
      "why explain": async () => (await import("./commands/why.ts")).addWhyCommand,
      logs: async () => (await import("./commands/logs.ts")).addLogsCommand,
      watch: async () => (await import("./commands/watch.ts")).addWatchCommand,
    },
    "Nodes and administration:": {
      context: async () => (await import("./commands/context.ts")).addContextCommand,
      "node cordon uncordon drain": async () =>
        (await import("./commands/nodes.ts")).addNodeCommands,
      "assign unassign": async () => (await import("./commands/modules.ts")).addModuleCommands,
      namespace: async () => (await import("./commands/namespaces.ts")).addNamespaceCommands,
      secret: async () => (await import("./commands/secrets.ts")).addSecretCommands,
      backup: async () => (await import("./commands/backup.ts")).addBackupCommand,
    },
  };

/**
 * Runs one `mesh` command line (without the program's name) and resolves with its exit code:
 * 0 done, 2 bad input (what to mend is told, nothing was stored), 1 anything else.
 */
export async function runMesh(argv: readonly string[], s: Surroundings): Promise<number> {
  const program = bareProgram(s);
  try {
    await addCommands(program, s, program.parseOptions([...argv]).operands[0]);
    if (argv.length === 0) program.outputHelp();
    else await program.parseAsync([...argv], { from: "user" });
    return 0;
  } catch (error) {
    const told = tellFailure(error, paintFor(s.terminal));
    const json = program.opts<{ output?: string }>().output === "json";
    if (json && told.data !== undefined) s.terminal.err(JSON.stringify(told.data, undefined, 2));
    else for (const line of told.lines) s.terminal.err(line);
    return told.exitCode;
  }
}

/** The whole program, to be looked at: for the help, completion and tests. */
export async function wholeProgram(s: Surroundings): Promise<Command> {
  const program = bareProgram(s);
  await addCommands(program, s);
  return program;
}

/** Adds the command of this name with those of its file, or all of them for any other word. */
async function addCommands(program: Command, s: Surroundings, asked = ""): Promise<void> {
  const files = Object.entries(commandFiles).flatMap(([group, byNames]) =>
    Object.entries(byNames).map(([names, load]) => ({ group, names: names.split(" "), load })),
  );
  const found = files.filter(({ names }) => names.includes(asked));
  for (const { group, load } of found.length === 0 ? files : found) {
    const add = await load();
    program.commandsGroup(group);
    add(program, s, () => wholeProgram(s));
  }
}

function bareProgram(s: Surroundings): Command {
  return new Command("mesh")
    .description("Run and schedule Jobs on a fleet of machines")
    .version(version, "-V, --version")
    .option("--server <url>", `server URL (default: MESH_SERVER or ${defaultServer})`)
    .option("--token <token>", "operator's token (MESH_TOKEN)")
    .option("--context <name>", "context to use (default: MESH_CONTEXT)")
    .option(
      "-n, --namespace <name>",
      "namespace of Jobs and CronJobs (MESH_NAMESPACE, else default)",
    )
    .addOption(new Option("-o, --output <form>", "output format").choices(["text", "json"]))
    .exitOverride()
    .showSuggestionAfterError(true)
    .configureHelp({
      showGlobalOptions: true,
      optionDescription: (option) =>
        new Help().optionDescription(option).replace(/ \(default: (?:false|\[\])\)$/, ""),
    })
    .configureOutput({
      writeOut: (text) => s.terminal.out(text.replace(/\n$/, "")),
      writeErr: (text) => s.terminal.err(text.replace(/\n$/, "")),
      outputError: (text, write) => {
        const message = hideDatabaseUrl(text.trim().replace(/^error: /, ""));
        for (const line of failureLines(message, undefined, paintFor(s.terminal))) write(line);
      },
    })
    .showHelpAfterError("help: add --help for usage");
}
