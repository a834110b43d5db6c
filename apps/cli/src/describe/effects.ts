// The effects of an apply that its manifests do not show. `diff` and `apply` print the same lines.

import type { ActiveRun, Interval } from "@mesh/concurrency";
import type { Manifest, ModuleManifest } from "@mesh/declaration";
import { quote } from "@mesh/input";
import type { ApplyAnswer, Deletion } from "@mesh/protocol";
import { printable } from "../output/paint.ts";
import { utcText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { planModule } from "./stale-services.ts";

/** The warnings that only the server can find. The others are shown with their files. */
const SERVER_WARNING = /^(secret\.missing|node\.ahead|timing\.run-)/;

/** The most unfinished runs of a CronJob that are named. Its view lacks the end of a long line. */
export const NAMED_RUNS = 10;

export function effectLines(
  context: Context,
  manifest: Manifest,
  { outcome, warnings, effects = {}, passedOver }: ApplyAnswer,
): readonly string[] {
  const warned = warnings
    .filter(
      ({ code }) =>
        code === "timing.start-kept" || (outcome !== "unchanged" && SERVER_WARNING.test(code)),
    )
    .map(({ message, help }) => printable(`warning: ${message}; ${help}`));
  if (manifest.kind !== "CronJob") return warned;
  const { staysSuspended, isPaused, newOwner, isRestored, stopRunIds = [] } = effects;
  const resume = context.lineFor(`resume ${manifest.name}`);
  const lines = [
    isRestored && "it was pruned earlier, and continues with its history",
    newOwner && printable(`it now belongs to the owner ${quote(newOwner)}, which can prune it`),
    staysSuspended && `it stays suspended; write suspended: false, or run: ${resume}`,
    isPaused && "all schedules are paused, so nothing starts until they are resumed",
    occurrenceLine(effects.started, "starts at once", "start at once"),
    occurrenceLine(effects.queued, "starts in its turn", "start in turn"),
    occurrenceLine(effects.held, "is left waiting", "are left waiting"),
    occurrenceLine(effects.dropped, "will not run"),
    occurrenceLine(passedOver, "will not run"),
    ...stopRunIds.map((id) => `the run ${id} is stopped`),
    ...activeRunLines(context, manifest.name, effects.activeRuns ?? []),
    ...warned,
  ];
  return lines.filter((line) => typeof line === "string");
}

/** The manifest as the server applies it, with a kept `startAt` and a person's suspension. */
export function asApplied(manifest: Manifest, { effects = {} }: ApplyAnswer): Manifest {
  if (manifest.kind !== "CronJob") return manifest;
  const { keptStartAt: startAt, staysSuspended: suspended } = effects;
  return { ...manifest, ...(startAt && { startAt }), ...(suspended && { suspended }) };
}

/** What follows from a deletion or a prune. */
export function deletionLines(
  context: Context,
  { name, cancelledRuns, activeRuns = [], nodes }: Deletion,
): readonly string[] {
  const runs = cancelledRuns === 1 ? "run is" : "runs are";
  return [
    ...(cancelledRuns ? [`${cancelledRuns} waiting ${runs} cancelled`] : []),
    ...activeRunLines(context, name, activeRuns),
    ...(nodes ? [`its containers stop on ${nodes.join(", ")}`] : []),
  ];
}

/** The runs that a deletion, a suspension or a new template leaves as they are. */
function activeRunLines(
  { lineFor }: Context,
  cronJob: string,
  runs: readonly ActiveRun[],
): string[] {
  const continuing = runs.filter(({ status }) => status !== "stopping");
  if (continuing.length > NAMED_RUNS) {
    const cancel = lineFor(`cancel cronjob/${cronJob}`);
    return [`more than ${NAMED_RUNS} runs continue, or start later; to stop them: ${cancel}`];
  }
  return continuing.map(({ id, status }) => {
    const what =
      status === "pending" ? "a waiting run continues, and starts later" : "a run continues";
    return `${what}; to stop it: ${lineFor(`cancel ${id}`)}`;
  });
}

/** The run-once containers that the module's nodes start. */
export function runOnceLines(before: Manifest | undefined, after: ModuleManifest): string[] {
  return planModule(before, after)
    .filter(({ action }) => action === "runOnce")
    .map(({ key }) => `${key.replace(":", " ")} runs once`);
}

function occurrenceLine(span: Interval | undefined, one: string, many = one): string | undefined {
  if (span === undefined) return undefined;
  const { count, countIsExact, firstAt, lastAt } = span;
  if (count === 1 && countIsExact) return `the occurrence at ${utcText(firstAt)} ${one}`;
  const number = `${countIsExact ? "" : "more than "}${count}`;
  return `${number} occurrences from ${utcText(firstAt)} to ${utcText(lastAt)} ${many}`;
}
