import type { Command } from "commander";
import { CommandError, cannot } from "../../errors/command-error.ts";
import { examples } from "../../output/help.ts";
import { printable } from "../../output/paint.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh notify test`: whether the server's webhooks work. */
export function addNotifyCommands(program: Command, s: Surroundings): void {
  program
    .command("notify")
    .description("Test the server's webhooks")
    .command("test")
    .description("Have the server send a test notification to every receiver")
    .addHelpText("after", examples("mesh notify test"))
    .action(async (_: unknown, command: Command) => {
      const context = contextOf(command, s);
      const { receivers } = await context.client.testNotification();
      if (receivers.length === 0) {
        const help = "set MESH_NOTIFY_URL in the server's environment, and restart the server";
        throw cannot("notify.no-receiver", "the server has no webhook receiver", help);
      }
      show(context, { receivers }, () =>
        receivers.map(({ receiver, format, isDelivered, reason = "" }) => {
          const result = isDelivered
            ? context.paint("delivered", "green")
            : `${context.paint("failed", "red")}: ${printable(reason)}`;
          return `${printable(`${receiver} (${format})`)} ${result}`;
        }),
      );
      const failed = receivers.filter(({ isDelivered }) => !isDelivered).length;
      if (failed === 0) return;
      throw new CommandError({
        exitCode: 1,
        code: "notify.failed",
        message: `the test failed for ${failed} of ${receivers.length} receivers`,
        help:
          "check that the server can reach the receiver; after correcting its URL, format or " +
          "secret (MESH_NOTIFY_URL, or notify in the file), restart the server",
      });
    });
}
