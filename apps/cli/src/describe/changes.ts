import { checkSchedule } from "@mesh/concurrency";
import {
  compareManifests,
  type Manifest,
  type ManifestChange,
  type ModuleManifest,
  type PlanStep,
  scheduleFromManifest,
} from "@mesh/declaration";
import type { ApplyAnswer } from "@mesh/protocol";
import { lineDiff, paintDiff } from "../output/line-diff.ts";
import { printable } from "../output/paint.ts";
import { tableLines } from "../output/table.ts";
import { fromNow, localText } from "../output/times.ts";
import type { StepResult } from "../runtime/batch.ts";
import type { Context } from "../runtime/command-context.ts";
import { asApplied, effectLines } from "./effects.ts";
import { planModule, restartLines, staleLines, staleServices } from "./stale-services.ts";

/** What changed, or would change: old and new values, and what follows from them. */
export function describeChanges(
  context: Context,
  manifest: Manifest,
  response: ApplyAnswer,
): StepResult {
  const { before, next, passedOver, effects, nodes, warnings } = response;
  const applied = asApplied(manifest, response);
  const changes = before === undefined ? [] : compareManifests(before, applied).changes;
  const notRestarted = nodes?.length ? staleServices(before, manifest) : [];
  const data = {
    ...(before === undefined ? {} : { changes }),
    ...(next === undefined ? {} : { next }),
    ...(passedOver === undefined ? {} : { passedOver }),
    ...(effects === undefined ? {} : { effects }),
    ...(nodes === undefined ? {} : { nodes }),
    ...(notRestarted.length === 0 ? {} : { notRestarted }),
    ...(warnings.length === 0 ? {} : { warnings }),
  };
  const isChanged = response.outcome !== "unchanged";
  const lines =
    manifest.kind === "Module"
      ? [
          ...(isChanged ? moduleLines(context, manifest, before, changes) : []),
          nodesLine(context, manifest, nodes),
        ]
      : [...valueLines(context, changes), ...timeLines(context, manifest, response)];
  const all = [
    ...lines,
    ...(nodes?.length ? restartLines(before, manifest) : []),
    ...[...effectLines(context, manifest, response), ...staleLines(notRestarted)].map((line) =>
      context.paint(line, "yellow"),
    ),
  ];
  return { data, lines: all.map((line) => `  ${line}`) };
}

/** Each changed field with its old and new value. */
export function valueLines(
  { paint }: Context,
  changes: readonly ManifestChange[],
): readonly string[] {
  const width = Math.max(0, ...changes.map(({ path }) => path.join(".").length));
  return changes.flatMap((change) => {
    const name = printable(change.path.join("."));
    if (isLongText(change.before) || isLongText(change.after)) {
      return [name, ...textLines(change).map((line) => `  ${paintDiff(line, paint)}`)];
    }
    const [before, after] = [valueText(change.before), valueText(change.after)];
    const line = `${name.padEnd(width)}  ${before} -> ${after}`;
    if (line.length <= LONG) {
      return [`${name.padEnd(width)}  ${paint(before, "red")} -> ${paint(after, "green")}`];
    }
    return [name, paint(`  - ${before}`, "red"), paint(`  + ${after}`, "green")];
  });
}

const LONG = 96;
const MOST_LINES = 12;

const isLongText = (value: unknown): boolean => typeof value === "string" && /\n./.test(value);

/** The first lines that differ in a multi-line string. `mesh diff` shows all of them. */
function textLines({ before = "", after = "" }: ManifestChange): readonly string[] {
  const lines = lineDiff(String(before), String(after)).filter((line) => /^[-+]/.test(line));
  const more = lines.length - MOST_LINES;
  const rest = more > 0 ? [`... and ${more} more lines, which mesh diff shows`] : [];
  return [...lines.slice(0, MOST_LINES), ...rest];
}

/** A value on one line. */
function valueText(value: unknown): string {
  if (value === undefined) return "(none)";
  if (typeof value !== "string") return printable(JSON.stringify(value));
  return value === "" || value !== value.trim() ? JSON.stringify(value) : printable(value);
}

