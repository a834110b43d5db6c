import { parseQuantity } from "@mesh/declaration";
import type { JobSpec, Resources } from "@mesh/jobs";
import type { Capacity, PlacementConstraint } from "@mesh/placement";
import { ENGINE_LABEL, type TaskAssignment } from "@mesh/protocol";

/** Keeps a Job off older agents. Manifests cannot use the key, because it has a colon. */
export const CURRENT_AGENT: PlacementConstraint = {
  key: "mesh:agent",
  operator: "equals",
  value: "current",
};

/** The labels that placement adds to a node: for its agent's protocol version, and its engine. */
export function builtInLabels(protocol: number, engine: string): Readonly<Record<string, string>> {
  return {
    [CURRENT_AGENT.key]: protocol >= 2 ? CURRENT_AGENT.value : "outdated",
    [ENGINE_LABEL]: engine,
  };
}

type Features =
  | "entrypoint"
  | "imagePullPolicy"
  | "resources"
  | "hostFolders"
  | "networks"
  | "user"
  | "secrets"
  | "waitForBackground";

/** The first protocol version in which a secret can be a variable. */
export const SECRET_VARIABLES_SINCE = 5;

/** The first protocol version in which a module's step can have secrets and be cancelled. */
export const STEP_OPERATIONS_SINCE = 6;

/** The first protocol version in which an agent says when things happened, in the server's time. */
export const SERVER_TIME_SINCE = 7;

/** Whether a Job has a variable whose value is a secret. */
export function hasSecretVariables({ secrets = [] }: Pick<JobSpec, "secrets">): boolean {
  return secrets.some(({ env }) => env !== undefined);
}

/** Whether an agent can take a Job with `waitForBackground`. Any on `raw-exec` waits by itself. */
export const canWait = (protocol: number, engine?: string): boolean =>
  protocol >= 5 || engine === "raw-exec";

/** The fields of a Job that an agent of this protocol version would not honour. */
export function unsupportedFields(
  spec: Pick<JobSpec, Features>,
  protocol: number,
  engine?: string,
): string[] {
  const { entrypoint, imagePullPolicy, resources, hostFolders = [], networks = [] } = spec;
  const fields: readonly [name: string, since: number, isUsed: boolean][] = [
    ["entrypoint", 2, entrypoint !== undefined],
    ["imagePullPolicy", 2, imagePullPolicy === "Always" || imagePullPolicy === "Never"],
    ["resources.limits", 2, limitsOf(resources) !== undefined],
    ["hostFolders", 3, hostFolders.length > 0],
    ["networks", 3, networks.length > 0],
    ["user", 4, spec.user !== undefined],
    ["secrets with env", SECRET_VARIABLES_SINCE, hasSecretVariables(spec)],
    ["waitForBackground", 5, spec.waitForBackground === true && !canWait(protocol, engine)],
  ];
  return fields.filter(([, since, isUsed]) => isUsed && since > protocol).map(([name]) => name);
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
