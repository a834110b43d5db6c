import { parseQuantity } from "@mesh/declaration";
import type { Resources } from "@mesh/jobs";
import type { Capacity } from "@mesh/placement";
import type { TaskAssignment } from "@mesh/protocol";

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
