import type { Command } from "commander";
import { bareProgram, runCommandLine } from "./runtime/command-line.ts";
import type { Surroundings } from "./runtime/surroundings.ts";

type AddCommands = (
  program: Command,
  surroundings: Surroundings,
  wholeProgram: () => Promise<Command>,
) => void;

/**
 * The commands by help group, with the file that adds them. Each group has its own folder. Only
 * the requested command's file is loaded, which keeps startup fast.
 */
const commandFiles: Readonly<Record<string, Readonly<Record<string, () => Promise<AddCommands>>>>> =
  {
    "Local commands:": {
      dev: async () => (await import("./commands/local/dev.ts")).addDevCommand,
      dashboard: async () => (await import("./commands/local/dashboard.ts")).addDashboardCommand,
      cron: async () => (await import("./commands/local/cron.ts")).addCronCommand,
      validate: async () => (await import("./commands/local/validate.ts")).addValidateCommand,
      simulate: async () => (await import("./commands/local/simulate.ts")).addSimulateCommand,
      import: async () => (await import("./commands/local/import.ts")).addImportCommand,
      render: async () => (await import("./commands/local/render.ts")).addRenderCommand,
      "completion complete": async () =>
        (await import("./commands/local/completion.ts")).addCompletionCommands,
      version: async () => (await import("./commands/local/version.ts")).addVersionCommand,
    },
    "Jobs and schedules:": {
      run: async () => (await import("./commands/jobs/run.ts")).addRunCommand,
      "apply create": async () => (await import("./commands/jobs/apply.ts")).addApplyCommands,
      diff: async () => (await import("./commands/jobs/diff.ts")).addDiffCommand,
      delete: async () => (await import("./commands/jobs/delete.ts")).addDeleteCommand,
      "trigger rerun backfill": async () =>
        (await import("./commands/jobs/manual-runs.ts")).addExtraRunCommands,
      "suspend resume": async () => (await import("./commands/jobs/suspend.ts")).addSuspendCommands,
      cancel: async () => (await import("./commands/jobs/cancel.ts")).addCancelCommand,
    },
    "Inspection and troubleshooting:": {
      status: async () => (await import("./commands/inspect/status.ts")).addStatusCommand,
      next: async () => (await import("./commands/inspect/next.ts")).addNextCommand,
      get: async () => (await import("./commands/inspect/get.ts")).addGetCommand,
      describe: async () => (await import("./commands/inspect/describe.ts")).addDescribeCommand,
      "why explain": async () => (await import("./commands/inspect/why.ts")).addWhyCommand,
      logs: async () => (await import("./commands/inspect/logs.ts")).addLogsCommand,
      watch: async () => (await import("./commands/inspect/watch.ts")).addWatchCommand,
    },
    "Nodes and administration:": {
      context: async () => (await import("./commands/admin/context.ts")).addContextCommand,
      "node cordon uncordon drain": async () =>
        (await import("./commands/admin/nodes.ts")).addNodeCommands,
      "assign unassign": async () =>
        (await import("./commands/admin/modules.ts")).addModuleCommands,
      namespace: async () => (await import("./commands/admin/namespaces.ts")).addNamespaceCommands,
      secret: async () => (await import("./commands/admin/secrets.ts")).addSecretCommands,
      notify: async () => (await import("./commands/admin/notify.ts")).addNotifyCommands,
      backup: async () => (await import("./commands/admin/backup.ts")).addBackupCommand,
    },
  };

/**
 * The commands that stop when the reader of their output has gone: those that only read, and those
 * that run something in the foreground. Every other command finishes its work.
 */
const stopsWithReader: ReadonlySet<string> = new Set([
  "cron",
  "validate",
  "simulate",
  "render",
  "completion",
  "complete",
  "version",
  "diff",
  "status",
  "next",
  "get",
  "describe",
  "why",
  "explain",
  "logs",
  "watch",
  "run",
  "dev",
  "dashboard",
]);

/**
 * Runs one `mesh` command line (without the program's name) and resolves with its exit code: 0 for
 * success, 2 for invalid input (nothing was stored), 1 for any other error.
 */
export function runMesh(argv: readonly string[], surroundings: Surroundings): Promise<number> {
  return runCommandLine(argv, surroundings, (program) => {
    const [name = ""] = program.parseOptions([...argv]).operands;
    if (stopsWithReader.has(name)) surroundings.stopWithReader?.();
    return addCommands(program, surroundings, name);
  });
}

/** The program with all its commands, for help, completion and tests. */
export async function wholeProgram(surroundings: Surroundings): Promise<Command> {
  const program = bareProgram(surroundings);
  await addCommands(program, surroundings);
  return program;
}

/** Adds the command of this name with those of its file, or all of them for any other word. */
async function addCommands(
  program: Command,
  surroundings: Surroundings,
  asked = "",
): Promise<void> {
  const files = Object.entries(commandFiles).flatMap(([group, byNames]) =>
    Object.entries(byNames).map(([names, load]) => ({ group, names: names.split(" "), load })),
  );
  const found = files.filter(({ names }) => names.includes(asked));
  for (const { group, load } of found.length === 0 ? files : found) {
    const add = await load();
    program.commandsGroup(group);
    add(program, surroundings, () => wholeProgram(surroundings));
  }
}
