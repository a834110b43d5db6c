import { scheduleOfRun } from "@mesh/concurrency";
import type { CronJobView, DecisionView } from "@mesh/protocol";
import type { Command } from "commander";
import { decisionLines } from "../describe/cron-job.ts";
import { whyText } from "../describe/job.ts";
import { pauseLines } from "../describe/pause.ts";
import { isNotFound } from "../errors/report.ts";
import { parseCount } from "../input/instants.ts";
import { examples } from "../output/help.ts";
import { printable, printableLine } from "../output/paint.ts";
import { utcText } from "../output/times.ts";
import { type Context, contextOf, show } from "../runtime/command-context.ts";
import type { Surroundings } from "../runtime/surroundings.ts";

/** `mesh why`: what was decided, and why. */
export function addWhyCommand(program: Command, s: Surroundings): void {
  program
    .command("why")
    .alias("explain")
    .description("Explain a CronJob's recent scheduling decisions")
    .argument("<cronjob>", "the CronJob's name, or that of a run or Job")
    .option("--limit <n>", "how many decisions, newest first, 1 to 100", "5")
    .addHelpText(
      "after",
      examples("mesh why nightly-report", "mesh why nightly-report-202612170200"),
    )
    .action(async (name: string, options: { limit: string }, command: Command) => {
      const context = contextOf(command, s);
      const limit = parseCount(options.limit, { option: "--limit", least: 1, most: 100 });
      const { client, namespace } = context;
      const { pause } = await client.about();
      const pauseWarning = () => pauseLines(context, pause);
      const occurrence = await occurrenceOf(context, name);
      if (occurrence !== undefined) {
        const details = await client
          .why(namespace, occurrence.schedule, { at: occurrence.at })
          .catch(noneIfNotFound);
        // A run outlives its CronJob.
        if (details === undefined) return showJob(context, name);
        return show(context, details, () => [...pauseWarning(), ...factLines(details.why)]);
      }
      const decisions = await client.decisions(namespace, name, { limit }).catch(noneIfNotFound);
      if (decisions === undefined) return showJob(context, name);
      if (decisions.length === 0) {
        // A deleted CronJob's decisions stay; one that never was has none.
        const schedule = await client.cronJob(namespace, name);
        return show(context, decisions, () => [
          ...pauseWarning(),
          ...undecided(context, name, schedule),
        ]);
      }
      const details = context.json ? [] : await runDetails(context, name, decisions);
      show(context, decisions, () => [
        ...pauseWarning(),
        ...decisionLines(context, decisions, details),
      ]);
    });
}

const noneIfNotFound = (error: unknown): undefined => {
  if (!isNotFound(error)) throw error;
};

/** A Job that no schedule decided on, such as a triggered run; or that there is no such CronJob. */
async function showJob(context: Context, name: string): Promise<void> {
  const { client, namespace } = context;
  const view = await client.job(namespace, name).catch(noneIfNotFound);
  if (view === undefined) return void (await client.cronJob(namespace, name));
  const { job } = view.state;
  const [last] = await client.tasks(namespace, { job: job.id, limit: 1 });
  const why = whyText(view, last?.message);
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

function undecided({ lineFor }: Context, name: string, { nextAt }: CronJobView): readonly string[] {
  const next = nextAt === undefined ? "" : `; its next occurrence is ${utcText(nextAt)}`;
  const runs = lineFor(`get runs --schedule ${name}`);
  return [
    `cronjob/${name} has no decisions yet: nothing has come due${next}`,
    `  manually triggered runs are listed by: ${runs}`,
  ];
}
