import type { ModuleDifference } from "@mesh/protocol";
import type { NodeRecord } from "../db/tables.ts";
import { differences, holdOf } from "../nodes/hold.ts";
import { declarationOf } from "../nodes/registry.ts";
import { type Problem, since } from "./problem.ts";

/** A node that keeps modules which are newer than the server's, with the commands that end that. */
export function nodeAhead(record: NodeRecord): readonly Problem[] {
  const hold = holdOf(record);
  if (hold?.agent === undefined) return [];
  const { name: node } = record;
  const sync = `mesh node sync ${node}`;
  const steps = differences(hold, declarationOf(record))?.map((one) => adviceFor(one, node));
  const advice =
    steps === undefined
      ? `Its agent has not reported them. To go back to the server's, run ${sync}.`
      : `${steps.join(" ")} To go back to the server's, which can rerun old steps, run ${sync}.`;
  const message = `It keeps its modules unchanged, and still runs Jobs. ${advice}`;
  const subject = { kind: "node", namespace: "", work: node, node } as const;
  return [
    {
      key: `ahead:${node}`,
      attention: { ...subject, condition: "ahead", message, ...since(hold.agent.since) },
      notice: {
        type: "module-failed",
        message: `Node ${node} has newer modules than the server. ${message}`,
      },
    },
  ];
}

function adviceFor({ module, kind }: ModuleDifference, node: string): string {
  const target = `${module} --node ${node}`;
  switch (kind) {
    case "version":
      return `It has another version of ${module}: mesh apply the current manifest.`;
    case "onlyOnNode":
      return `It also has ${module}: mesh apply the current manifest, then mesh assign ${target}.`;
    case "onlyOnServer":
      return `It no longer has ${module}: mesh unassign ${target}.`;
  }
}
