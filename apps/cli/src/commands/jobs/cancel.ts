import { isTerminalJob } from "@mesh/jobs";
import type { Command } from "commander";
import { withActiveRuns } from "../../client/job-names.ts";
import { allContainers, findContainer, parseRunId } from "../../client/module-containers.ts";
import { badInput } from "../../errors/command-error.ts";
import { isNotFound } from "../../errors/report.ts";
import { examples } from "../../output/help.ts";
import { oneByOne, type Step, type StepResult } from "../../runtime/batch.ts";
import { type Context, contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** A module's container, or one run of it. */
interface StepTarget {
  readonly module: string;
  readonly container?: string;
  readonly runId?: string;
}

/** `mesh cancel`: ends Jobs and runs of scheduled steps, and keeps their records. */
export function addCancelCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("cancel")
    .description("Cancel Jobs without retrying them, or the runs of scheduled steps")
    .argument(
      "<job...>",
      "Jobs, cronjob/NAME for its unfinished runs, or a step as MODULE/CONTAINER",
    )
    .option("--node <node>", "the node of a step that runs on several")
    .addHelpText(
      "after",
      examples("mesh cancel import-orders", "mesh cancel shop/sweep --node web-1"),
    )
    .action(async (names: string[], { node }: { node?: string }, command: Command) => {
      const outer = contextOf(command, surroundings);
      const steps: Step[] = [];
      for (const { context, name } of await withActiveRuns(outer, names)) {
        const target = await findStep(context, name);
        if (target !== undefined) {
          steps.push({ name, run: () => cancelStep(context, target, node) });
          continue;
        }
        if (node !== undefined) {
          const help = "name the step as MODULE/CONTAINER, or leave out --node";
          throw badInput("usage.name", `--node is for a module's step, not for ${name}`, help);
        }
        steps.push({ name: `job/${name}`, run: () => cancelJob(context, name) });
      }
      await oneByOne(outer, steps, "cancelled");
    });
}

async function cancelJob(context: Context, name: string): Promise<StepResult> {
  const { client, namespace } = context;
  const before = await client.job(namespace, name).catch(async (error: unknown) => {
    const found = isNotFound(error) && findContainer(await allContainers(client), name);
    if (!found) throw error;
    const help = `name it with its module: ${context.lineFor(`cancel ${found.path}`)}`;
    throw badInput("usage.name", `${name} is a module's container, not a Job`, help);
  });
  const data = await client.cancelJob(namespace, name);
  const { spec, status } = data.state.job;
  const early = isTerminalJob(before.state.job.status) ? "already finished: " : "";
  return { data, lines: [`job/${spec.name} ${early}${status}`] };
}

/** What `MODULE/CONTAINER` or a run's id means, if that module exists. */
async function findStep({ client }: Context, name: string): Promise<StepTarget | undefined> {
  const [, ofPath, container] = /^([^/]+)\/([^/]+)$/.exec(name) ?? [];
  const module = ofPath ?? parseRunId(name)?.module;
  if (module === undefined) return undefined;
  if (!(await client.modules()).some((one) => one.module === module)) return undefined;
  return container === undefined ? { module, runId: name } : { module, container };
}

async function cancelStep(
  { client }: Context,
  { module, ...selector }: StepTarget,
  node: string | undefined,
): Promise<StepResult> {
  const data = await client.cancelModuleRun(module, { ...selector, node });
  const run = "runId" in data.record ? data.record.runId : "its run";
  const when = `node ${data.node} stops ${run} after its next heartbeat`;
  return { data, lines: [`${module}/${data.container} cancelled: ${when}`] };
}
