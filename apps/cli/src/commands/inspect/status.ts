import type { AboutView, AttentionView, MeshClient } from "@mesh/protocol";
import { describeAttention } from "@mesh/views";
import type { Command } from "commander";
import { pauseLines } from "../../describe/pause.ts";
import { CommandError } from "../../errors/command-error.ts";
import { failureOf } from "../../errors/report.ts";
import { stepsOf } from "../../follow/module-output.ts";
import { examples } from "../../output/help.ts";
import { printable } from "../../output/paint.ts";
import { fieldLines } from "../../output/table.ts";
import { fromNow, localText, utcText } from "../../output/times.ts";
import { type Context, contextOf, show } from "../../runtime/command-context.ts";
import type { Surroundings } from "../../runtime/surroundings.ts";
import { DEFAULT_BACKFILL, MAX_BACKFILL } from "../jobs/manual-runs.ts";

/** `mesh status`: what needs attention, as on the dashboard. */
export function addStatusCommand(program: Command, surroundings: Surroundings): void {
  program
    .command("status")
    .description(
      "Show failed, missed, blocked and waiting runs, and problems of nodes and the server",
    )
    .option("--check", "exit with code 1 if anything needs attention", false)
    .addHelpText(
      "after",
      examples("mesh status", "mesh status --check > /dev/null || echo unhealthy"),
    )
    .action(async ({ check }: { check: boolean }, command: Command) => {
      const context = contextOf(command, surroundings);
      const { pause, attention, serverProblems } = await readStatus(context.client);
      const isCalm = attention.length === 0 && serverProblems === undefined;
      const problems = await Promise.all(attention.map((one) => linesOf(context, one)));
      show(
        context,
        { ...(pause && { pause }), attention, ...(serverProblems && { serverProblems }) },
        () => [
          ...serverLines(context, serverProblems),
          ...pauseLines(context, pause),
          ...(pause === undefined ? [] : [`  to resume: ${context.lineFor("resume --all")}`]),
          ...(isCalm ? ["nothing needs attention"] : []),
          ...problems.flat(),
        ],
      );
      if (check && !isCalm) {
        const message = "something needs attention";
        throw new CommandError({ exitCode: 1, code: "status.check", message, framesOnly: true });
      }
    });
}

interface Status {
  readonly pause?: AboutView["pause"] | undefined;
  readonly attention: readonly AttentionView[];
  /** Absent while the server is healthy. */
  readonly serverProblems?: readonly string[];
}

/** How long an unhealthy server may take to list the other problems: its database may be frozen. */
const UNHEALTHY_TIMEOUT_MS = 10_000;

async function readStatus(client: MeshClient): Promise<Status> {
  const read = async (signal?: AbortSignal): Promise<Status> => {
    const [{ pause }, attention] = await Promise.all([
      client.about({ signal }),
      client.attention({ signal }),
    ]);
    return { pause, attention };
  };
  const { status, problems } = await client.health();
  if (status !== "failing") return read();
  const timeout = AbortSignal.timeout(UNHEALTHY_TIMEOUT_MS);
  try {
    return { ...(await read(timeout)), serverProblems: problems };
  } catch (error) {
    const reason = timeout.aborted ? "the request timed out" : failureOf(error)?.message;
    if (reason === undefined) throw error;
    const unlisted = `problems of Jobs, schedules and nodes cannot be listed: ${reason}`;
    return { attention: [], serverProblems: [...problems, unlisted] };
  }
}

function serverLines({ paint }: Context, problems: Status["serverProblems"]): readonly string[] {
  if (problems === undefined) return [];
  const details = problems.map((problem) => `  ${printable(problem)}`);
  return [`${paint("the server", "red")} is unhealthy`, ...details];
}

async function linesOf(context: Context, one: AttentionView): Promise<readonly string[]> {
  const { paint, reader, surroundings } = context;
  const { subject, summary, exit, detail } = describeAttention(one, {
    time: (at) => localText(at, reader),
    latestTime: (at) => `${localText(at, reader)}, ${fromNow(at, surroundings.now())}`,
  });
  const reason = [exit, printable(detail)].filter(Boolean);
  const colour = (one.condition ?? one.kind) === "missed" ? "yellow" : "red";
  return [
    `${paint(printable(subject), colour)} ${summary}`,
    ...(reason.length === 0 ? [] : [`  ${reason.join(": ")}`]),
    ...fieldLines(await nextSteps(context, one), paint).map((line) => `  ${line}`),
  ];
}

