import { containerKind, type ModuleManifest } from "@mesh/declaration";
import type { MeshClient, ModuleView } from "@mesh/protocol";
import { badInput, cannot } from "../errors/command-error.ts";

type Resource = Extract<ModuleManifest["resources"][number], { type: "container" }>;

/** A container that a module declares. */
export interface ModuleContainer {
  /** `module/container`, as lists show it and commands accept it. */
  readonly path: string;
  readonly module: string;
  readonly resource: Resource;
  readonly kind: ReturnType<typeof containerKind>;
  /** The nodes that have the module. */
  readonly nodes: readonly string[];
}

export function containersOf({ module, manifest, nodes }: ModuleView): readonly ModuleContainer[] {
  return manifest.resources
    .filter((resource) => resource.type === "container")
    .map((resource) => {
      const path = `${module}/${resource.name}`;
      return { path, module, resource, kind: containerKind(resource), nodes };
    });
}

export async function allContainers(client: MeshClient): Promise<readonly ModuleContainer[]> {
  return (await client.modules()).flatMap(containersOf);
}

/** The container with this path, or the only one with this name. Throws if several have it. */
export function findContainer(
  all: readonly ModuleContainer[],
  name: string,
): ModuleContainer | undefined {
  const found = all.filter(({ path, resource }) => path === name || resource.name === name);
  if (found.length <= 1) return found[0];
  const paths = found.map(({ path }) => path).join(", ");
  const message = `${name} is the name of a container in several modules`;
  throw badInput("usage.name", message, `specify the module: ${paths}`);
}

/** The scheduled containers that a name means: all of the module with that name, or else one. */
export async function findScheduled(
  client: MeshClient,
  name: string,
): Promise<readonly ModuleContainer[]> {
  const all = (await allContainers(client)).filter(({ kind }) => kind === "scheduled");
  const ofModule = all.filter(({ module }) => module === name);
  return ofModule.length > 0 ? ofModule : [findContainer(all, name) ?? []].flat();
}

/** The scheduled containers of a module. Throws if it does not exist, or has none. */
export async function scheduledOf(
  client: MeshClient,
  module: string,
): Promise<readonly ModuleContainer[]> {
  const found = containersOf(await client.module(module)).filter(
    ({ kind }) => kind === "scheduled",
  );
  if (found.length > 0) return found;
  throw cannot("not-found", `module/${module} has no scheduled container`);
}

/** The module and the node in the id of a container's run or of a step. */
export function parseRunId(
  id: string,
): { readonly node: string; readonly module: string } | undefined {
  const [, node, module] = /^([^.]+)\.([^.]+)\.[^.]+$/.exec(id) ?? [];
  return node === undefined || module === undefined ? undefined : { node, module };
}
