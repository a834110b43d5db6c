import type { RunView } from "@mesh/protocol";
import type { Command } from "commander";
import { nameOf, parseNameOrContainer, parseTargets } from "../../client/names.ts";
import { claimColumns } from "../../describe/claim.ts";
import { pauseLines } from "../../describe/pause.ts";
import { badInput } from "../../errors/command-error.ts";
import { newestEvent } from "../../follow/events.ts";
import { parseCount, parsePast } from "../../input/instants.ts";
import { parseResource } from "../../input/resources.ts";
import {
  cronJobColumns,
  differingColumn,
  eventColumns,
  jobColumns,
  moduleColumns,
  nodeColumns,
  ownerColumn,
  type Reading,
  runColumns,
  taskColumns,
} from "../../output/columns.ts";
import { examples } from "../../output/help.ts";
import type { Column } from "../../output/table.ts";
import { columnIfUsed, tableLines } from "../../output/table.ts";
import { localText } from "../../output/times.ts";
import type { Context } from "../../runtime/command-context.ts";
import { contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface GetOptions {
  readonly schedule?: string;
  readonly module?: string;
  readonly failed: boolean;
  readonly missed: boolean;
  readonly since?: string;
  readonly limit?: string;
}

const listed = [
  "jobs",
  "cronjobs",
  "modules",
  "nodes",
  "claims",
  "tasks",
  "runs",
  "events",
  "namespaces",
] as const;

/** `mesh get WHAT`: one row for each thing there is. */
export function addGetCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("get")
    .description(`List ${listed.join(", ")}`)
    .argument("<what>", listed.join(" | "))
    .argument("[name...]", "only the jobs, cronjobs, modules, nodes or claims with these names")
    .option("--schedule <name>", "only runs of this CronJob, or of module/container")
    .option("--module <name>", "only runs of this module's containers")
    .option("--failed", "only Jobs or runs that failed", false)
    .option(
      "--missed",
      "only occurrences that were not started in time; with --failed, both",
      false,
    )
    .option("--since <time>", "only Jobs or runs since then, as 12h, 18:00, yesterday or RFC 3339")
    .option(
      "--limit <n>",
      "at most this many rows, or all (default: all; 100 runs or events on a terminal)",
    )
    .addHelpText(
      "after",
      examples(
        "mesh get jobs --failed",
        "mesh get cronjob nightly-report",
        "mesh get runs --failed --missed --since 12h",
        "mesh get runs --schedule nightly-report",
      ),
    )
    .action(async (what: string, words: string[], options: GetOptions, command: Command) => {
      const { context, resource, names } = targetsOf(contextOf(command, surroundings), what, words);
      checkFilters(context, resource, options);
      if (names.length > 0) checkNames(context, resource, names, options);
      await listResource(context, resource, { ...options, names });
    });
}

/** One table shows one type, of one namespace. */
function targetsOf(outer: Context, what: string, words: readonly string[]) {
  const [type = ""] = what.split("/");
  const resource = parseResource(type, listed);
  // `checkNames` explains what to type instead of a name for runs.
  if (resource === "runs" && type === what) return { context: outer, resource, names: words };
  const targets = parseTargets(outer, what, words, [resource]);
  const context = targets[0]?.context ?? outer;
  if (targets.some((one) => one.context.namespace !== context.namespace)) {
    throw badInput("usage.names", "the names are in several namespaces", "list one at a time");
  }
  return { context, resource, names: targets.map(({ name }) => name) };
}

/** Replaces `TYPE/NAME` in `--schedule` and `--module` with the bare name. */
async function withBareNames(outer: Context, given: GetOptions) {
  const module = given.module && nameOf(outer, given.module, "modules");
  const options: GetOptions = { ...given, ...(module && { module }) };
  if (given.schedule === undefined) return { context: outer, options };
  const { context, name } = await parseNameOrContainer(outer, given.schedule, ["cronjobs"]);
  return { context, options: { ...options, schedule: name } };
}

