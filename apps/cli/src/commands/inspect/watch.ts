import type { Command } from "commander";
import { createRetry } from "../../client/retry.ts";
import { followEvents, newestEvent } from "../../follow/events.ts";
import { createNarrator } from "../../follow/narrator.ts";
import { examples } from "../../output/help.ts";
import { jsonText } from "../../output/paint.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh watch`: what happens on the server, line by line as it happens, until Ctrl-C. */
export function addWatchCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("watch")
    .description("Stream events and Job output")
    .addHelpText("after", examples("mesh watch", "mesh watch -o json"))
    .action(async (_: unknown, command: Command) => {
      const context = contextOf(command, surroundings);
      const { client, paint, reader } = context;
      const print = surroundings.terminal.out;
      const leaving = new AbortController();
      const asked = surroundings.stopAsked().then(() => leaving.abort());
      const after = await newestEvent(client);
      const narrator = createNarrator({
        client,
        print,
        terminal: surroundings.terminal,
        paint,
        reader,
        now: surroundings.now,
      });
      const following = followEvents(client, {
        after,
        signal: leaving.signal,
        onEvent: async (event) => {
          if (context.json) print(jsonText(event));
          else await narrator.onEvent(event);
        },
        // A restart of the server loses nothing: its events are read on from the last one seen.
        ask: createRetry(context),
      });
      await Promise.race([following, asked]);
    });
}
