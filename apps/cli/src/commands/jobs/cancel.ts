import { isTerminalJob } from "@mesh/jobs";
import type { Command } from "commander";
import { withActiveRuns } from "../../client/job-names.ts";
import { examples } from "../../output/help.ts";
import { oneByOne, type Step } from "../../runtime/batch.ts";
import { contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh cancel`: ends Jobs, and keeps their records. */
export function addCancelCommand(program: Command, s: Surroundings): void {
  program
    .command("cancel")
    .description("Cancel Jobs without retrying them")
    .argument("<job...>", "names or ids of Jobs, or cronjob/NAME for its active runs")
    .addHelpText("after", examples("mesh cancel import-orders"))
    .action(async (names: string[], _: unknown, command: Command) => {
      const context = contextOf(command, s);
      const targets = await withActiveRuns(context, names);
      const steps = targets.map(({ context, name }): Step => {
        const run = async () => {
          const before = await context.client.job(context.namespace, name);
          const data = await context.client.cancelJob(context.namespace, name);
          const { spec, status } = data.state.job;
          const early = isTerminalJob(before.state.job.status) ? "already finished: " : "";
          return { data, lines: [`job/${spec.name} ${early}${status}`] };
        };
        return { name: `job/${name}`, run };
      });
      await oneByOne(context, steps, "cancelled");
    });
}
