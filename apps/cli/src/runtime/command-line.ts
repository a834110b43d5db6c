import { Command, Help, Option } from "commander";
import packageFile from "../../package.json" with { type: "json" };
import { failureLines, formatFailure, hideDatabaseUrl } from "../errors/report.ts";
import { paintFor } from "../output/paint.ts";
import { defaultServer } from "./command-context.ts";
import type { Surroundings } from "./surroundings.ts";

export const version = packageFile.version;

/** Runs `argv` on the commands of `addCommands`, prints any error, and returns the exit code. */
export async function runCommandLine(
  argv: readonly string[],
  surroundings: Surroundings,
  addCommands: (program: Command) => Promise<void> | void,
): Promise<number> {
  const program = bareProgram(surroundings);
  try {
    await addCommands(program);
    if (argv.length === 0) program.outputHelp();
    else await program.parseAsync([...argv], { from: "user" });
    return 0;
  } catch (error) {
    const formatted = formatFailure(error, paintFor(surroundings.terminal));
    const json = program.opts<{ output?: string }>().output === "json";
    if (json && formatted.data !== undefined)
      surroundings.terminal.err(JSON.stringify(formatted.data, undefined, 2));
    else for (const line of formatted.lines) surroundings.terminal.err(line);
    return formatted.exitCode;
  }
}

/** The program with its global options, and no commands. */
export function bareProgram(surroundings: Surroundings): Command {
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
      writeOut: (text) => surroundings.terminal.out(text.replace(/\n$/, "")),
      writeErr: (text) => surroundings.terminal.err(text.replace(/\n$/, "")),
      outputError: (text, write) => {
        const message = hideDatabaseUrl(text.trim().replace(/^error: /, ""));
        for (const line of failureLines(message, undefined, paintFor(surroundings.terminal)))
          write(line);
      },
    })
    .showHelpAfterError("help: add --help for usage");
}
