import { createHash } from "node:crypto";
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { cpus, hostname, totalmem } from "node:os";
import { dirname, join } from "node:path";
import { engineZones } from "@mesh/cron";
import type { HostBound } from "@mesh/declaration";
import { isLabel } from "@mesh/input";
import packageFile from "../../package.json" with { type: "json" };
import type { ImagesWithoutInit } from "../engine/docker/podman-init.ts";
import { type RegistryCredentials, registryName } from "../engine/docker/registries.ts";
import { type Clock, readBootId } from "../runtime/clock.ts";
import type { HostSettings } from "../runtime/settings.ts";
import { StartError } from "../runtime/start-error.ts";
import { openDataDir } from "./data-dir.ts";
import { type OffersConfig, readOffers } from "./offers.ts";

/** What runs containers: a container engine's socket, or the host's own processes. */
export type EngineChoice =
  | { readonly kind: "docker" | "podman"; readonly socketPath: string }
  | { readonly kind: "raw-exec" };

/** What differs from `defaultBound`. */
export interface BoundChanges {
  readonly roots?: readonly string[] | undefined;
  readonly accountRange?: HostBound["accountRange"] | undefined;
  readonly registries?: readonly string[] | undefined;
  readonly maximum?:
    | { readonly [K in keyof HostBound["maximum"]]?: number | undefined }
    | undefined;
}

export interface AgentConfig {
  readonly node: string;
  readonly serverUrl: string;
  /** The node's token. Without one, the node uses the token that it got by joining. */
  readonly token?: string | undefined;
  /** Lets a node without a token get one of its own, which it keeps in its data folder. */
  readonly joinToken?: string | undefined;
  /** The agent's own records; one agent at a time. */
  readonly dataDir: string;
  /** Where `/var/lib/mesh` and `/etc/mesh` of modules lie instead of the root. */
  readonly hostPrefix?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly engine: EngineChoice;
  readonly capacity?: HostSettings["capacity"] | undefined;
  /**
   * Which user each module's account is: one of the host's range (`mapped`), or for all the one
   * that the agent runs as (`own`). An agent that is not root has no choice; root's is `mapped`.
   */
  readonly accounts?: "mapped" | "own" | undefined;
  /** What differs from the bound as delivered; `rawExec` follows from the engine chosen. */
  readonly bound?: BoundChanges | undefined;
  readonly offers?: OffersConfig | undefined;
  readonly registryCredentials?: RegistryCredentials | undefined;
  /** The images whose program is process 1 on Podman, as it always is on Docker; none if absent. */
  readonly imagesWithoutInit?: ImagesWithoutInit | undefined;
  /** A scheduled run that takes longer is stopped and has failed; unset: no limit. */
  readonly maxRunSeconds?: number | undefined;
  /** 10 if absent. */
  readonly stopGraceSeconds?: number | undefined;
  /** For how long an image that the agent has pulled may be unused; 15 days if absent. */
  readonly pruneImagesAfterSeconds?: number | "never" | undefined;
  /** How much of what a container prints is sent: 10 million whole, and then 65536 a second. */
  readonly output?:
    | { readonly [K in keyof HostSettings["output"]]?: number | undefined }
    | undefined;
  readonly log?: "silent" | "error" | "warn" | "info" | "debug" | undefined;
  readonly clock?: Clock | undefined;
}

/** The systemd unit makes this writable, and the compose file shares it with the engine. */
export const RUNTIME_FOLDER = "/run/mesh-agent";

const MiB = 1024 * 1024;
const DEFAULT_GRACE_SECONDS = 10;
/** The image of a weekly Job stays, even if one run is skipped. */
const PRUNE_IMAGES_AFTER_SECONDS = 15 * 86_400;
/** The rate limit begins only at the length that a server keeps of one run by default. */
const OUTPUT = { wholeCharacters: 100_000_000, charactersPerSecond: 64 * 1024 };
/** Far above what distributions give to people and services. */
const ACCOUNT_RANGE = { first: 200_000, last: 265_535 };

