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
