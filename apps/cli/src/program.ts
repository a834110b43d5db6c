import type { Command } from "commander";
import { bareProgram, runCommandLine } from "./runtime/command-line.ts";
import type { Surroundings } from "./runtime/surroundings.ts";

type AddCommands = (
  program: Command,
  s: Surroundings,
  wholeProgram: () => Promise<Command>,
) => void;

/**
 * The commands by help group, with the file that adds them. Only the requested command's file is
 * loaded, which keeps startup fast.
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
      notify: async () => (await import("./commands/notify.ts")).addNotifyCommands,
      backup: async () => (await import("./commands/backup.ts")).addBackupCommand,
    },
  };

/**
 * Runs one `mesh` command line (without the program's name) and resolves with its exit code: 0 for
 * success, 2 for invalid input (nothing was stored), 1 for any other error.
 */
export function runMesh(argv: readonly string[], s: Surroundings): Promise<number> {
  return runCommandLine(argv, s, (program) =>
    addCommands(program, s, program.parseOptions([...argv]).operands[0]),
  );
}

/** The program with all its commands, for help, completion and tests. */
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
