import type { Interval } from "@mesh/concurrency";
import { type Command, Option } from "commander";
import { allSchedules } from "../../client/all-schedules.ts";
import { parseName } from "../../client/names.ts";
import { pauseLines } from "../../describe/pause.ts";
import { badInput } from "../../errors/command-error.ts";
import { parseFuture } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { namesText } from "../../output/table.ts";
import { utcText } from "../../output/times.ts";
import { oneByOne, type Step } from "../../runtime/batch.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface SuspendOptions {
  readonly all: boolean;
  readonly until?: string;
  readonly reason?: string;
  readonly because?: string;
}

/** `mesh suspend` and `mesh resume`: some CronJobs, or all schedules at once. */
export function addSuspendCommands(program: Command, surroundings: Surroundings): void {
  program
    .command("suspend")
    .description("Suspend CronJobs; active runs continue")
    .argument("[cronjob...]", "names of CronJobs")
    .option("--all", "pause all schedules, including those created later", false)
    .option("--until <time>", "with --all: when to resume automatically, as 06:00 or 2h")
    .option("--reason <text>", "with --all: the reason, shown in status and the dashboard")
    .addOption(new Option("--because <text>", "alias for --reason").conflicts("reason"))
    .addHelpText(
      "after",
      examples(
        "mesh suspend nightly-report",
        'mesh suspend --all --until 06:00 --reason "database upgrade"',
      ),
    )
    .action(async (names: string[], options: SuspendOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      checkTargets("suspend", names, options.all);
      const reason = options.reason ?? options.because;
      if (options.all) return suspendAll(context, options.until, reason);
      if (options.until !== undefined || reason !== undefined) {
        const help = "add --all, or leave them out: a CronJob is suspended until it is resumed";
        throw badInput("usage.suspend", "--until, --reason and --because require --all", help);
      }
      const steps = names.map((word): Step => {
        const { name, context: own } = parseName(context, word, ["cronjobs"]);
        const run = async () => {
          const data = await context.client.suspendCronJob(own.namespace, name);
          return { data, lines: [`cronjob/${name} suspended`] };
        };
        return { name: `cronjob/${name}`, run };
      });
      await oneByOne(context, steps, "suspended");
    });
  program
    .command("resume")
    .description("Resume suspended CronJobs")
    .argument("[cronjob...]", "names of CronJobs")
    .option("--all", "end the pause of all schedules", false)
    .option("--catch-up", "also run occurrences missed while suspended", false)
    .addHelpText(
      "after",
      examples(
        "mesh resume nightly-report",
        "mesh resume nightly-report --catch-up",
        "mesh resume --all",
      ),
    )
    .action(
      async (names: string[], options: { all: boolean; catchUp: boolean }, command: Command) => {
        const context = contextOf(command, surroundings);
        const { all, catchUp } = options;
        checkTargets("resume", names, all);
        if (all) return resumeAll(context, catchUp);
        const steps = names.map((word): Step => {
          const { name, context: own } = parseName(context, word, ["cronjobs"]);
          const run = async () => {
            const data = await context.client.resumeCronJob(own.namespace, name, { catchUp });
            const next = data.nextAt === undefined ? "" : `; next ${utcText(data.nextAt)}`;
            const skipped = data.passedOver === undefined ? [] : [skippedLine(data.passedOver)];
            return { data, lines: [`cronjob/${name} resumed${next}`, ...skipped] };
          };
          return { name: `cronjob/${name}`, run };
        });
        await oneByOne(context, steps, "resumed");
      },
    );
}

function skippedLine({ count, countIsExact, firstAt, lastAt }: Interval): string {
  if (firstAt === lastAt) return `  skipped 1 occurrence, at ${utcText(firstAt)}`;
  const many = countIsExact ? `${count}` : `more than ${count}`;
  return `  skipped ${many} occurrences, from ${utcText(firstAt)} to ${utcText(lastAt)}`;
}

function checkTargets(verb: string, names: readonly string[], all: boolean): void {
  if (all !== names.length > 0) return;
  const message = all ? "--all takes no names" : "no CronJob specified";
  throw badInput(`usage.${verb}`, message, `mesh ${verb} CRONJOB…, or mesh ${verb} --all`);
}

async function suspendAll(context: Context, until?: string, reason?: string): Promise<void> {
  const { client, reader, surroundings } = context;
  const asked = { option: "--until", now: surroundings.now(), reader };
  const end = until === undefined ? undefined : new Date(parseFuture(until, asked)).toISOString();
  await client.suspendAll({ until: end, reason });
  const { pause } = await client.about();
  const { lost, goOn } = await exceptionsOf(context, Date.parse(pause?.until ?? ""));
  show(context, { pause, lost, goOn }, () => [
    ...pauseLines(context, pause),
    "active runs continue; occurrences during the pause count as missed",
    ...(lost.length === 0 ? [] : [`  not started at all (missed: None): ${namesText(lost)}`]),
    ...(goOn.length === 0 ? [] : [`  not paused, since nodes start them: ${namesText(goOn)}`]),
    `to resume earlier: ${context.lineFor("resume --all")}`,
  ]);
}

/** What somebody may not expect of a pause: work that is lost by it, and work that goes on. */
async function exceptionsOf({ client }: Context, end: number) {
  const [schedules, modules] = await Promise.all([allSchedules(client), client.modules()]);
  const lost = schedules.filter(
    ({ spec, nextAt }) =>
      spec.missed === "None" && nextAt !== undefined && Date.parse(nextAt) < end,
  );
  const goOn = modules.flatMap(({ module, manifest, nodes }) =>
    manifest.resources.flatMap((one) =>
      nodes.length > 0 && one.type === "container" && one.schedule !== undefined
        ? [`${module}/${one.name}`]
        : [],
    ),
  );
  return { lost: lost.map(({ namespace, name }) => `${namespace}/${name}`), goOn };
}

async function resumeAll(context: Context, catchUp: boolean): Promise<void> {
  if (catchUp) {
    const help = "omit it: each schedule's `missed` policy decides which occurrences run";
    throw badInput("usage.resume", "--catch-up is for single CronJobs", help);
  }
  const { client } = context;
  const { pause } = await client.about();
  await client.resumeAll();
  show(context, { wasPaused: pause !== undefined }, () => [
    pause === undefined ? "schedules were not paused" : "all schedules resumed",
    ...(pause === undefined
      ? []
      : ["occurrences during the pause follow each schedule's missed policy"]),
  ]);
}