/** The default bound of a host. */
export function defaultBound(node: string): HostBound {
  return {
    node,
    roots: ["/var/lib/mesh", "/etc/mesh"],
    accountRange: ACCOUNT_RANGE,
    rawExec: false,
    maximum: {
      declarationBytes: 4 * MiB,
      resources: 1000,
      schedules: 100,
      memory: totalmem(),
      cpu: cpus().length * 1000,
      pids: 1024,
      fileBytes: MiB,
    },
  };
}

/** Fills in what the config leaves open. Makes the data folder; throws a `StartError`. */
export function settingsOf(config: AgentConfig): HostSettings {
  const { node, bound = {}, engine } = config;
  if (!isLabel(node)) {
    throw new StartError(
      "config.invalid",
      `${JSON.stringify(node)} is not a valid node name`,
      "set MESH_NODE to at most 63 lower-case letters, digits and inner hyphens",
    );
  }
  const dataDir = openDataDir(config.dataDir);
  const base = defaultBound(node);
  const maximum = { ...base.maximum, ...present(bound.maximum ?? {}) };
  const host = createHash("sha256").update(`${node}\n${dataDir}`).digest("hex").slice(0, 16);
  const folders = { dataDir, secretsFolder: secretsFolder(config, host, dataDir) };
  const { roots = base.roots } = bound;
  const registries = bound.registries && [
    ...new Set(bound.registries.flatMap((one) => [one, registryName(one)])),
  ];
  const socketPath = engine.kind === "raw-exec" ? undefined : engine.socketPath;
  return {
    node,
    host,
    agentId: agentIdOf(dataDir),
    labels: config.labels ?? {},
    capacity: config.capacity ?? {
      cpuMillicores: cpus().length * 1000,
      memoryBytes: totalmem(),
    },
    bound: {
      ...base,
      ...present({ ...bound, registries }),
      maximum,
      rawExec: engine.kind === "raw-exec",
    },
    offers: readOffers(config.offers ?? {}, { ...config, ...folders, roots, socketPath }),
    defaults: {
      // Docker refuses more cpus than there are.
      cpuMillicores:
        bound.maximum?.cpu === undefined ? "none" : Math.min(maximum.cpu, base.maximum.cpu),
      memoryBytes: bound.maximum?.memory ?? "none",
      pids: maximum.pids,
    },
    maxRunSeconds: config.maxRunSeconds,
    stopGraceSeconds: config.stopGraceSeconds ?? DEFAULT_GRACE_SECONDS,
    pruneImagesAfterSeconds: config.pruneImagesAfterSeconds ?? PRUNE_IMAGES_AFTER_SECONDS,
    output: { ...OUTPUT, ...present(config.output ?? {}) },
    volumesFolder: join(dataDir, "volumes"),
    secretsFolder: folders.secretsFolder,
    agentVersion: packageFile.version,
    zoneData: process.versions.tz ?? engineZones().version,
  };
}

/**
 * Nothing on disk can identify an agent, because a clone copies it. Only one agent at a time can
 * lock the journal of this folder during this boot, so two with one id never run at once.
 */
function agentIdOf(dataDir: string): string {
  const { dev, ino } = statSync(dataDir, { bigint: true });
  const place = `${readBootId() ?? hostname()}\n${dev}\n${ino}`;
  return createHash("sha256").update(place).digest("hex").slice(0, 32);
}

type Present<T> = { [K in keyof T]: NonNullable<T[K]> };

function present<T extends object>(changes: T): Present<T> {
  const defined = Object.entries(changes).filter(([, value]) => value !== undefined);
  return Object.fromEntries(defined) as Present<T>;
}

/** The in-memory runtime folder if the agent may use it, or else one in the data folder. */
function secretsFolder(config: AgentConfig, host: string, dataDir: string): string {
  const isInMemory =
    prefersRuntimeFolder(config) &&
    isWritable(existsSync(RUNTIME_FOLDER) ? RUNTIME_FOLDER : dirname(RUNTIME_FOLDER));
  return isInMemory ? join(RUNTIME_FOLDER, host) : join(dataDir, "secrets");
}

/** Whether this agent keeps secrets in `RUNTIME_FOLDER` if it can. */
export function prefersRuntimeFolder({ hostPrefix }: AgentConfig): boolean {
  return process.getuid?.() === 0 && hostPrefix === undefined;
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
