import {
  type ClaimView,
  type EventView,
  type ModuleDifference,
  type NodeView,
  unenforcedLimitsOf,
} from "@mesh/protocol";
import { cpuText, currentText, memoryText } from "../output/columns.ts";
import type { Column } from "../output/table.ts";
import { fieldLines, tableLines } from "../output/table.ts";
import { bothTexts, fromNow } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { claimColumns } from "./claim.ts";
import { eventLines } from "./event.ts";
import { section } from "./section.ts";

type Problem = NonNullable<NodeView["status"]>["problems"][number];

/** A node in full: its engine, its capacity, and what keeps it from being current. */
export function nodeLines(
  context: Context,
  view: NodeView,
  { claims, events }: Readonly<{ claims: readonly ClaimView[]; events: readonly EventView[] }>,
): readonly string[] {
  const { paint, reader } = context;
  const lease = view.leaseExpiresAt;
  const labels = Object.entries(view.labels).map(([key, value]) => `${key}=${value}`);
  const problems = view.status?.problems ?? [];
  const unhealthy = lease > context.surroundings.now() ? view.status?.unhealthy : undefined;
  const { folders = [], networks = [], users = [] } = view.offers ?? {};
  const folderNames = folders.map(({ name, writable }) => name + (writable ? "" : " (read-only)"));
  const claimTable: readonly Column<ClaimView>[] = [
    { title: "NAMESPACE", text: ({ namespace }) => namespace },
    ...claimColumns(context.surroundings.now()).filter(({ title }) => title !== "NODE"),
  ];
  return [
    ...fieldLines(
      [
        ["name", view.node],
        ["ready", view.ready ? "yes" : `no: ${unhealthy ?? "its lease has expired"}`],
        ["cordoned", view.cordoned ? "yes: it gets no new tasks" : undefined],
        ["current", currentText(view)],
        ["generation", view.generation],
        ["engine", engineText(view)],
        ["Jobs run as", view.engine.kind === "raw-exec" ? USER_OF_JOBS : undefined],
        ["cannot limit", unenforcedLimitsOf(view.labels).join(", ") || undefined],
        ["agent", view.agentVersion],
        ["zone data", view.zoneData],
        ["labels", labels.join(", ")],
        ["folders", folderNames.join(", ") || undefined],
        ["networks", networks.join(", ") || undefined],
        ["users", users.join(", ") || undefined],
        ["cpu", cpuText(view.used, view.capacity)],
        ["memory", memoryText(view.used, view.capacity)],
        ["modules", view.modules.join(", ")],
        ["lease", `${fromNow(lease, context.surroundings.now())}, ${bothTexts(lease, reader)}`],
      ],
      paint,
    ),
    ...section(
      "Problems",
      problems.length === 0 ? [] : tableLines(problems, problemColumns, paint),
      paint,
    ),
    ...section("Modules that differ from the server's", differenceLines(context, view), paint),
    ...section("Claims", claims.length === 0 ? [] : tableLines(claims, claimTable, paint), paint),
    ...section("Events", eventLines(context, events), paint),
  ];
}

function differenceLines({ paint, lineFor }: Context, view: NodeView): readonly string[] {
  if (!view.ahead) return [];
  const lines = view.differingModules
    ? tableLines(view.differingModules, differenceColumns, paint)
    : ["unknown: its agent has not reported them"];
  return [...lines, `for the commands that resolve this: ${lineFor("status")}`];
}

const DIFFERENCES: Readonly<Record<ModuleDifference["kind"], string>> = {
  version: "the node has another version",
  onlyOnNode: "only the node has it",
  onlyOnServer: "the node no longer has it",
};

const differenceColumns: readonly Column<ModuleDifference>[] = [
  { title: "MODULE", text: ({ module }) => module },
  { title: "DIFFERENCE", text: ({ kind }) => DIFFERENCES[kind] },
];

const USER_OF_JOBS = "the agent's user; an unprivileged user if that is root, except in mesh dev";

/** A warning that every status shows if work runs outside the security bound (R7). */
function engineText({ engine }: NodeView): string {
  const name = `${engine.kind} ${engine.version}`.trim();
  return engine.kind === "raw-exec" ? `${name}: plain processes, without isolation` : name;
}

const problemColumns: readonly Column<Problem>[] = [
  { title: "MODULE", text: ({ module }) => module },
  { title: "RESOURCE", text: ({ key }) => key },
  { title: "CODE", text: ({ code }) => code },
  { title: "MESSAGE", text: ({ message }) => message },
];
