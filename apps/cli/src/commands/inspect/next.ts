import { describeTiming, timetable } from "@mesh/cron";
import { scheduleFromContainer } from "@mesh/declaration";
import type { AboutView, ScheduleView } from "@mesh/protocol";
import { formatDuration } from "@mesh/views";
import type { Command } from "commander";
import { allSchedules } from "../../client/all-schedules.ts";
import {
  allContainers,
  findScheduled,
  type ModuleContainer,
  scheduledOf,
} from "../../client/module-containers.ts";
import { parseNameOrContainer } from "../../client/names.ts";
import { pauseLines } from "../../describe/pause.ts";
import { isNotFound } from "../../errors/report.ts";
import { parseCount, parseSeconds } from "../../input/instants.ts";
import { examples } from "../../output/help.ts";
import { printable } from "../../output/paint.ts";
import { type Column, tableLines } from "../../output/table.ts";
import { fromNow, localText, withLocalBounds } from "../../output/times.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface NextOptions {
  readonly within: string;
  readonly schedule?: string;
  readonly limit: string;
}

interface OnHosts {
  readonly module: string;
  readonly container: string;
  readonly nodes: readonly string[];
}

type Known = Pick<ScheduleView, "namespace" | "name" | "spec" | "problem"> & {
  readonly waitsForRun?: boolean;
  /** Set for a module's container, which has no namespace and is named `module/container`. */
  readonly host?: OnHosts;
  readonly isUnapplied?: boolean;
};

/** An occurrence to come, or all those of a schedule that fires often. */
interface Coming extends Partial<OnHosts> {
  readonly namespace: string;
  readonly schedule: string;
  readonly firstAt: number;
  readonly lastAt: number;
  readonly count: number;
  readonly countIsExact: boolean;
  readonly state: "waiting" | "suspended" | "paused" | "waits for a run" | "module has a problem";
}

/** Among others, a schedule with more occurrences has one row; counting has an end, too. */
const ROWS = 6;
const COUNTED = 1440;

/** `mesh next`: what fires next, over all schedules. */
export function addNextCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("next")
    .description("List upcoming runs in order")
    .option("--within <length>", "how far to look ahead, up to 366d", "24h")
    .option("--schedule <name>", "only this CronJob, module or module/container")
    .option("--limit <n>", "at most this many rows, 1 to 1000", "50")
    .addHelpText("after", examples("mesh next", "mesh next --within 7d --schedule nightly-report"))
    .action(async (options: NextOptions, command: Command) => {
      const context = contextOf(command, surroundings);
      const limit = parseCount(options.limit, { option: "--limit", least: 1, most: 1000 });
      const length = parseSeconds(options.within, { option: "--within" }) * 1000;
      const [{ pause }, schedules] = await Promise.all([
        context.client.about(),
        schedulesOf(context, options.schedule),
      ]);
      // With a single schedule requested, each of its occurrences is listed.
      const apart = options.schedule === undefined ? ROWS : limit;
      const span = { after: surroundings.now(), through: surroundings.now() + length, apart };
      const withProblem = schedules.filter(({ problem }) => problem !== undefined);
      const coming = schedules
        .filter(({ problem, host }) => problem === undefined && host?.nodes.length !== 0)
        .flatMap((schedule) => comingOf(context, schedule, { ...span, pause }))
        .sort((a, b) => a.firstAt - b.firstAt || (a.schedule < b.schedule ? -1 : 1));
      const rows = coming.slice(0, limit);
      const words = new Map(schedules.map((one) => [keyOf(one.namespace, one.name), one.spec]));
      const data = { ...(pause && { pause }), items: rows, more: coming.length - rows.length };
      show(context, data, () => [
        ...pauseLines(context, pause),
        ...(rows.length === 0
          ? [`nothing fires within ${formatDuration(length)}`]
          : tableLines(rows, columnsOf(context, words, rows), context.paint)),
        ...(data.more === 0 ? [] : [`… and ${data.more} more: see them with --limit`]),
        ...schedules.flatMap(({ name, host }) =>
          host?.nodes.length === 0
            ? [`${name} does not run: its module is not assigned to a node`]
            : [],
        ),
        ...withProblem.map(({ name, problem = "" }) =>
          printable(`${name} cannot be evaluated: ${problem.split("\n")[0]}`),
        ),
      ]);
    });
}

const keyOf = (namespace: string, name: string): string => `${namespace}/${name}`;

