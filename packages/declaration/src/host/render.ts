import { argumentRangeError, checkList, checkObject, checkString, type Path } from "@mesh/input";
import type {
  HostContainer,
  HostDeclaration,
  HostModule,
  HostResource,
} from "../model/declaration.ts";
import { DeclarationError } from "../model/errors.ts";
import { type Reading, toDiagnostic } from "../model/finding.ts";
import type { ContainerResource, ModuleManifest, ModuleResource } from "../model/manifest.ts";
import { readImageReference } from "../values/image-reference.ts";
import { accountOf } from "../values/names.ts";
import { formatAmount, type QuantityKind, readQuantity } from "../values/quantity.ts";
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

function renderModule({ module, resources }: ModuleManifest, index: number): HostModule {
  const account = accountOf(module);
  const rendered = resources.map((one, i) => renderResource(one, account, [index, "resources", i]));
  return { module, account, resources: rendered };
}

function renderResource(resource: ModuleResource, account: string, place: Path): HostResource {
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
      return renderContainer(resource, account, place);
  }
}

function renderContainer(
  container: ContainerResource,
  account: string,
  place: Path,
): HostContainer {
  const { type, name, image, command, environment, volumes, resources, schedule } = container;
  const secrets = container.secrets?.map(({ name, key = "value", env }) => ({ name, key, env }));
  return withHash({
    type,
    name,
    account,
    image: valueAt([...place, "image"], readImageReference(image)).canonical,
    ...(command === undefined ? {} : { command }),
    environment: environment ?? {},
    ...(secrets?.length ? { secrets } : {}),
    volumes: (volumes ?? []).map(({ source, target, readOnly = false }) => ({
      source,
      target,
      readOnly,
    })),
    resources: renderResources([...place, "resources"], resources),
    "run-once": container["run-once"] ?? false,
    ...(schedule === undefined ? {} : { schedule }),
  });
}

/** Normalizes `cpu` and `memory`, so that equal amounts (`1000m` and `1`) give the same hash. */
function renderResources(place: Path, { cpu, memory }: ContainerResource["resources"] = {}) {
  const amount = (text: string, kind: QuantityKind): string =>
    formatAmount(valueAt([...place, kind], readQuantity(text, kind)).units, kind);
  return {
    ...(cpu === undefined ? {} : { cpu: amount(cpu, "cpu") }),
    ...(memory === undefined ? {} : { memory: amount(memory, "memory") }),
  };
}

/**
 * The parsed value, or throws a `DeclarationError` that points to `path`. A module that was built
 * in code, without `parseManifest`, can contain an invalid value.
 */
function valueAt<T>(path: Path, reading: Reading<T>): T {
  if (reading.problem === undefined) return reading.value;
  throw new DeclarationError([toDiagnostic({ ...reading.problem, path })]);
}

function withHash<T extends object>(content: T): T & { readonly hash: string } {
  return { ...content, hash: contentHash(content) };
}
