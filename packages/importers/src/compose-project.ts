// What Compose derives from a file's location and its top-level sections: the host paths of
// volumes, and the engine's names for networks.
import { isPlainMap } from "@mesh/input";
import { normalizeMountPath } from "@mesh/kubernetes";
import { flagOf, otherFields, type Service, textOf, valueAt } from "./compose-values.ts";
import type { Taken } from "./entry.ts";

/** A compose file, and where it is. */
export interface Project {
  readonly file: unknown;
  /** The folder of the file. Unknown for standard input. */
  readonly directory?: string | undefined;
}

/** The absolute path of a mount's source, also for a named volume that binds a host folder. */
export function hostPathOf(source: string, { file, directory }: Project): string | undefined {
  const options = valueAt(definitionOf(file, "volumes", source), "driver_opts");
  const isBind = /\br?bind\b/.test(String(valueAt(options, "o")));
  const path = isBind ? String(valueAt(options, "device")) : source;
  if (path.startsWith("/")) return normalizeMountPath(path);
  const isRelative = /^\.|^\w[^:]*\//.test(path);
  return isRelative && directory ? normalizeMountPath(`${directory}/${path}`) : undefined;
}

/** The networks on which a service reached other containers by name. */
export function takeNetworks(service: Service, project: Project): Taken {
  const mode = textOf(service.network_mode);
  if (mode !== undefined) return takeEngineNetwork(mode, "network_mode");
  const listed = isPlainMap(service.networks) ? Object.keys(service.networks) : service.networks;
  const keys = [listed ?? []].flat().map(String);
  const networks: string[] = [];
  const notes: string[] = [];
  for (const key of keys.length === 0 ? ["default"] : keys) {
    const name = networkName(key, project);
    if (name === undefined) {
      notes.push(
        `it does not join the network ${key}, whose name depends on the file's folder:\n` +
          "import the file by its path, or the output of docker compose config",
      );
    } else {
      networks.push(name);
    }
    const options = otherFields(definitionOf(service, "networks", key), []).join(", ");
    if (options) notes.push(`these options of the network ${key} are left out: ${options}`);
  }
  return { template: {}, notes, networks };
}

/** A network by the engine's name for it, as given in `setting`. */
export function takeEngineNetwork(name: string | undefined, setting: string): Taken {
  if (!name || name === "bridge" || name === "default") return { template: {}, notes: [] };
  if (!/^(?:host|none)$|:/.test(name)) return { template: {}, notes: [], networks: [name] };
  const note = `${setting} ${name} is not supported: it joins the node's default network`;
  return { template: {}, notes: [note] };
}

function networkName(key: string, { file, directory }: Project): string | undefined {
  const network = definitionOf(file, "networks", key);
  const named = textOf(valueAt(network, "name") ?? valueAt(network, "external.name"));
  if (named !== undefined) return named;
  if (flagOf(valueAt(network, "external"))) return key;
  const folder = directory?.split("/").at(-1)?.toLowerCase();
  const project = textOf(valueAt(file, "name")) ?? folder?.replace(/^[^a-z0-9]+|[^\w-]/g, "");
  return project ? `${project}_${key}` : undefined;
}

/** Keys can contain dots, which `valueAt` would split. */
function definitionOf(holder: unknown, section: string, key: string): unknown {
  const definitions = valueAt(holder, section);
  return isPlainMap(definitions) ? definitions[key] : undefined;
}
