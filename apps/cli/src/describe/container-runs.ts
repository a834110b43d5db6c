import { timetable } from "@mesh/cron";
import { scheduleFromContainer } from "@mesh/declaration";
import { explainFailure } from "@mesh/jobs";
import type { ContainerRunView, NodeView, RunRecord } from "@mesh/protocol";
import type { ModuleContainer } from "../client/module-containers.ts";
import { printableLine } from "../output/paint.ts";
import { utcText } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";

/** When a scheduled container runs next, what may keep it from that, and its last occurrences. */
export function scheduledContainerLines(
  { surroundings, lineFor }: Context,
  { path, module, resource, nodes: assigned }: ModuleContainer,
  {
    runs,
    nodes,
  }: { readonly runs: readonly ContainerRunView[]; readonly nodes: readonly NodeView[] },
): readonly string[] {
  const spec = scheduleFromContainer(resource);
  const nextAt = spec && timetable(spec, { zones: surroundings.zones }).first(surroundings.now());
  const next = nextAt === undefined ? "" : `; its next occurrence is ${utcText(nextAt)}`;
  const assign = lineFor(`assign ${module} --node NODE`);
  const headline =
    assigned.length === 0
      ? `${path} does not run until its module is assigned: ${assign}`
      : `${path} is scheduled "${resource.schedule}" (UTC) on ${assigned.join(", ")}${next}`;
  const details = [
    ...nodes
      .filter(({ node }) => assigned.includes(node))
      .flatMap((node) => obstacles(node, module)),
    ...(runs.length === 0 ? ["no occurrence has been reported yet"] : runs.map(containerRunText)),
  ];
  return [headline, ...details.map((line) => `  ${printableLine(line)}`)];
}

function obstacles(
  { node, ready, status, generation }: NodeView,
  module: string,
): readonly string[] {
  if (!ready) {
    const why = status?.unhealthy ?? "it sends no heartbeats, and reports its runs when it is back";
    return [`node ${node} is not ready: ${why}`];
  }
  const problems =
    status?.problems.filter((one) => one.module === module || one.module === "*") ?? [];
  if (problems.length > 0)
    return problems.map(({ message }) => `node ${node} has a problem: ${message}`);
  const isApplied = status?.applied && status.generation === generation;
  return isApplied ? [] : [`node ${node} has not applied its newest declaration yet`];
}

/** One occurrence, or a missed interval, with its outcome and the reason for it. */
export function containerRunText({ node, at, record }: ContainerRunView): string {
  return `${utcText(at)} on ${node}: ${outcomeText(record)}`;
}

function outcomeText(record: RunRecord): string {
  switch (record.outcome) {
    case "started":
      return `started as ${record.runId}, and has not ended`;
    case "succeeded":
      return `succeeded as ${record.runId}`;
    case "failed":
      return `failed as ${record.runId}: ${explainFailure(record)}`;
    case "cancelled":
      return `started as ${record.runId}, and was cancelled`;
    case "skipped": {
      const active = record.activeRunId === undefined ? "" : ` (${record.activeRunId})`;
      return `skipped, because ${record.reason}${active}`;
    }
    case "missed": {
      const { count, countIsExact, lastAt, reason } = record;
      const many = ` ${countIsExact ? "" : "more than "}${count} times up to ${utcText(lastAt)}`;
      return `did not run${count === 1 && countIsExact ? "" : many}, because ${reason}`;
    }
  }
}
