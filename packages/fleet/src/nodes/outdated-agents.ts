import type { HostDeclaration, HostResource } from "@mesh/declaration";
import type { NodeStatus } from "@mesh/protocol";
import { declaredContainers } from "../admission/declared-containers.ts";
import type { NodeRecord } from "../db/tables.ts";
import { STEP_OPERATIONS_SINCE } from "../model/agent-features.ts";
import type { Fleet } from "../model/fleet.ts";

// An older agent would refuse a whole declaration for one step with secrets.

const hasSecrets = (one: HostResource): boolean => "secrets" in one;
const isGate = (one: HostResource): boolean =>
  one.type === "container" && one["run-once"] && hasSecrets(one);

/**
 * The declaration without what an agent of this protocol version cannot run. A scheduled step with
 * secrets is left out. A run-once step gates its module, which therefore stays as in `previous`.
 */
export function supportedPart(
  declaration: HostDeclaration,
  protocol: number,
  previous?: HostDeclaration,
): HostDeclaration {
  if (protocol >= STEP_OPERATIONS_SINCE) return declaration;
  const modules = declaration.modules.flatMap((wanted) => {
    const module = wanted.resources.some(isGate)
      ? previous?.modules.find((one) => one.module === wanted.module)
      : wanted;
    if (module === undefined || module.resources.some(isGate)) return [];
    const isWithheld = (one: HostResource): boolean =>
      "schedule" in one &&
      [one, ...wanted.resources].some((other) => "secrets" in other && other.name === one.name);
    return { ...module, resources: module.resources.filter((one) => !isWithheld(one)) };
  });
  return { ...declaration, modules };
}

/** The steps with secrets in the modules that are assigned to a node. */
export async function stepsWithSecrets(fleet: Fleet, node: string) {
  return (await declaredContainers(fleet, node)).filter(({ resource }) => resource.secrets?.length);
}

/** The status that the agent reports, with a problem for each step that is withheld from it. */
export async function withWithheldSteps(
  fleet: Fleet,
  { name, protocol }: NodeRecord,
  status: NodeStatus,
): Promise<NodeStatus> {
  const steps = protocol >= STEP_OPERATIONS_SINCE ? [] : await stepsWithSecrets(fleet, name);
  if (steps.length === 0) return status;
  const withheld = steps.map(({ module, resource }) => {
    const effect = resource["run-once"] ? "the module is not applied" : "it does not run";
    return {
      module,
      key: `container:${resource.name}`,
      code: "agent.outdated",
      message: `step ${resource.name} has secrets, so ${effect} until you upgrade the node's agent`,
    };
  });
  return { ...status, current: false, problems: [...status.problems, ...withheld] };
}
