import { scheduleOfRun } from "@mesh/concurrency/internal";
import type { ContainerRunView, CronJobView, DecisionView, JobView } from "@mesh/protocol";
import type { Command } from "commander";
import {
  findScheduled,
  type ModuleContainer,
  parseRunId,
  scheduledOf,
} from "../../client/module-containers.ts";
import { parseNameOrContainer } from "../../client/names.ts";
import { containerRunText, scheduledContainerLines } from "../../describe/container-runs.ts";
import { decisionLines, heldLines } from "../../describe/cron-job.ts";
import { whyText } from "../../describe/job.ts";
import { pauseLines } from "../../describe/pause.ts";
import { cannot } from "../../errors/command-error.ts";
import { isNotFound } from "../../errors/report.ts";
import { parseCount } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { printable, printableLine } from "../../output/paint.ts";
import { utcText } from "../../output/times.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** `mesh why`: what was decided, and why. */
export function addWhyCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("why")
    .alias("explain")
    .description("Explain the recent occurrences of a CronJob or scheduled container")
    .argument("<cronjob>", "the name of a CronJob, run, Job, module or module/container")
    .option("--limit <n>", "how many decisions, newest first, 1 to 100", "5")
    .addHelpText(
      "after",
      examples(
        "mesh why nightly-report",
        "mesh why nightly-report-202612170200",
        "mesh why shop/sweep",
      ),
    )
    .action(async (word: string, options: { limit: string }, command: Command) => {
      const kinds = ["cronjobs", "jobs", "modules"] as const;
      const named = await parseNameOrContainer(contextOf(command, surroundings), word, kinds);
      const { context, resource, name } = named;
      const limit = parseCount(options.limit, { option: "--limit", least: 1, most: 100 });
      const { client, namespace } = context;
      if (resource === "modules") return showModule(context, name, limit);
      const run = parseRunId(name);
      if (run !== undefined) return showContainerRun(context, { ...run, runId: name });
      const { pause } = await client.about();
      const pauseWarning = () => pauseLines(context, pause);
      const occurrence = resource === "cronjobs" ? undefined : await occurrenceOf(context, name);
      if (occurrence !== undefined) {
        const details = await client
          .why(namespace, occurrence.schedule, { at: occurrence.at })
          .catch(noneIfNotFound);
        // A run outlives its CronJob.
        if (details === undefined) return showOther(context, name, limit);
        return show(context, details, () => [...pauseWarning(), ...factLines(details.why)]);
      }
      if (resource === "jobs") return showJob(context, await client.job(namespace, name));
      const asked = client.decisions(namespace, name, { limit });
      const decisions = await (resource === "cronjobs" ? asked : asked.catch(noneIfNotFound));
      if (decisions === undefined) return showOther(context, name, limit);
      if (decisions.length === 0) {
        // A deleted CronJob's decisions stay; one that never was has none.
        const schedule = await client.cronJob(namespace, name);
        return show(context, decisions, () => [
          ...pauseWarning(),
          ...undecided(context, name, schedule),
        ]);
      }
      const details = context.json ? [] : await runDetails(context, name, decisions);
      const current = await client.cronJob(namespace, name).catch(noneIfNotFound);
      show(context, decisions, () => [
        ...pauseWarning(),
        ...(current ? heldLines(current) : []),
        ...decisionLines(context, decisions, details),
      ]);
    });
}

const noneIfNotFound = (error: unknown): undefined => {
  if (!isNotFound(error)) throw error;
};

/**
 * A Job that no schedule decided on, such as a triggered run; scheduled containers; or that there
 * is no such CronJob.
 */
async function showOther(context: Context, name: string, limit: number): Promise<void> {
  const { client, namespace } = context;
  const view = await client.job(namespace, name).catch(noneIfNotFound);
  if (view !== undefined) return showJob(context, view);
  const containers = await findScheduled(client, name);
  if (containers.length > 0) return showContainers(context, containers, limit);
  await client.cronJob(namespace, name);
}

async function showModule(context: Context, name: string, limit: number): Promise<void> {
  return showContainers(context, await scheduledOf(context.client, name), limit);
}

