// What Compose derives from a file's location and its top-level sections: the host paths of
// volumes, and the engine's names for networks and containers.
import { isPlainMap } from "@mesh/input";
import type { Obstacle } from "../model/draft.ts";
import { normalizePath } from "../model/paths.ts";
import { flagOf, pairsOf, type Service, servicesOf, textOf, valueAt } from "./compose-values.ts";

/** A Compose file, and where it is. */
export interface Project {
  readonly file: unknown;
  /** The folder of the file. Unknown for standard input. */
  readonly directory?: string | undefined;
  /** The prefix of its containers, volumes and networks. */
  readonly name: string | undefined;
}

export const UNKNOWN_PROJECT: Obstacle = {
  message: "the names of its containers and networks depend on the folder of the file",
  help: "import the file by its path, or give the name of its project",
  options: ["--env COMPOSE_PROJECT_NAME=<name>"],
};

/** What a file has that only Compose can resolve, if anything. */
export function needOfCompose(file: unknown, isPiped: boolean): string | undefined {
  const services = [...servicesOf(file).values()];
  // The output of `docker compose config` still lists label files and the variables that are unset.
  const isOutput =
    isPiped &&
    valueAt(file, "name") !== undefined &&
    services.every(({ networks, network_mode, environment, labels }) => {
      return (isPlainMap(networks) || network_mode) && ![environment, labels].some(Array.isArray);
    });
  const fields = ["env_file", "extends", ...(isOutput ? [] : ["label_file"])];
  const values = services.flatMap(({ environment }) => [...pairsOf(environment).values()]);
  const text = JSON.stringify(file ?? {}).replaceAll("$$", "");
  if (/\$[{A-Za-z_]/.test(text) || (!isOutput && values.includes(undefined))) return "variables";
  if (valueAt(file, "include") !== undefined) return "include";
  return fields.find((field) => services.some((service) => field in service));
}

/** The name that Compose gives the project, unless a variable does. */
export function projectName(file: unknown, directory: string | undefined): string | undefined {
  const folder = directory?.split("/").at(-1)?.toLowerCase();
  return textOf(valueAt(file, "name")) ?? folder?.replace(/^[^a-z0-9]+|[^\w-]/g, "");
}

/** Where Docker keeps local volumes. If a host has them elsewhere, its offer says so. */
const VOLUMES = "/var/lib/docker/volumes";

/** The absolute path of a mount's source on the host, if the file shows it. */
export function hostPathOf(
  source: string,
  isCompose: boolean,
  project: Project,
): string | undefined {
  const { file, directory } = project;
  if (source.startsWith("/")) return normalizePath(source);
  if (/^\.|^\w[^:]*\//.test(source))
    return isCompose && directory ? normalizePath(`${directory}/${source}`) : undefined;
  if (!/^\w[\w.-]*$/.test(source)) return undefined;
  if (!isCompose) return `${VOLUMES}/${source}/_data`;
  const volume = definitionOf(file, "volumes", source);
  const options = valueAt(volume, "driver_opts");
  if (/\br?bind\b/.test(String(valueAt(options, "o"))))
    return hostPathOf(String(valueAt(options, "device")), true, project);
  if (options !== undefined || (valueAt(volume, "driver") ?? "local") !== "local") return undefined;
  const name = engineName("volumes", source, project);
  return name && `${VOLUMES}/${name}/_data`;
}

/** The engine's name for a volume or a network of the file. */
export function engineName(
  section: "volumes" | "networks",
  key: string,
  { file, name }: Project,
): string | undefined {
  const definition = definitionOf(file, section, key);
  const named = textOf(valueAt(definition, "name") ?? valueAt(definition, "external.name"));
  if (named !== undefined) return named;
  return flagOf(valueAt(definition, "external")) ? key : name && `${name}_${key}`;
}

/** The name of a service's first container. */
export function containerName(
  name: string,
  service: Service,
  project: Project,
): string | undefined {
  return textOf(service.container_name) ?? (project.name && `${project.name}-${name}-1`);
}

/** Keys can contain dots, which `valueAt` would split. */
export function definitionOf(holder: unknown, section: string, key: string): unknown {
  const definitions = valueAt(holder, section);
  return isPlainMap(definitions) ? definitions[key] : undefined;
}
