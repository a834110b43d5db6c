import type { ZoneSource } from "@mesh/cron";
import type { Diagnostic, JobTemplate, Manifest } from "@mesh/declaration";
import { safeParseManifest } from "@mesh/declaration";

/** One thing that another program ran, as manifests, with all that must be known of the change. */
export interface Entry {
  /** Where it stands: `line 7`. */
  readonly place: string;
  /** How it stands there, with what its author wrote above it. */
  readonly original: readonly string[];
  /** Two, if a schedule needs two expressions here. None if there is an error. */
  readonly manifests: readonly Manifest[];
  /** What means something else here, or is to be done first. A note can have several lines. */
  readonly notes: readonly string[];
  /** Notes that need a decision before the manifests are applied. */
  readonly warnings?: readonly string[] | undefined;
  readonly faults: readonly Diagnostic[];
  /** Names of what its work has in clear text and should not. */
  readonly secrets?: readonly string[] | undefined;
  /** What it used of its host. */
  readonly needs?: HostNeeds | undefined;
  /** What a host's policy must offer for its manifests. */
  readonly offers?: Offers | undefined;
  /** When the other program would start it, by that program's own rules. */
  readonly startsThere?: ((search: Search) => readonly number[]) | undefined;
}

/** A folder of the host at a path in the container. Both are absolute and normalized. */
export interface HostMount {
  readonly path: string;
  readonly target: string;
  readonly readOnly: boolean;
}

/** The ids with which a Job opens its host folders. */
export interface RunAs {
  readonly uid: number;
  readonly gid: number;
}

interface HostNeeds {
  readonly mounts: readonly HostMount[];
  /** By the engine's names. */
  readonly networks: readonly string[];
  readonly runAs?: RunAs | undefined;
}

/** The `offers` of a host's policy. */
export interface Offers {
  readonly folders: Readonly<Record<string, OfferedFolder>>;
  readonly networks: Readonly<Record<string, string>>;
}

export interface OfferedFolder extends Partial<RunAs> {
  readonly path: string;
  readonly writable?: true;
}

/** What a Job takes over from a service or from labels, and the notes about it. */
export interface Taken {
  readonly template: Partial<JobTemplate>;
  readonly notes: readonly string[];
  readonly mounts?: readonly HostMount[];
  readonly networks?: readonly string[];
}

/** Which starts are asked for, and the zone data to find them with. */
export interface Search {
  readonly zones: ZoneSource;
  readonly after: number;
  readonly limit: number;
}

/** What is asked of every imported manifest, whatever it came from. */
export interface ImportOptions {
  /** The image of commands that had none. */
  readonly image: string;
  /** Whether somebody chose the image, or it is only the default. */
  readonly imageGiven: boolean;
  readonly placement: JobTemplate["placement"];
}

/** The `placement` of work that needs its image, unless nodes are selected: `raw-exec` has none. */
export const ON_CONTAINER_NODES: NonNullable<JobTemplate["placement"]> = [
  { key: "mesh/engine", operator: "not_equals", value: "raw-exec" },
];

/** Cron and Ofelia start nothing late, whether they or their machine were down. */
export const NEVER_LATE = { missed: "None", startingDeadlineSeconds: 60 } as const;

/** Cron and Docker reserve nothing, so all that is due together must fit on one node. */
export const LEAST_REQUESTS = { cpu: "1m", memory: "1Mi" } as const;

/** Every container differs in this from one that Docker or Kubernetes starts. */
export const USER_NOTE =
  "it runs as the node's unprivileged user for Jobs, not as root or the user of its image:\n" +
  "write only to /tmp, ~ and its mounts, or set user to one that the node offers";

/** A part of the source that yields no manifest and is no error. */
export function warningEntry(place: string, warning: string): Entry {
  return { place, original: [], manifests: [], notes: [], warnings: [warning], faults: [] };
}

/** The entry with its manifests if all are valid. Otherwise with the errors, and without any. */
export function checked(entry: Entry): Entry {
  const faults = entry.manifests.flatMap((manifest) => {
    const read = safeParseManifest(manifest);
    return read.ok ? [] : read.diagnostics.filter(({ severity }) => severity === "error");
  });
  return faults.length === 0 ? entry : { ...entry, manifests: [], faults };
}
