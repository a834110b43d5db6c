import { argumentRangeError, checkList, checkObject, checkString } from "@mesh/input";
import type {
  HostContainer,
  HostDeclaration,
  HostModule,
  HostResource,
} from "../model/declaration.ts";
import type { ContainerResource, ModuleManifest, ModuleResource } from "../model/manifest.ts";
import { parseImageReference } from "../values/image-reference.ts";
import { accountOf } from "../values/names.ts";
import { formatAmount, parseQuantity } from "../values/quantity.ts";
import { contentHash } from "./content-hash.ts";

/**
 * The declaration for a node: the modules assigned to it, with all defaults written out. Images get
 * their full name, equal quantities the same text, and accounts the name `mesh-<module>`. Modules
 * are sorted by name; their resources keep their order. The modules must come from `parseManifest`.
 * Throws a `RangeError` if two modules have the same name, or if `generation` is not an integer of
 * at least 0.
 */
export function renderDeclaration(
  modules: readonly ModuleManifest[],
  options: { readonly node: string; readonly generation: number },
): HostDeclaration {
  checkList(modules, "modules");
  const { node, generation } = checkObject(options, "options");
  checkString(node, "node");
  if (!Number.isSafeInteger(generation) || generation < 0) {
    throw argumentRangeError(`generation must be a whole number from 0, found ${generation}`);
  }
  const rendered = modules
    .map(renderModule)
    .sort((a, b) => (a.module < b.module ? -1 : a.module > b.module ? 1 : 0));
  rendered.forEach(({ module }, index) => {
    if (rendered[index + 1]?.module === module) {
      throw argumentRangeError(`modules must have different names, found ${module} twice`);
    }
  });
  return { v: 1, node, generation, modules: rendered };
}

function renderModule({ module, resources }: ModuleManifest): HostModule {
  const account = accountOf(module);
  return { module, account, resources: resources.map((one) => renderResource(one, account)) };
}

function renderResource(resource: ModuleResource, account: string): HostResource {
  switch (resource.type) {
    case "directory": {
      const { type, path, mode = "0750" } = resource;
      return withHash({ type, path, mode, owner: account });
    }
    case "file": {
      const { type, path, mode = "0640", content } = resource;
      return withHash({ type, path, mode, owner: account, content });
    }
    case "container":
      return renderContainer(resource, account);
  }
}

function renderContainer(container: ContainerResource, account: string): HostContainer {
  const { type, name, image, command, environment, volumes, resources, schedule } = container;
  return withHash({
    type,
    name,
    account,
    image: parseImageReference(image).canonical,
    ...(command === undefined ? {} : { command }),
    environment: environment ?? {},
    volumes: (volumes ?? []).map(({ source, target, readOnly = false }) => ({
      source,
      target,
      readOnly,
    })),
    resources: renderResources(resources),
    "run-once": container["run-once"] ?? false,
    ...(schedule === undefined ? {} : { schedule }),
  });
}

/** Equal amounts get the same text, so that they have the same hash. */
function renderResources({ cpu, memory }: ContainerResource["resources"] = {}) {
  return {
    ...(cpu === undefined
      ? {}
      : { cpu: formatAmount(parseQuantity(cpu, "cpu").millicores, "cpu") }),
    ...(memory === undefined
      ? {}
      : { memory: formatAmount(parseQuantity(memory, "memory").bytes, "memory") }),
  };
}

function withHash<T extends object>(content: T): T & { readonly hash: string } {
  return { ...content, hash: contentHash(content) };
}
