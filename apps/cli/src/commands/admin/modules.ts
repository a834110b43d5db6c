import type { Command } from "commander";
import { nameOf } from "../../client/names.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh assign`, `mesh unassign`: which nodes have a module. */
export function addModuleCommands(program: Command, surroundings: Surroundings): void {
  program
    .command("assign")
    .description("Assign a module to a node")
    .argument("<module>", "the module's name")
    .requiredOption("--node <node>", "the node's name")
    .addHelpText("after", examples("mesh assign kometa --node web-1"))
    .action(async (word: string, options: { node: string }, command: Command) => {
      const context = contextOf(command, surroundings);
      const module = nameOf(context, word, "modules");
      const node = nameOf(context, options.node, "nodes");
      const view = await context.client.assignModule(module, node);
      show(context, view, () => [`module/${module} assigned to ${node}`]);
    });
  program
    .command("unassign")
    .description("Unassign a module from a node and stop its containers")
    .argument("<module>", "the module's name")
    .requiredOption("--node <node>", "the node's name")
    .addHelpText("after", examples("mesh unassign kometa --node web-1"))
    .action(async (word: string, options: { node: string }, command: Command) => {
      const context = contextOf(command, surroundings);
      const module = nameOf(context, word, "modules");
      const node = nameOf(context, options.node, "nodes");
      const view = await context.client.unassignModule(module, node);
      show(context, view, () => [`module/${module} unassigned from ${node}`]);
    });
}
