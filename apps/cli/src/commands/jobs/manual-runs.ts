import type { Interval } from "@mesh/concurrency";
import { occurrenceName, secondsSuffix, triggerName } from "@mesh/concurrency/internal";
import { isApiError } from "@mesh/protocol";
import type { Command } from "commander";
import { parseName } from "../../client/names.ts";
import { badInput, cannot } from "../../errors/command-error.ts";
import { nameOfJob, runToEnd } from "../../follow/job.ts";
import { type SignalChoice, signalOption } from "../../follow/signals.ts";
import { parseCount, parsePast } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { bothTexts } from "../../output/times.ts";
import { oneByOne, type Step } from "../../runtime/batch.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

/** How many runs one backfill starts without `--at-most`, and with it. */
export const DEFAULT_BACKFILL = 100;
export const MAX_BACKFILL = 1_000;

interface WaitOptions {
  readonly wait: boolean;
  readonly onSignal: SignalChoice;
}

interface TriggerOptions extends WaitOptions {
  readonly id?: string;
}

/** `mesh trigger`, `mesh rerun` and `mesh backfill`: runs beside those that a schedule starts. */
export function addExtraRunCommands(program: Command, surroundings: Surroundings): void {
  addTrigger(program, surroundings);
  addRerun(program, surroundings);
  addBackfill(program, surroundings);
}

function addTrigger(program: Command, surroundings: Surroundings): void {
  program
    .command("trigger")
    .description("Run a CronJob now, or after its active run unless the policy is Allow")
    .argument("<cronjob>", "the CronJob's name")
    .option("--id <id>", "idempotency key, at most 8 characters; each id starts one run")
    .option("--wait", "stream the run's output and exit with its exit code", false)
    .addOption(signalOption())
    .addHelpText(
      "after",
      examples("mesh trigger nightly-report", "mesh trigger nightly-report --wait && echo done"),
    )
    .action(async (word: string, options: TriggerOptions, command: Command) => {
      const { context, name } = parseName(contextOf(command, surroundings), word, ["cronjobs"]);
      const { client, namespace } = context;
      const { wait, onSignal } = options;
      // Chosen here where none is given, so that the run can be named.
      const id = options.id ?? surroundings.newId().slice(-8);
      const run = triggerName(name, id);
      const start = async () => {
        await client.triggerCronJob(namespace, name, { id });
        return client.job(namespace, run);
      };
      const message = `cronjob/${name} triggered: job/${run}`;
      if (wait) return runToEnd(context, start, { onSignal, announce: () => message });
      const made = nameOfJob(await start());
      const [attempt] = await client.tasks(namespace, { job: run, limit: 1 });
      const turn = attempt?.waitsForTurn ? [`  ${attempt.message}`] : [];
      show(context, { ...made, cronjob: name }, () => [message, ...turn]);
    });
}

function addRerun(program: Command, surroundings: Surroundings): void {
  program
    .command("rerun")
    .description("Rerun runs or Jobs; a run keeps its scheduled time")
    .argument("<run...>", "names of runs or Jobs, as get runs, get jobs and status show them")
    .option("--wait", "stream the output and exit with its exit code (one run only)", false)
    .addOption(signalOption())
    .addHelpText(
      "after",
      examples(
        "mesh get runs --failed --since 12h",
        "mesh rerun nightly-report-202612170200",
        "mesh rerun nightly-report-202612170200 --wait && echo done",
      ),
    )
    .action(async (runs: string[], { wait, onSignal }: WaitOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      if (wait) return rerunAndFollow(context, runs, onSignal);
      const steps = runs.map((name): Step => {
        const run = async () => {
          const { jobId } = await rerun(context, name);
          return { data: { jobId }, lines: [`job/${jobId} created: rerun of ${name}`] };
        };
        return { name, run };
      });
      await oneByOne(context, steps, "rerun");
    });
}

function addBackfill(program: Command, surroundings: Surroundings): void {
  program
    .command("backfill")
    .description("Run each past occurrence of a CronJob that is known not to have run")
    .argument("<cronjob>", "the CronJob's name")
    .requiredOption("--from <time>", "start time, as 12h, yesterday, 02:00 or RFC 3339")
    .option("--to <time>", "end time, inclusive", "now")
    .option(
      "--missed-only",
      "exclude occurrences skipped by a policy, a suspension or a prune",
      false,
    )
    .option("--before-creation", "include occurrences before the CronJob was created", false)
    .option(
      "--at-most <n>",
      "start nothing if there are more occurrences than this",
      `${DEFAULT_BACKFILL}`,
    )
    .option("--dry-run", "list the occurrences without starting runs", false)
    .addHelpText(
      "after",
      examples(
        "mesh backfill nightly-report --from yesterday --dry-run",
        "mesh backfill nightly --from 2026-12-17T00:00Z --to 2026-12-17T06:00Z --missed-only",
      ),
    )
    .action(async (word: string, options: BackfillOptions, command: Command) => {
      const { context, name } = parseName(contextOf(command, surroundings), word, ["cronjobs"]);
      await backfill(context, name, options);
    });
}

