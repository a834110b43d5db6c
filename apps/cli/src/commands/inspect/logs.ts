import type { JobView } from "@mesh/protocol";
import type { Command } from "commander";
import { findByName } from "../../client/find-by-name.ts";
import { allContainers, findContainer, parseRunId } from "../../client/module-containers.ts";
import { nameOf, parseName, parseNameOrContainer } from "../../client/names.ts";
import { type Ask, createRetry } from "../../client/retry.ts";
import { failedStart } from "../../describe/job.ts";
import { badInput, cannot } from "../../errors/command-error.ts";
import { failureOf, isNotFound } from "../../errors/report.ts";
import { followAttempt, followAttempts } from "../../follow/attempts.ts";
import { checked } from "../../follow/completeness.ts";
import { moduleOutput, type Printer } from "../../follow/module-output.ts";
import { destinationOf, printOutput, warnOfLostNode } from "../../follow/output.ts";
import { createTail } from "../../follow/tail.ts";
import { parseCount, parsePast } from "../../input/instants.ts";
import { parseResource } from "../../input/resources.ts";
import { examples } from "../../output/help.ts";
import { jsonText } from "../../output/paint.ts";
import { utcText } from "../../output/times.ts";
import { type Context, contextOf } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";

interface Options {
  readonly attempt?: string;
  readonly container?: string;
  readonly node?: string;
  readonly since?: string;
  readonly tail?: string;
  readonly follow: boolean;
  readonly showSecrets: boolean;
}

const kinds = ["jobs", "cronjobs", "modules"] as const;
type Kind = (typeof kinds)[number];

interface Found {
  readonly kind: Kind;
  readonly printLogs: Printer;
}

/** `mesh logs`: what the work printed. */
export function addLogsCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("logs")
    .description("Print the logs of a Job, or of the last run of a CronJob or module")
    .argument("<what|name>", "job | cronjob | module")
    .argument("[name]", "resource name")
    .option("--attempt <n>", "attempt number (default: the latest)")
    .option("--container <name>", "a module's scheduled container or run-once step")
    .option("--node <name>", "the node of a module's container; any if not given")
    .option("--since <time>", "only output since this time, as 10m, 18:00, yesterday or RFC 3339")
    .option("--tail <n>", "only the last n lines of the output so far")
    .option("-f, --follow", "stream the logs until the run finishes, across retries", false)
    .option("--show-secrets", "print the exact output, with its secrets; needs full access", false)
    .addHelpText("after", "\nThe kind can be omitted for a run, or if the name is unique.")
    .addHelpText(
      "after",
      examples(
        "mesh logs hello-1",
        "mesh logs -f cronjob/nightly-report --tail 20",
        "mesh logs job hello-1 --attempt 1",
        "mesh logs module greeter --since 10m",
        "mesh logs module shop --container migrate",
      ),
    )
    .action(async (what: string, word: string | undefined, given: Options, command: Command) => {
      const { context, resource, name } = await targetOf(
        contextOf(command, surroundings),
        what,
        word,
      );
      const node = given.node && nameOf(context, given.node, "nodes");
      const options = { ...given, ...(node && { node }) };
      const range = { option: "--tail", least: 0, most: 1_000_000 };
      const count = options.tail === undefined ? undefined : parseCount(options.tail, range);
      const about = { option: "--since", now: surroundings.now(), reader: context.reader };
      const since = options.since === undefined ? undefined : parsePast(options.since, about);
      if (options.node !== undefined && resource !== "modules") {
        const help = context.lineFor(`logs module NAME --node ${options.node}`);
        throw badInput("usage.filter", "--node applies only to a module", help);
      }
      const { kind, printLogs } =
        resource === undefined
          ? await findAny(context, name, options)
          : await findKind(context, resource, name, options);
      checkOptions(context, kind, options);
      const texts: string[] = [];
      const toJson = { print: (text: string) => void texts.push(text), isVerbatim: true };
      const destination = checked(
        context.json ? toJson : destinationOf(surroundings.terminal, "out"),
      );
      const ask: Ask = options.follow ? createRetry(context) : (question) => question();
      const { client } = context;
      const secrets = options.showSecrets ? "show" : "hide";
      const following = { context, client, ask, since, secrets, ...destination } as const;
      const tail = count === undefined ? undefined : createTail(count, destination);
      const tailing = tail && { ...tail, onCaughtUp: tail.flush };
      await printLogs({ ...following, ...tailing }, options.follow);
      tail?.flush();
      const help = destination.helpIfIncomplete();
      const isIncomplete = help === undefined ? undefined : true;
      if (context.json)
        surroundings.terminal.out(jsonText({ output: texts.join(""), isIncomplete }, 2));
      if (isIncomplete) throw cannot("output.incomplete", "the output is incomplete", help);
    });
}

/** Reads `TYPE NAME`, `TYPE/NAME` or a name alone. */
async function targetOf(context: Context, what: string, word: string | undefined) {
  if (word === undefined) return parseNameOrContainer(context, what, kinds);
  const resource = parseResource(what, kinds);
  return { ...parseName(context, word, [resource]), resource };
}

