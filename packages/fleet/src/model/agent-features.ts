import { parseQuantity } from "@mesh/declaration";
import type { JobSpec, Resources } from "@mesh/jobs";
import type { Capacity, PlacementConstraint } from "@mesh/placement";
import type { TaskAssignment } from "@mesh/protocol";

/** Keeps a Job off older agents. Manifests cannot use the key, because it has a colon. */
export const CURRENT_AGENT: PlacementConstraint = {
  key: "mesh:agent",
  operator: "equals",
  value: "current",
};

/** The label that placement adds to a node whose agent speaks this protocol version. */
export function agentLabel(protocol: number): Readonly<Record<string, string>> {
  return { [CURRENT_AGENT.key]: protocol >= 2 ? CURRENT_AGENT.value : "outdated" };
}

/** The fields of a Job that an agent of protocol version 1 would not honour. */
export function fieldsNeedingCurrentAgent(
  spec: Pick<JobSpec, "entrypoint" | "imagePullPolicy" | "resources">,
): readonly string[] {
  const { entrypoint, imagePullPolicy, resources } = spec;
  const fields: string[] = [];
  if (entrypoint !== undefined) fields.push("entrypoint");
  if (imagePullPolicy === "Always" || imagePullPolicy === "Never") fields.push("imagePullPolicy");
  if (limitsOf(resources) !== undefined) fields.push("resources.limits");
  return fields;
}

/** The requests as numbers; 0 for an absent one. */
export function requestOf({ cpu, memory }: Resources = {}): Capacity {
  return { cpuMillicores: millicoresOf(cpu), memoryBytes: bytesOf(memory) };
}

/** The limits for an assignment, or `undefined` if they equal the requests. */
export function limitsOf(resources: Resources | undefined): TaskAssignment["work"]["limits"] {
  if (resources?.limits === undefined) return undefined;
  const { cpu = resources.cpu, memory = resources.memory } = resources.limits;
  const cpuMillicores = cpu === "none" ? cpu : millicoresOf(cpu);
  const memoryBytes = memory === "none" ? memory : bytesOf(memory);
  const request = requestOf(resources);
  const isRequest = cpuMillicores === request.cpuMillicores && memoryBytes === request.memoryBytes;
  return isRequest ? undefined : { cpuMillicores, memoryBytes };
}

function millicoresOf(cpu: string | undefined): number {
  return cpu === undefined ? 0 : parseQuantity(cpu, "cpu").millicores;
}

function bytesOf(memory: string | undefined): number {
  return memory === undefined ? 0 : parseQuantity(memory, "memory").bytes;
}