interface BackfillOptions {
  readonly from: string;
  readonly to: string;
  readonly missedOnly: boolean;
  readonly beforeCreation: boolean;
  readonly atMost: string;
  readonly dryRun: boolean;
}

/** How many occurrences a dry run names one by one. */
const NAMED = 20;

async function backfill(context: Context, name: string, options: BackfillOptions): Promise<void> {
  const { client, namespace, reader, json, surroundings } = context;
  const now = surroundings.now();
  const asked = parsePast(options.from, { option: "--from", now, reader });
  const to = parsePast(options.to, { option: "--to", now, reader });
  if (to < asked) throw badInput("usage.span", "--to is before --from", "swap them");
  const atMost = parseCount(options.atMost, { option: "--at-most", least: 1, most: MAX_BACKFILL });
  const only = options.missedOnly ? ({ only: "missed" } as const) : {};
  // Its work was done by something else then, such as cron, or not at all.
  const { createdAt } = (await client.cronJob(namespace, name)).schedule;
  const from = options.beforeCreation ? asked : Math.max(asked, createdAt);
  if (from > asked && !json) {
    const made = bothTexts(createdAt, reader);
    surroundings.terminal.err(`excluded without --before-creation: occurrences before ${made}`);
  }
  const span = { from: new Date(from).toISOString(), to: new Date(to).toISOString(), ...only };
  const found = to < from ? { occurrences: [] } : await client.withoutRun(namespace, name, span);
  const { occurrences, leftOut } = found;
  if (leftOut !== undefined) surroundings.terminal.err(leftOutText(context, name, leftOut));
  const [first, last] = [occurrences[0], occurrences.at(-1)];
  if (first === undefined || last === undefined) {
    const without = leftOut ? "that is known to lack" : "without";
    const text = `cronjob/${name} has no occurrence ${without} a run in that time`;
    return show(context, { ...found, jobIds: [] }, () => [text]);
  }
  const summary = countText(context, name, occurrences);
  if (options.dryRun) {
    const more = occurrences.length - NAMED;
    return show(context, { ...found, jobIds: [] }, () => [
      summary,
      ...occurrences.slice(0, NAMED).map((at) => `  ${bothTexts(Date.parse(at), context.reader)}`),
      ...(more > 0 ? [`  … and ${more} more`] : []),
      "nothing was started: this was a dry run",
    ]);
  }
  if (occurrences.length > atMost) {
    const help = `narrow the range, or allow them all with --at-most ${occurrences.length}`;
    throw badInput(
      "usage.at-most",
      `${summary}: more than ${atMost}, so nothing was started`,
      help,
    );
  }
  if (!json) surroundings.terminal.out(summary);
  const { jobIds } = await client.backfill(namespace, name, { from: first, to: last, ...only });
  show(context, { ...found, jobIds }, () => jobIds.map((id) => `job/${id} created`));
}

function leftOutText({ reader, lineFor }: Context, name: string, leftOut: Interval): string {
  const { firstAt, lastAt, count } = leftOut;
  const [first, last] = [bothTexts(firstAt, reader), bothTexts(lastAt, reader)];
  const what = count === 1 ? first : `${count} occurrences from ${first} to ${last}`;
  const rerun = lineFor(`rerun ${occurrenceName(name, firstAt)}${secondsSuffix(firstAt)}`);
  return `left out: ${what}, which may have run; to run one anyway: ${rerun}`;
}

function countText({ reader }: Context, name: string, occurrences: readonly string[]): string {
  const [first = "", last = ""] = [occurrences[0], occurrences.at(-1)];
  const { length } = occurrences;
  const both = (text: string): string => bothTexts(Date.parse(text), reader);
  if (length === 1) return `cronjob/${name} has 1 occurrence without a run: ${both(first)}`;
  const span = `${both(first)} to ${both(last)}`;
  return `cronjob/${name} has ${length} occurrences without a run: ${span}`;
}

/** If the name is a CronJob's and not a run's, the error explains how to list its runs. */
async function rerun(context: Context, word: string) {
  const named = parseName(context, word, ["jobs", "cronjobs"]);
  const { name: run } = named;
  const { client, namespace, lineFor } = named.context;
  const notARun = () => {
    const help = `name one of its runs: ${lineFor(`get runs --schedule ${run}`)}`;
    return cannot("not-found", `${run} is a CronJob; only a run can be rerun`, help);
  };
  if (named.resource === "cronjobs") throw notARun();
  try {
    return await client.rerun(namespace, run);
  } catch (error) {
    if (!isApiError(error) || error.status !== 404) throw error;
    const isSchedule = await client.cronJob(namespace, run).catch(() => undefined);
    throw isSchedule === undefined ? error : notARun();
  }
}

async function rerunAndFollow(
  context: Context,
  runs: readonly string[],
  onSignal: SignalChoice,
): Promise<void> {
  const [run = "", ...others] = runs;
  const { client, namespace } = parseName(context, run, ["jobs", "cronjobs"]).context;
  if (others.length > 0) {
    throw badInput("usage.rerun", "--wait follows one run", "specify one run, or omit --wait");
  }
  const start = async () => client.job(namespace, (await rerun(context, run)).jobId);
  await runToEnd(context, start, { onSignal, announce: (job) => `${job} is a rerun of ${run}` });
}