function checkNames(
  { lineFor }: Context,
  resource: (typeof listed)[number],
  [name]: readonly string[],
  { failed, since }: GetOptions,
): void {
  if (resource === "runs") {
    const runs = lineFor(`get runs --schedule ${name}`);
    const help = `${runs}, or ${lineFor(`describe job ${name}`)} for one of them`;
    throw badInput("usage.names", "get runs takes no names", help);
  }
  if (!["jobs", "cronjobs", "modules", "nodes", "claims"].includes(resource)) {
    throw badInput("usage.names", `get ${resource} takes no names`, lineFor(`get ${resource}`));
  }
  if (!failed && since === undefined) return;
  const given = failed ? "--failed" : "--since";
  throw badInput("usage.filter", `${given} cannot be used with names`, "remove one of them");
}

/** Those with the names that were typed, or all. */
const these = async <View>(
  names: readonly string[],
  one: (name: string) => Promise<View>,
  all: () => Promise<readonly View[]>,
): Promise<readonly View[]> => (names.length === 0 ? all() : Promise.all(names.map(one)));

/** Rejects an unsupported filter, because ignoring it would give misleading output. */
function checkFilters(
  { lineFor }: Context,
  resource: (typeof listed)[number],
  options: GetOptions,
): void {
  const { failed, missed, since } = options;
  const [given] = [failed && "--failed", missed && "--missed", since && "--since"].filter(Boolean);
  if (resource === "runs" || given === undefined || (resource === "jobs" && !missed)) return;
  const help = lineFor(`get runs ${given}${given === "--since" ? ` ${since}` : ""}`);
  throw badInput(
    "usage.filter",
    `${missed ? "--missed" : given} cannot be used with ${resource}`,
    help,
  );
}

async function listResource(
  context: Context,
  resource: (typeof listed)[number],
  options: GetOptions & { readonly names: readonly string[] },
): Promise<void> {
  const { client, namespace } = context;
  const { names } = options;
  const reading: Reading = { now: context.surroundings.now(), reader: context.reader };
  const limit = limitOf(context, resource, options);
  const list = lister(context, limit);
  switch (resource) {
    case "jobs": {
      const filter = {
        ...(options.failed && { only: "failed" as const }),
        ...sinceOf(context, options),
      };
      const which = options.failed ? "Jobs that failed" : "Jobs";
      const none = `${noneHere(context, which)}${sinceText(context, filter.since)}`;
      const jobs = await these(
        names,
        (name) => client.job(namespace, name),
        () => client.jobs(namespace, { ...filter, limit: limit + 1 }),
      );
      return list(jobs, jobColumns(reading), none);
    }
    case "cronjobs": {
      const cronJobs = await these(
        names,
        (name) => client.cronJob(namespace, name),
        () => client.cronJobs(namespace),
      );
      const { pause } = await client.about();
      if (!context.json)
        for (const line of pauseLines(context, pause)) context.surroundings.terminal.out(line);
      const columns = [
        ...cronJobColumns({ ...reading, isPaused: pause !== undefined }),
        ...columnIfUsed(cronJobs, ownerColumn),
      ];
      return list(cronJobs, columns, noneHere(context, "CronJobs"));
    }
    case "tasks":
      return list(
        await client.tasks(namespace, { limit: limit + 1 }),
        taskColumns(reading),
        noneHere(context, "tasks"),
      );
    case "modules": {
      const modules = await these(names, client.module, client.modules);
      return list(modules, moduleColumns(reading), "no modules");
    }
    case "nodes": {
      const nodes = await these(names, client.node, client.nodes);
      const columns = [...nodeColumns(reading), ...columnIfUsed(nodes, differingColumn)];
      return list(nodes, columns, "no nodes: no agent has registered");
    }
    case "claims": {
      const claims = await these(
        names,
        (name) => client.claim(namespace, name),
        () => client.claims(namespace),
      );
      return list(claims, claimColumns(reading.now), noneHere(context, "volume claims"));
    }
    case "runs":
      return listRuns(context, options, limit);
    case "events": {
      const after = Math.max(0, (await newestEvent(client)) - limit);
      const events = await client.events({ after, limit, waitSeconds: 0 });
      if (after > 0 && events.length === limit) noteMore(context, limit);
      return list(events, eventColumns(reading), "no events yet");
    }
    case "namespaces": {
      const columns = [{ title: "NAME", text: (name: string) => name }];
      return list(await client.namespaces(), columns, "no namespaces");
    }
  }
}

