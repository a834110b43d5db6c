import type { Command } from "commander";
import { nameOf } from "../../client/names.ts";
import { examples } from "../../output/help.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh namespace`: where Jobs and CronJobs have their names. */
export function addNamespaceCommands(program: Command, surroundings: Surroundings): void {
  const namespace = program.command("namespace").description("Create and list namespaces");
  namespace
    .command("create")
    .description("Create a namespace if it does not exist")
    .argument("<name>", "a DNS-1123 label: lower-case letters, digits, hyphens")
    .addHelpText(
      "after",
      examples("mesh namespace create reports", "mesh get jobs --namespace reports"),
    )
    .action(async (word: string, _: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const name = nameOf(context, word, "namespaces");
      await context.client.createNamespace(name);
      show(context, { name }, () => [`namespace/${name} is ready`]);
    });
  namespace
    .command("list")
    .description("List namespaces")
    .addHelpText("after", examples("mesh namespace list"))
    .action(async (_: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const names = await context.client.namespaces();
      show(context, names, () => names);
    });
}
