import type { Command } from "commander";
import { Option } from "commander";
import { exampleImage } from "../../dev/example.ts";
import type { EngineChoice } from "../../dev/options.ts";
import { engineChoices } from "../../dev/options.ts";
import { parseCount } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface TypedOptions {
  readonly port: string;
  readonly engine: EngineChoice;
  readonly image: string;
}

/** `mesh dev`: the whole of Mesh in one process, with an example at work. */
export function addDevCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("dev")
    .description("Run a local server and node with example workloads")
    .option("--port <n>", "loopback port of the server, 0 for any", "7373")
    .addOption(
      new Option("--engine <kind>", "container engine; auto detects one")
        .choices(engineChoices)
        .default("auto"),
    )
    .option("--image <reference>", "image of the example, pinned by digest", exampleImage)
    .addHelpText("after", "\nState is stored in ./.mesh; delete that folder to reset it.")
    .addHelpText("after", examples("mesh dev", "mesh dev --port 7374 --engine docker"))
    .action(async (options: TypedOptions, command: Command) => {
      const bounds = { least: 0, most: 65_535, usual: 7374 };
      const port = parseCount(options.port, { option: "--port", ...bounds });
      // Loaded only here: no other command needs a server and an agent.
      const { runDev } = await import("../../dev/session.ts");
      await runDev(contextOf(command, surroundings), {
        port,
        engine: options.engine,
        image: options.image,
      });
    });
}