/**
 * Runs of CronJobs and of modules' scheduled containers alike. The latter belong to no namespace,
 * so one is filtered by only when it was asked for, or when a CronJob is meant.
 */
async function listRuns(outer: Context, given: GetOptions, limit: number): Promise<void> {
  const { context, options } = await withBareNames(outer, given);
  const { failed, missed } = options;
  // The list names a scheduled container as module/container.
  const [, owner, container] = /^([^/]+)\/(.+)$/.exec(options.schedule ?? "") ?? [];
  const isContainer = container !== undefined && options.module === undefined;
  const { schedule, module } = isContainer ? { schedule: undefined, module: owner } : options;
  const only = [failed && "failed", missed && "missed"].filter(Boolean).join(",");
  const filter = { ...(only !== "" && { only: only as "failed" }), ...sinceOf(context, options) };
  const inNamespace = context.namespaceGiven || schedule !== undefined;
  const of = {
    ...(inNamespace && module === undefined ? { namespace: context.namespace } : {}),
    schedule,
    module,
    ...(isContainer && { container }),
  };
  const runs = await context.client.runs({ ...of, ...filter, limit: limit + 1 });
  const again =
    failed && !context.json ? await doneAgain(context, { ...of, ...filter }) : () => undefined;
  const columns = [...runColumns, ...columnIfUsed(runs, { title: "RERUN AS", text: again })];
  const what = only === "" ? "ran" : only.replace("missed", "was missed").replace(",", " or ");
  const none =
    only === "" && filter.since === undefined
      ? "no runs yet"
      : `nothing ${what}${sinceText(context, filter.since)}`;
  lister(context, limit)(runs, columns, none);
}

/** Finds the run that has done the same occurrence again with success, among the newest. */
async function doneAgain(
  { client }: Context,
  { only: _, ...filter }: NonNullable<Parameters<Context["client"]["runs"]>[0]>,
): Promise<(run: RunView) => string | undefined> {
  const keyOf = (run: RunView): string =>
    run.kind === "cronjob" ? `${run.namespace}/${run.schedule}/${run.firstAt}` : "";
  const done = new Map<string, string | undefined>();
  for (const run of await client.runs({ ...filter, limit: 1000 })) {
    if (run.kind === "cronjob" && run.jobStatus === "succeeded") done.set(keyOf(run), run.runName);
  }
  return (run) => done.get(keyOf(run));
}

function sinceOf(
  { surroundings, reader }: Context,
  { since }: GetOptions,
): { readonly since?: number } {
  if (since === undefined) return {};
  return { since: parsePast(since, { option: "--since", now: surroundings.now(), reader }) };
}

/** Echoes the parsed time in full, so that the user sees which `18:00` was meant. */
const sinceText = ({ reader }: Context, since: number | undefined): string =>
  since === undefined ? "" : ` since ${localText(since, reader)}`;

/** On a terminal, histories are cut at their newest 100 rows by default. */
function limitOf(
  { surroundings }: Context,
  resource: (typeof listed)[number],
  options: GetOptions,
): number {
  const isHistory = resource === "runs" || resource === "events";
  const { limit = isHistory && !surroundings.terminal.verbatim?.out ? "100" : "all" } = options;
  if (limit === "all") return Number.POSITIVE_INFINITY;
  return parseCount(limit, { option: "--limit", least: 1, most: 1_000_000 });
}

/** Prints up to `limit` rows: data with `-o json`, a table, or the sentence `none`. */
function lister(context: Context, limit: number) {
  return <Row>(found: readonly Row[], columns: readonly Column<Row>[], none: string): void => {
    const rows = found.slice(0, limit);
    show(context, rows, () =>
      rows.length === 0 ? [none] : tableLines(rows, columns, context.paint),
    );
    if (found.length > limit) noteMore(context, limit);
  };
}

/** On standard error, so that piped output stays a table or JSON. */
function noteMore({ surroundings }: Context, limit: number): void {
  surroundings.terminal.err(
    `note: the list is truncated at ${limit}; use --limit all to see the rest`,
  );
}

function noneHere(context: Context, what: string): string {
  return `no ${what} in namespace ${context.namespace}`;
}
