import type { NodeState } from "@mesh/placement";
import { ENGINE_LABEL } from "@mesh/protocol";
import { readStored } from "../db/json.ts";
import type { NodeRecord } from "../db/tables.ts";
import type { Fleet } from "../model/fleet.ts";
import { needsMetBy } from "../model/needs.ts";
import { offersOf, takesTasks, usedByNode } from "./registry.ts";

/** Returns the nodes as placement sees them, without their volume claims. */
export async function statesOf(
  fleet: Fleet,
  nodes: readonly NodeRecord[],
): Promise<readonly NodeState[]> {
  const used = await usedByNode(
    fleet,
    nodes.map(({ name }) => name),
  );
  const labelled = nodes.map((node) => ({ node, labels: labelsOf(node) }));
  const hasRawExec = labelled.some(({ labels }) => isRawExec(labels));
  const containerLabels = hasRawExec ? await labelsOfContainerNodes(fleet) : new Set<string>();
  return labelled.map(({ node, labels }): NodeState => {
    const { name, cpuMillicores, memoryBytes } = node;
    const mustBeSelected = isRawExec(labels) && containerLabels.size > 0;
    return {
      nodeId: name,
      isReady: takesTasks(node),
      offers: needsMetBy(offersOf(node), labels),
      labels,
      ...(mustBeSelected && { selectors: selectorsOf(labels, containerLabels) }),
      capacity: { cpuMillicores, memoryBytes },
      used: used.get(name) ?? { cpuMillicores: 0, memoryBytes: 0 },
    };
  });
}

type Labels = Readonly<Record<string, string>>;

function labelsOf({ labels, engine }: Pick<NodeRecord, "labels" | "engine">): Labels {
  return { ...readStored(labels, {}), [ENGINE_LABEL]: readStored(engine, { kind: "" }).kind };
}

const isRawExec = (labels: Labels): boolean => labels[ENGINE_LABEL] === "raw-exec";

/** Each `key=value` of a container node. One that is down counts, so that its Jobs wait for it. */
async function labelsOfContainerNodes({ database }: Fleet): Promise<ReadonlySet<string>> {
  const rows = await database.exec(`select labels, engine from ${database.table("nodes")}`, []);
  const all = rows.map((row) => labelsOf({ labels: `${row.labels}`, engine: `${row.engine}` }));
  const pairs = all.filter((labels) => !isRawExec(labels)).flatMap(Object.entries);
  return new Set(pairs.map(([key, value]) => `${key}=${value}`));
}

/**
 * The labels that select a raw-exec node. One that it shares with a container node, such as a
 * zone, does not show that a Job is meant to run without its image.
 */
function selectorsOf(labels: Labels, containerLabels: ReadonlySet<string>): readonly string[] {
  const own = Object.keys(labels).filter((key) => !containerLabels.has(`${key}=${labels[key]}`));
  return [...new Set([ENGINE_LABEL, ...own])];
}
