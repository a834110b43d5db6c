import type { ZoneSource } from "@mesh/cron";
import type { Diagnostic, JobTemplate, Manifest } from "@mesh/declaration";

/** One thing that another program ran: manifests that do the same, or the reasons for none. */
export interface Entry {
  /** Where it stands: `line 7`. */
  readonly place: string;
  /** How it stands there, with what its author wrote above it, and without passwords. */
  readonly original: readonly string[];
  /** Two, if a schedule needs two expressions here. None if there is a fault. */
  readonly manifests: readonly Manifest[];
  /** Differences that change no result. A note can have several lines. */
  readonly notes: readonly string[];
  /** What the user must do first. Until then, its runs wait or fail before their work. */
  readonly steps: readonly string[];
  readonly faults: readonly Fault[];
  /** What a host's policy must offer for its manifests. */
  readonly offers?: Offers | undefined;
  /** When the other program would start it, by that program's own rules. */
  readonly startsThere?: ((search: Search) => readonly number[]) | undefined;
}

/** A reason to leave an entry out. */
export interface Fault extends Diagnostic {
  /** The options that supply what is missing. Angle brackets mark what the user fills in. */
  readonly options?: readonly string[];
  /** The value of `--accept` with which the user says that the difference does not matter. */
  readonly accept?: string;
}

/** A folder or file of the host at a path in the container. Both are absolute and normalized. */
export interface HostMount {
  readonly path: string;
  readonly target: string;
  readonly readOnly: boolean;
}

export interface RunAs {
  readonly uid: number;
  readonly gid: number;
}

/** The `offers` of a host's policy. A user lacks the ids that the source does not give. */
export interface Offers {
  readonly folders: Readonly<Record<string, { readonly path: string; readonly writable?: true }>>;
  readonly networks: Readonly<Record<string, string>>;
  readonly users: Readonly<Record<string, Partial<RunAs>>>;
}

/** Which starts are asked for, and the zone data to find them with. */
export interface Search {
  readonly zones: ZoneSource;
  readonly after: number;
  readonly limit: number;
}

export type Placement = NonNullable<JobTemplate["placement"]>;

/** What the user supplies where a source says too little. */
export interface ImportOptions {
  /** The image of commands that had none. */
  readonly image?: string | undefined;
  /** The nodes that may run the work. */
  readonly placement?: Placement | undefined;
  readonly timeZone?: string | undefined;
  readonly runAs?: RunAs | undefined;
  /** Values of variables that the source only names. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
  /** For a volume, the host path with its data, or `empty` for a new volume claim. */
  readonly volumes?: Readonly<Record<string, string>> | undefined;
  /** The entrypoint of an image, for work that needs a shell before it. */
  readonly entrypoints?: Readonly<Record<string, string>> | undefined;
  /** The differences that do not matter. A path also stands for those below it. */
  readonly accept?: readonly string[] | undefined;
}

/** A manifest needs an image, but `raw-exec` ignores it. */
export const UNUSED_IMAGE =
  "docker.io/library/busybox@sha256:" +
  "73aaf090f3d85aa34ee199857f03fa3a95c8ede2ffd4cc2cdb5b94e566b11662";

export const ENGINE_LABEL = "mesh/engine";

/** The selected nodes, narrowed to the engines that can run the work: a label may match both. */
export function placementOf(selected: Placement = [], where: "host" | "container"): Placement {
  if (selected.some(({ key }) => key === ENGINE_LABEL)) return selected;
  const operator = where === "host" ? "equals" : "not_equals";
  return [...selected, { key: ENGINE_LABEL, operator, value: "raw-exec" }];
}

/** Cron and Ofelia start nothing late, whether they or their machine were down. */
export const NEVER_LATE = { missed: "None", startingDeadlineSeconds: 60 } as const;

/** Cron and Docker reserve nothing, so all that is due together must fit on one node. */
export const UNRESERVED = {
  cpu: "1m",
  memory: "1Mi",
  limits: { cpu: "none", memory: "none" },
} as const;
