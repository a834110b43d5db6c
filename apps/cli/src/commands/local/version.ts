import { staleZonesWarning } from "@mesh/zones";
import type { Command } from "commander";
import packageFile from "../../../package.json" with { type: "json" };
import { examples } from "../../output/help.ts";
import { fieldLines } from "../../output/table.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** The version of everything that decides: the program, Node.js, and the zone data in use. */
export function addVersionCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("version")
    .description("Print the versions of mesh, Node.js and the time zone data in use")
    .option("--with-server", "also show the server's versions")
    .addHelpText("after", examples("mesh version --with-server"))
    .action(async (options: { withServer?: boolean }, command: Command) => {
      const context = contextOf(command, surroundings);
      const own = {
        mesh: packageFile.version,
        node: surroundings.nodeVersion,
        zoneData: surroundings.zones.version,
        localZone: surroundings.localZone,
      };
      const stale = staleZonesWarning(surroundings.zones, surroundings.now());
      if (stale) surroundings.terminal.err(`warning: ${stale.message}\nhelp: ${stale.help}`);
      const server = options.withServer === true ? await context.client.health() : undefined;
      show(context, server === undefined ? own : { ...own, server }, () =>
        fieldLines(
          [
            ["mesh", own.mesh],
            ["node", own.node],
            ["zone data", own.zoneData],
            ["your zone", own.localZone],
            ["server", server?.version],
            ["server zone data", server?.zoneData],
          ],
          context.paint,
        ),
      );
    });
}
