import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { LimitKind } from "../engine.ts";
import { negotiatingClient, read, socketClient } from "./connection.ts";

export interface FoundEngine {
  readonly kind: "docker" | "podman";
  readonly socketPath: string;
  readonly version: string;
}

/** An engine that takes longer counts as absent. systemd may first have to start Podman. */
const PING_TIMEOUT_MS = 10_000;
/** Podman describes itself by running other programs, which is slow on a small or busy machine. */
const QUERY_TIMEOUT_MS = 60_000;
const SNAPSHOTTER = "io.containerd.snapshotter.v1";
/** The defaults of the system's containerd. */
const CONTAINERD = {
  config: "/etc/containerd/config.toml",
  socket: "/run/containerd/containerd.sock",
  root: "/var/lib/containerd",
};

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
  await read({ socketPath, timeout: PING_TIMEOUT_MS }, "/_ping");
  const docker = socketClient({ socketPath, timeout: QUERY_TIMEOUT_MS });
  const { Version, Components } = await docker.version();
  const isPodman = (Components ?? []).some(({ Name }) => /podman/i.test(Name));
  return { kind: isPodman ? "podman" : "docker", socketPath, version: Version };
}

/** The folders of the engine's images and containers and its unenforced limits, if it tells. */
export async function queryInfo({ kind, socketPath }: FoundEngine): Promise<{
  readonly folders: readonly string[];
  readonly unenforced: readonly LimitKind[];
}> {
  const client = negotiatingClient({ socketPath, timeout: QUERY_TIMEOUT_MS });
  const info = await client.info().catch(() => ({}));
  return {
    folders: storageFoldersOf(info, containerdConfig()),
    unenforced: kind === "docker" ? unenforcedLimitsIn(info) : [],
  };
}

/**
 * The limits that Docker's `/info` denies. Podman fills these fields from the machine's cgroups,
 * not from those that its user may use, so there the start probe finds a missing controller.
 */
export function unenforcedLimitsIn(info: Readonly<Record<string, unknown>>): readonly LimitKind[] {
  const fields = { cpu: info.CpuCfsQuota, memory: info.MemoryLimit, pids: info.PidsLimit };
  return (["cpu", "memory", "pids"] as const).filter((kind) => fields[kind] === false);
}

interface StorageInfo {
  readonly DockerRootDir?: string;
  readonly Driver?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly Containerd?: { readonly Address?: string };
}

/**
 * With the containerd image store, images are under containerd's root, which the API does not
 * report. The system's containerd names it in `config`; one that Docker starts uses Docker's root.
 */
export function storageFoldersOf(info: StorageInfo, config: string): readonly string[] {
  const { DockerRootDir: own, Driver, DriverStatus, Containerd } = info;
  if (!own) return [];
  if (!DriverStatus?.some(([, value]) => value === SNAPSHOTTER)) return [own];
  const address = Containerd?.Address ?? CONTAINERD.socket;
  const isOfSystem = address.endsWith(CONTAINERD.socket) || config.includes(address);
  // Only a key before the first table is containerd's own.
  const [topLevel = ""] = config.split(/^\s*\[/m);
  const configured = /^\s*root\s*=\s*["'](.+?)["']/m.exec(topLevel)?.[1] ?? CONTAINERD.root;
  const root = isOfSystem ? configured : join(own, "containerd", "daemon");
  // Snapshots can be on a disk of their own.
  return [own, root, join(root, `${SNAPSHOTTER}.${Driver}`)];
}

function containerdConfig(): string {
  try {
    return readFileSync(CONTAINERD.config, "utf8");
  } catch {
    return "";
  }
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