async function schedulesOf(context: Context, word: string | undefined): Promise<readonly Known[]> {
  const { client, namespaceGiven } = context;
  if (word === undefined) {
    if (namespaceGiven) return allSchedules(client, context.namespace);
    const [cronJobs, containers] = await Promise.all([allSchedules(client), allContainers(client)]);
    const assigned = containers.filter(({ nodes }) => nodes.length > 0);
    return [...cronJobs, ...(await containerSchedules(context, assigned))];
  }
  const named = await parseNameOrContainer(context, word, ["cronjobs", "modules"]);
  const { resource, name } = named;
  const { namespace } = named.context;
  if (resource === "modules") return containerSchedules(context, await scheduledOf(client, name));
  try {
    const { schedule, problem } = await client.cronJob(namespace, name);
    return [
      { namespace, name, spec: schedule.spec, ...(problem === undefined ? {} : { problem }) },
    ];
  } catch (error) {
    const containers =
      resource === undefined && isNotFound(error) ? await findScheduled(client, name) : [];
    if (containers.length === 0) throw error;
    return containerSchedules(context, containers);
  }
}

async function containerSchedules(
  { client }: Context,
  containers: readonly ModuleContainer[],
): Promise<readonly Known[]> {
  const all = containers.length === 0 ? [] : await client.nodes();
  return containers.flatMap(({ path, module, resource, nodes }) => {
    const spec = scheduleFromContainer(resource);
    if (spec === undefined) return [];
    const isUnapplied = all.some(({ status }) =>
      status?.problems.some((one) => one.module === module),
    );
    const host = { module, container: resource.name, nodes };
    return [{ namespace: "", name: path, spec, host, isUnapplied }];
  });
}

function comingOf(
  { surroundings }: Context,
  { namespace, name, spec, waitsForRun = false, host, isUnapplied }: Known,
  {
    pause,
    apart,
    ...span
  }: {
    after: number;
    through: number;
    /** How many occurrences have a row each; more have one together. */
    apart: number;
    pause?: AboutView["pause"];
  },
): readonly Coming[] {
  const all = timetable(spec, { zones: surroundings.zones }).between(
    span.after,
    span.through,
    COUNTED + 1,
  );
  const counted = all.slice(0, COUNTED);
  // A host starts its containers by itself, whatever is paused on the server.
  const pausedUntil = pause === undefined || host !== undefined ? 0 : Date.parse(pause.until);
  const rowOf = (times: readonly number[]): Coming => {
    const [firstAt = 0, lastAt = 0] = [times[0], times.at(-1)];
    const isPaused = firstAt < pausedUntil;
    const idle = spec.suspended ? "suspended" : isPaused ? "paused" : undefined;
    const waiting = waitsForRun ? "waits for a run" : "waiting";
    const state = idle ?? (isUnapplied ? "module has a problem" : waiting);
    const countIsExact = times.length === 1 || all.length === counted.length;
    return {
      namespace,
      schedule: name,
      firstAt,
      lastAt,
      count: times.length,
      countIsExact,
      state,
      ...host,
    };
  };
  if (counted.length === 0) return [];
  return counted.length > apart ? [rowOf(counted)] : counted.map((at) => rowOf([at]));
}

function columnsOf(
  { reader, surroundings, namespace }: Context,
  specs: ReadonlyMap<string, Known["spec"]>,
  rows: readonly Coming[],
): readonly Column<Coming>[] {
  return [
    { title: `NEXT (${reader.timeZone})`, text: ({ firstAt }) => localText(firstAt, reader) },
    { title: "IN", text: ({ firstAt }) => fromNow(firstAt, surroundings.now()).replace("in ", "") },
    {
      title: rows.some(({ nodes }) => nodes !== undefined) ? "SCHEDULE" : "CRONJOB",
      text: (one) =>
        one.namespace === namespace || one.nodes !== undefined
          ? one.schedule
          : keyOf(one.namespace, one.schedule),
    },
    {
      title: "STATE",
      text: ({ state }) => state,
      colour: ({ state }) => (state === "waiting" ? undefined : "yellow"),
    },
    {
      title: "FIRES",
      text: ({ namespace: of, schedule, count, countIsExact }) => {
        if (count === 1) return "once";
        const words = describeTiming(withLocalBounds(specs.get(keyOf(of, schedule)) ?? {}));
        const times = `${countIsExact ? "" : "more than "}${count} times`;
        return `${words.charAt(0).toLowerCase()}${words.slice(1)}, ${times}`;
      },
    },
  ];
}
