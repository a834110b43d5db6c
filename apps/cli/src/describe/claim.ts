import type { ClaimView, EventView } from "@mesh/protocol";
import { type Column, fieldLines } from "../output/table.ts";
import { bothTexts, fromNow } from "../output/times.ts";
import type { Context } from "../runtime/command-context.ts";
import { eventLines } from "./event.ts";
import { section } from "./section.ts";

/** A volume claim in full. */
export function claimLines(
  context: Context,
  view: ClaimView,
  events: readonly EventView[],
): readonly string[] {
  const { paint, reader } = context;
  const timeText = (at: number | undefined): string | undefined =>
    at === undefined
      ? undefined
      : `${fromNow(at, context.surroundings.now())}, ${bothTexts(at, reader)}`;
  return [
    ...fieldLines(
      [
        ["name", view.name],
        ["namespace", view.namespace],
        ["status", statusText(view)],
        ["problem", view.problem],
        ["node", view.node],
        ["path", pathText(view)],
        ["last used", timeText(view.lastUsedAt)],
        ["deleted", timeText(view.deletedAt)],
      ],
      paint,
    ),
    ...section("Events", eventLines(context, events), paint),
  ];
}

export const claimColumns = (now: number): readonly Column<ClaimView>[] => [
  { title: "NAME", text: ({ name }) => name },
  { title: "STATUS", text: statusText, colour: ({ problem }) => (problem ? "red" : undefined) },
  { title: "NODE", text: ({ node }) => node },
  {
    title: "LAST USED",
    text: ({ lastUsedAt }) => (lastUsedAt === undefined ? undefined : fromNow(lastUsedAt, now)),
  },
  { title: "PATH", text: pathText },
];

/** A claim has no path until its node's agent has reported its data directory. */
export const pathText = ({ path, namespace, name }: ClaimView): string =>
  path ?? `<dataDir>/volumes/${namespace}/${name}`;

function statusText({ status, usedBy, problem }: ClaimView): string {
  if (status === "inUse") return `used by ${usedBy}`;
  return problem === undefined ? status : `${status} (delayed)`;
}