/** When a CronJob is due, as it was and as it is now. */
function timeLines(
  { paint, surroundings, lineFor }: Context,
  manifest: Manifest,
  { outcome, before, next }: ApplyAnswer,
): readonly string[] {
  if (manifest.kind !== "CronJob" || next === undefined) return [];
  const zoneOf = (one: Manifest | undefined): string =>
    (one?.kind === "CronJob" ? one.timezone : undefined) ?? "UTC";
  const text = (at: number | undefined, timeZone: string): string =>
    at === undefined ? "-" : localText(at, { timeZone, zones: surroundings.zones });
  const [oldZone, zone] = [zoneOf(before), zoneOf(manifest)];
  const [first] = next.after;
  const whyNone = (ofSuspension: string): readonly string[] => {
    const { schedule } = scheduleFromManifest(manifest);
    const warnings = checkSchedule(schedule, {
      now: surroundings.now(),
      zones: surroundings.zones,
    });
    const ended = warnings.find(({ code }) => code === "timing.never");
    if (ended === undefined) return [`suspended: ${ofSuspension}`];
    if (ended.pointer === "/endAt") return ["ended: no occurrence is left up to endAt"];
    return [outcome === "created" ? "it never runs" : "ended: no occurrence is left"];
  };
  if (outcome === "created") {
    if (first === undefined) return whyNone("no runs are scheduled");
    return [`next ${text(first, zone)} ${zone}, ${fromNow(first, surroundings.now())}`];
  }
  const was = next.before ?? [];
  const rows = Array.from({ length: Math.max(was.length, next.after.length) }, (_, at) => at);
  const table = tableLines(
    rows,
    [
      { title: `DUE BEFORE (${oldZone})`, text: (at) => text(was[at], oldZone) },
      { title: `DUE NOW (${zone})`, text: (at) => text(next.after[at], zone) },
    ],
    paint,
  );
  return [
    ...table,
    ...(first === undefined
      ? whyNone(`${lineFor(`resume ${manifest.name}`)} starts runs again`)
      : []),
    "the change applies only to future occurrences",
  ];
}

/** What a node does with the module, resource by resource, each with what changes in it. */
function moduleLines(
  context: Context,
  after: ModuleManifest,
  before: Manifest | undefined,
  changes: readonly ManifestChange[],
): readonly string[] {
  const of = (key: string | undefined): readonly ManifestChange[] =>
    changes.flatMap((change) => {
      const [list, own, ...path] = change.path;
      const isOfResource = list === "resources" && own !== undefined;
      if (key === undefined) return isOfResource ? [] : [change];
      return isOfResource && own === key && path.length > 0 ? [{ ...change, path }] : [];
    });
  const steps = planModule(before, after).filter(({ action }) => action !== "keep");
  return [
    ...steps.flatMap((step) => [
      stepText(step),
      ...valueLines(context, of(step.key)).map((line) => `  ${line}`),
    ]),
    ...valueLines(context, of(undefined)),
  ];
}

function stepText(step: PlanStep): string {
  const what = step.key.replace(":", " ");
  const isKnown = "previous" in step && step.previous !== undefined;
  switch (step.action) {
    case "create":
      return `${what} is created`;
    case "update":
      return `${what} is updated`;
    case "install":
      return `${what} ${isKnown ? "is updated" : "is created"}; it runs when it is due`;
    case "runOnce":
      return `${what} runs once${isKnown ? " again" : ""}`;
    case "remove":
      return `${what} is removed${step.type === "directory" ? "; the data in it stays" : ""}`;
    case "keep":
      return `${what} stays`;
  }
}

function nodesLine(
  { lineFor }: Context,
  { module }: ModuleManifest,
  nodes: readonly string[] = [],
): string {
  if (nodes.length > 0) return `on ${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}`;
  return `not assigned to a node; run: ${lineFor(`assign ${module} --node NODE`)}`;
}
