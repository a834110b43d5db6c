import { existsSync } from "node:fs";
import { socketClient } from "./connection.ts";

export interface FoundEngine {
  readonly kind: "docker" | "podman";
  readonly socketPath: string;
  readonly version: string;
}

/** An engine that takes longer to return its version counts as absent. */
const TIMEOUT_MS = 3000;

/**
 * The first container engine that responds: the one `DOCKER_HOST` names, then Docker's and Podman's
 * usual sockets, or only the `socketPaths` given. `undefined` when none does.
 */
export async function findEngine(
  options: { readonly socketPaths?: readonly string[] | undefined } = {},
): Promise<FoundEngine | undefined> {
  for (const socketPath of options.socketPaths ?? usualSockets(process.env)) {
    if (!existsSync(socketPath)) continue;
    const found = await queryVersion(socketPath).catch(() => undefined);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns the kind and version of the engine behind a socket; rejects on a timeout. */
export async function queryVersion(socketPath: string): Promise<FoundEngine> {
  const docker = socketClient({ socketPath, timeout: TIMEOUT_MS });
  const { Version, Components } = await docker.version();
  const isPodman = (Components ?? []).some(({ Name }) => /podman/i.test(Name));
  return { kind: isPodman ? "podman" : "docker", socketPath, version: Version };
}

/** The folder of the engine's images and containers, if it tells. */
export async function queryStorageFolder(socketPath: string): Promise<readonly string[]> {
  const info = socketClient({ socketPath, timeout: TIMEOUT_MS }).info();
  const { DockerRootDir: folder } = await info.catch(() => ({}));
  return typeof folder === "string" && folder !== "" ? [folder] : [];
}

function usualSockets(environment: NodeJS.ProcessEnv): readonly string[] {
  const { DOCKER_HOST: named, XDG_RUNTIME_DIR: own } = environment;
  return [
    ...(named?.startsWith("unix://") ? [named.slice("unix://".length)] : []),
    "/var/run/docker.sock",
    ...(own === undefined ? [] : [`${own}/docker.sock`]),
    "/run/podman/podman.sock",
    ...(own === undefined ? [] : [`${own}/podman/podman.sock`]),
  ];
}
