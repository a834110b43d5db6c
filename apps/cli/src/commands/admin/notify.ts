import type { ReceiverResult } from "@mesh/protocol";
import type { Command } from "commander";
import { CommandError, cannot } from "../../errors/command-error.ts";
import { examples } from "../../output/help.ts";
import { printable } from "../../output/paint.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

type Delivery = Pick<ReceiverResult, "isDelivered" | "reason">;

/** `mesh notify test`: whether the server's webhooks and heartbeat work. */
export function addNotifyCommands(program: Command, surroundings: Surroundings): void {
  program
    .command("notify")
    .description("Test the server's webhooks and heartbeat")
    .command("test")
    .description("Have the server send a test notification to every receiver, and a heartbeat")
    .addHelpText("after", examples("mesh notify test"))
    .action(async (_: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const { receivers, heartbeat } = await context.client.testNotification();
      const lineOf = (name: string, { isDelivered, reason = "" }: Delivery): string => {
        const result = isDelivered
          ? context.paint("delivered", "green")
          : `${context.paint("failed", "red")}: ${printable(reason)}`;
        return `${printable(name)} ${result}`;
      };
      if (receivers.length > 0 || heartbeat) {
        show(context, { receivers, ...(heartbeat && { heartbeat }) }, () => [
          ...receivers.map((one) => lineOf(`${one.receiver} (${one.format})`, one)),
          ...(heartbeat ? [lineOf("heartbeat", heartbeat)] : []),
        ]);
      }
      if (receivers.length === 0) {
        const help = "set MESH_NOTIFY_URL in the server's environment, and restart the server";
        throw cannot("notify.no-receiver", "the server has no webhook receiver", help);
      }
      const failed = receivers.filter(({ isDelivered }) => !isDelivered).length;
      if (failed === 0) {
        if (heartbeat?.isDelivered !== false) return;
        const message = "the monitor did not accept the heartbeat";
        const help = "correct MESH_HEARTBEAT_URL, and restart the server";
        throw new CommandError({ exitCode: 1, code: "notify.failed", message, help });
      }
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