async function showJob(context: Context, view: JobView): Promise<void> {
  const { client, namespace } = context;
  const { job } = view.state;
  const [last] = await client.tasks(namespace, { job: job.id, limit: 1 });
  const why = whyText(view, last);
  const { scheduleName, origin } = view.origin ?? {};
  const asked =
    scheduleName === undefined || origin === "schedule"
      ? ""
      : `; started manually for cronjob/${scheduleName}`;
  show(context, view, () => [
    `job/${job.spec.name} is ${job.status}${asked}${why === undefined ? "" : `: ${why}`}`,
    `  its attempts: ${context.lineFor(`describe job ${job.spec.name}`)}`,
  ]);
}

async function showContainers(
  context: Context,
  containers: readonly ModuleContainer[],
  limit: number,
): Promise<void> {
  const nodes = await context.client.nodes();
  const histories = await Promise.all(
    containers.map(({ module, resource }) =>
      containerRuns(context, { module, container: resource.name, limit }),
    ),
  );
  show(context, histories.flat(), () =>
    containers.flatMap((one, i) =>
      scheduledContainerLines(context, one, { runs: histories[i] ?? [], nodes }),
    ),
  );
}

/** How many of a module's last runs on a node are searched for an id. */
const SEARCHED_RUNS = 10_000;

async function showContainerRun(
  context: Context,
  { runId, module, node }: Readonly<Record<"runId" | "module" | "node", string>>,
): Promise<void> {
  const runs = await containerRuns(context, { module, node, limit: SEARCHED_RUNS });
  const run = runs.find(({ record }) => "runId" in record && record.runId === runId);
  if (run === undefined) {
    const help = `${context.lineFor(`get runs --module ${printable(module)}`)} lists them`;
    throw cannot("not-found", `no recent run has the id ${printable(runId)}`, help);
  }
  show(context, run, () => [
    printableLine(`${module}/${run.container} at ${containerRunText(run)}`),
  ]);
}

async function containerRuns(
  { client }: Context,
  filter: Parameters<Context["client"]["runs"]>[0],
): Promise<readonly ContainerRunView[]> {
  return (await client.runs(filter)).filter((run) => run.kind === "container");
}

/** The schedule and the occurrence in a run's name (D10), or its Job if that is kept. */
async function occurrenceOf(
  { client, namespace }: Context,
  run: string,
): Promise<{ readonly schedule: string; readonly at: string } | undefined> {
  const named = scheduleOfRun(run);
  const stamp = run.slice(run.lastIndexOf("-") + 1).replace("s", ":");
  const at = stamp.replace(/(....)(..)(..)(..)(.*)/, "$1-$2-$3T$4:$5Z");
  if (named === undefined || Number.isNaN(Date.parse(at))) return undefined;
  // The name of a rerun has a suffix.
  const job = await client.job(namespace, run).catch((error: unknown) => {
    if (isNotFound(error)) return undefined;
    throw error;
  });
  return { schedule: job?.origin?.scheduleName ?? named, at };
}

/** One fact a line: what became of the occurrence, then what became of its runs. */
const factLines = (why: string): readonly string[] =>
  printable(why)
    .split("; ")
    .map((fact, i) => (i === 0 ? fact : `  ${fact}`));

/** How many runs are queried for their wait reasons and outcomes. */
const ASKED = 20;

async function runDetails(
  { client, namespace }: Context,
  name: string,
  decisions: readonly DecisionView[],
): Promise<readonly string[]> {
  const created = decisions.flatMap(({ decision }) =>
    decision.outcomes.flatMap((one) => (one.outcome === "create" ? [one.at] : [])),
  );
  const asked = created.slice(0, ASKED).map(async (at) => {
    const { why } = await client.why(namespace, name, { at: new Date(at).toISOString() });
    return printableLine(why);
  });
  // Of a deleted CronJob only the decisions are left.
  return Promise.all(asked).catch(() => []);
}

function undecided({ lineFor }: Context, name: string, view: CronJobView): readonly string[] {
  // A decision that only holds occurrences is not stored.
  if (view.held !== undefined) return heldLines(view);
  const { nextAt } = view;
  const next = nextAt === undefined ? "" : `; its next occurrence is ${utcText(nextAt)}`;
  const runs = lineFor(`get runs --schedule ${name}`);
  return [
    `cronjob/${name} has no decisions yet: nothing has come due${next}`,
    `  manually triggered runs are listed by: ${runs}`,
  ];
}