/** Finds each kind, and rejects if it does not exist or has no output to read. */
const find: Readonly<
  Record<Kind, (context: Context, name: string, options: Options) => Promise<Printer>>
> = {
  jobs: async (context, name, { attempt }) =>
    ofJob(context, await context.client.job(context.namespace, name), attempt),
  cronjobs: async (context, name, { attempt }) => {
    const view = await lastStarted(context, name);
    const printLogs = ofJob(context, view, attempt);
    const { origin, occurrenceAt = 0 } = view.origin ?? {};
    if (!origin?.startsWith("rerun:")) return printLogs;
    const { surroundings, paint, lineFor } = context;
    const which = `the last of several runs for ${utcText(occurrenceAt)}`;
    const others = lineFor(`get runs --schedule ${name}`);
    return (following, isFollowed) => {
      surroundings.terminal.err(
        paint(`this is ${view.state.job.spec.name}, ${which}: ${others}`, "dim"),
      );
      return printLogs(following, isFollowed);
    };
  },
  modules: (context, module, { container, node }) =>
    moduleOutput(context, { module, container, node }),
};

/** What has this name, if it is one thing only. A module's container comes last. */
async function findAny(context: Context, name: string, options: Options): Promise<Found> {
  const run = parseRunId(name);
  if (run !== undefined) {
    const filter = { ...run, container: options.container, runId: name };
    return { kind: "modules", printLogs: await moduleOutput(context, filter) };
  }
  const typed = { name, command: "logs", all: "Job, CronJob, module or run" };
  let isTaken = false;
  const tryKind = (kind: Kind): Promise<Found> =>
    findKind(context, kind, name, options).catch((error: unknown) => {
      isTaken ||= !isNotFound(error);
      throw error;
    });
  try {
    return await findByName(context, kinds, typed, tryKind);
  } catch (error) {
    if (isTaken || failureOf(error)?.code !== "not-found") throw error;
    const found = findContainer(await allContainers(context.client), name);
    if (found === undefined) throw error;
    const { container = found.resource.name } = options;
    return findKind(context, "modules", found.module, { ...options, container });
  }
}

async function findKind(
  context: Context,
  kind: Kind,
  name: string,
  options: Options,
): Promise<Found> {
  return { kind, printLogs: await find[kind](context, name, options) };
}

/** Refuses an option that would have no effect on this kind. */
function checkOptions({ lineFor }: Context, kind: Kind, { attempt, container }: Options): void {
  if (kind === "modules" && attempt !== undefined) {
    const runs = lineFor("get runs --module NAME");
    const help = `${runs} lists runs, and ${lineFor("logs RUN")} prints one`;
    throw badInput("usage.filter", "--attempt applies only to a Job or CronJob", help);
  }
  if (kind !== "modules" && container !== undefined) {
    const help = lineFor(`logs module NAME --container ${container}`);
    throw badInput("usage.filter", "--container applies only to a module", help);
  }
}

/** The run of a CronJob that was started last, which may do an earlier occurrence again. */
async function lastStarted(
  { client, namespace, lineFor }: Context,
  name: string,
): Promise<JobView> {
  await client.cronJob(namespace, name);
  // The newest Jobs come first; runs come in the order of their occurrences.
  const newest = (await client.jobs(namespace)).find(({ origin }) => origin?.scheduleName === name);
  if (newest !== undefined) return newest;
  const runs = await client.runs({ namespace, schedule: name, limit: 100 });
  const [last] = runs
    .flatMap((run) => (run.kind === "cronjob" && run.jobId !== undefined ? [run] : []))
    .sort((a, b) => (b.createdAt ?? 0) - (a.createdAt ?? 0));
  if (last?.jobId !== undefined) return client.job(namespace, last.jobId);
  throw cannot(
    "not-found",
    `cronjob/${name} has not run yet`,
    `${lineFor(`trigger ${name}`)} starts one`,
  );
}

function ofJob({ lineFor }: Context, view: JobView, typed: string | undefined): Printer {
  const { spec, taskIds } = view.state.job;
  const range = { option: "--attempt", least: 1, most: 1_000_000 };
  const attempt = typed === undefined ? taskIds.length : parseCount(typed, range);
  const run = taskIds[attempt - 1];
  if (run === undefined) {
    const help = `it has ${taskIds.length}; ${lineFor(`describe job ${spec.name}`)} lists them`;
    throw cannot("not-found", `job/${spec.name} has no attempt ${attempt}`, help);
  }
  const task = view.state.tasks.find(({ id }) => id === run);
  const why = failedStart(task);
  return async (following, isFollowed) => {
    if (why !== undefined) {
      const { err } = following.context.surroundings.terminal;
      err(`${spec.name} has no logs because it never started: ${why}`);
    }
    if (!isFollowed) return printOutput(following, run).then(() => warnOfLostNode(following, task));
    if (typed === undefined) return followAttempts(following, view, attempt);
    return followAttempt(following, view, { attempt, run });
  };
}