/** A backfill within the command's limits: of a gap that may exceed them, only the end. */
async function backfillStep(
  context: Context,
  one: AttentionView,
): Promise<readonly [string, string]> {
  const [first, to] = [Date.parse(one.firstAt), Date.parse(one.lastAt)];
  const count = one.countIsExact ? one.count : Infinity;
  const spanMs =
    count > MAX_BACKFILL ? (MAX_BACKFILL - 1) * (await minimumGapMs(context, one)) : Infinity;
  const from = Math.max(first, to - spanMs);
  const limit = count > DEFAULT_BACKFILL ? ` --at-most ${Math.min(count, MAX_BACKFILL)}` : "";
  const options = `--from ${utcText(from)} --to ${utcText(to)} --missed-only${limit}`;
  const label = from === first ? "backfill" : "backfill the latest";
  return [label, context.lineFor(`backfill ${one.schedule} ${options}`, one.namespace)];
}

/** The shortest time between two occurrences; a second if the schedule cannot be read. */
function minimumGapMs(
  { client }: Context,
  { namespace, schedule = "" }: AttentionView,
): Promise<number> {
  return client.cronJob(namespace, schedule).then(
    ({ schedule: { spec } }) => (spec.everySeconds ?? (spec.dialect ? 1 : 60)) * 1000,
    () => 1000,
  );
}

/** The command for the output of the run-once step that blocks a module on a node, if one does. */
async function failedStepLogs(
  context: Context,
  { module, node }: AttentionView,
): Promise<string | undefined> {
  const steps = module === undefined ? [] : await stepsOf(context, module).catch(() => []);
  const failed = steps.find(
    (step) => step.node === node && step.isDeclared && step.record?.outcome === "failed",
  );
  return (
    failed &&
    context.lineFor(`logs module ${module} --container ${failed.container} --node ${node}`)
  );
}

/** Suggested commands, which correspond to the dashboard's buttons. */
async function nextSteps(
  context: Context,
  one: AttentionView,
): Promise<readonly (readonly [string, string | undefined])[]> {
  const { kind, namespace, schedule, work, jobId, cordoned } = one;
  const { lineFor } = context;
  const line = (words: string) => lineFor(words, namespace);
  const why = schedule && line(`why ${schedule}`);
  switch (kind) {
    case "failed": {
      if (jobId === undefined) {
        return [
          ["list runs", line(`get runs --schedule ${schedule}`)],
          ["run it now", line(`trigger ${schedule}`)],
        ];
      }
      const { jobIds = [jobId], count } = one;
      const left = count - jobIds.length;
      return [
        ["view logs", line(`logs job ${jobId}`)],
        ["explain", why],
        [
          count === 1 ? "rerun" : left > 0 ? "rerun the latest" : "rerun all",
          line(`rerun ${jobIds.join(" ")}`),
        ],
        // Nothing will come after it that could settle it.
        ["delete", schedule === undefined && count === 1 ? line(`delete job ${jobId}`) : undefined],
        ["remaining", left > 0 ? `${left} more: ${lineFor("status")} lists them next` : undefined],
      ];
    }
    case "waiting":
      return [
        ["uncordon", cordoned && lineFor(`uncordon ${cordoned}`)],
        [one.count === 1 ? "details" : "oldest Job", line(`describe job ${jobId}`)],
      ];
    case "missed":
      return [["explain", why], await backfillStep(context, one)];
    case "problem":
      if (one.condition === "undelivered") return [["after a fix", lineFor("notify test")]];
      return [
        ["details", line(`describe cronjob ${schedule}`)],
        ["view logs", jobId && line(`logs job ${jobId}`)],
        ["view node", one.node && lineFor(`describe node ${one.node}`)],
        ["cancel the run", jobId && line(`cancel ${jobId}`)],
      ];
    case "node":
      return [
        ["details", lineFor(`describe node ${work}`)],
        ["view logs", await failedStepLogs(context, one)],
        ["if it is gone", one.condition === "lost" ? lineFor(`node remove ${work}`) : undefined],
      ];
    case "container": {
      const { module, container, node } = one;
      const options = `--container ${container}${node === undefined ? "" : ` --node ${node}`}`;
      if (one.condition === "missed")
        return [["list runs", lineFor(`get runs --module ${module}`)]];
      const cancel =
        one.condition === "blocked" ? `cancel ${module}/${container} --node ${node}` : "";
      return [
        ["view logs", module && lineFor(`logs module ${module} ${options}`)],
        ["cancel the run", cancel ? lineFor(cancel) : undefined],
      ];
    }
  }
}
