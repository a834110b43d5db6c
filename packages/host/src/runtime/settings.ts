import type { HostBound } from "@mesh/declaration";
import type { ResolvedPath } from "./paths.ts";

/** The host's own configuration with its defaults. Nothing in it comes from the server. */
export interface HostSettings {
  readonly node: string;
  /** Names this host on its engine, apart from other hosts and other data folders. */
  readonly host: string;
  /** Tells the server this agent apart from a copy of it. */
  readonly agentId: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: { readonly cpuMillicores: number; readonly memoryBytes: number };
  readonly bound: HostBound;
  readonly offers: HostOffers;
  /** The limits of a container that sets none: the maximums that the host's file sets. */
  readonly defaults: ContainerLimits;
  /** A scheduled run that takes longer is stopped and has failed; absent: never. */
  readonly maxRunSeconds?: number | undefined;
  readonly stopGraceSeconds: number;
  readonly pruneImagesAfterSeconds: number | "never";
  readonly output: OutputLimits;
  /** Where volume claims live. */
  readonly volumesFolder: string;
  /** Where the secrets of running tasks lie. */
  readonly secretsFolder: string;
  readonly agentVersion: string;
  readonly zoneData: string;
}

/** A folder of the host that Jobs may mount. */
export interface OfferedFolder {
  readonly path: string;
  /** Otherwise Jobs may only read it. */
  readonly writable?: boolean | undefined;
  /** A Job that mounts it runs with these ids, instead of those of its namespace. */
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

/** The ids with which a Job that names this user runs. */
export interface OfferedUser {
  readonly uid: number;
  readonly gid: number;
}

/** The folders, networks and users that Jobs may ask for, by name. */
export interface HostOffers {
  readonly folders: ReadonlyMap<string, OfferedFolder>;
  readonly networks: ReadonlyMap<string, string>;
  readonly users: ReadonlyMap<string, OfferedUser>;
  /** The agent's folders in which containers can create links. */
  readonly ownFolders: readonly ResolvedPath[];
  /** The engine's socket, without links. Absent for `raw-exec`. */
  readonly socketPath?: string | undefined;
}

/** How much of what a container prints is sent to the server. */
export interface OutputLimits {
  /** The first characters of each run are sent whole. */
  readonly wholeCharacters: number;
  /** After those about so many a second; of what is more, the middle is left out. */
  readonly charactersPerSecond: number;
}

export interface ContainerLimits {
  readonly cpuMillicores: number | "none";
  readonly memoryBytes: number | "none";
  readonly pids: number;
}
