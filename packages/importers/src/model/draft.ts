// An importer reads each entry of its source into a draft, and `finish` turns drafts into entries.
import type { CronJobManifest, JobManifest, JobTemplate } from "@mesh/declaration";
import { isPathWithin } from "@mesh/input";
import type { Entry, Fault, HostMount, ImportOptions, RunAs } from "./entry.ts";

/** An entry in the making. Its functions collect what an importer finds. */
export interface Draft extends Pick<Entry, "place" | "original"> {
  readonly notes: string[];
  readonly steps: string[];
  readonly faults: Fault[];
  /** The manifests without their work. */
  heads: readonly Head[];
  work?: Work | undefined;
  /** The namespace that it had in its source. */
  namespace?: string | undefined;
  startsThere?: Entry["startsThere"];
  /** Records why the entry cannot do what its source did, unless the user has accepted that. */
  leaveOut(obstacle: Obstacle): void;
}

/** A manifest without the fields of its Job template. */
export type Head = Omit<CronJobManifest, "jobTemplate"> | Pick<JobManifest, "kind" | "name">;

/** What an entry runs, and what it needs of its host. */
export interface Work {
  /** Its words and variables can contain a {@link variableReference}. */
  readonly template: JobTemplate;
  readonly mounts?: readonly HostMount[];
  /** By the engine's names. */
  readonly networks?: readonly string[];
  /** Whom it ran as: an account's name, `UID` or `UID:GID`, and the ids that are known. */
  readonly user?: ({ readonly name: string } & Partial<RunAs>) | undefined;
  /** Shell commands that prepare the container, such as a `cd`. */
  readonly preparation?: readonly string[];
  /** Options that would remove any obstacle of its mounts. */
  readonly alternative?: Pick<Obstacle, "help" | "options">;
}

export interface Obstacle extends Pick<Fault, "message" | "options" | "accept" | "advice"> {
  /** An instruction, which the options complete. */
  readonly help?: string | undefined;
  readonly code?: string;
  readonly pointer?: string;
}

/** `code` is that of the obstacles without their own. */
export function createDraft(
  source: Pick<Entry, "place"> & Partial<Pick<Entry, "original">> & { readonly code: string },
  { accept: accepted = [] }: ImportOptions,
): Draft {
  const { place, original = [] } = source;
  const notes: string[] = [];
  const faults: Fault[] = [];
  const leaveOut = ({ code = source.code, pointer = place, help, ...rest }: Obstacle): void => {
    const { message, options, accept } = rest;
    if (accept !== undefined && accepted.some((one) => isPathWithin(accept, one))) {
      notes.push(`accepted: ${message}`);
      return;
    }
    const remedies = [
      [help, options?.join(" ")].filter(Boolean).join(": "),
      accept && `if that does not matter: --accept ${accept}`,
    ];
    const text = remedies.filter(Boolean).join("; or, ");
    faults.push({ code, severity: "error", pointer, ...rest, help: text });
  };
  return { place, original, notes, steps: [], faults, heads: [], leaveOut };
}

/** Stands in a word for the value that a variable has when the Job runs. No word has a NUL. */
export const variableReference = (name: string): string => `\0${name}\0`;

/** The user for Docker's `name[:group]` or `uid[:gid]`. */
export function userOf(text: string): NonNullable<Work["user"]> {
  const idOf = (id: string): number | undefined =>
    id === "root" ? 0 : /^\d+$/.test(id) ? Number(id) : undefined;
  const [owner = "", group = owner] = text.split(":");
  const [uid, gid] = [idOf(owner), idOf(group)];
  const name = uid === 0 && gid === 0 ? "root" : text;
  return { name, ...(uid !== undefined && { uid }), ...(gid !== undefined && { gid }) };
}

/** The user of `--run-as`. */
export const userWithIds = (ids: RunAs | undefined): Work["user"] =>
  ids && userOf(`${ids.uid}:${ids.gid}`);

/** The option for commands about an entry, with a space before it, if it needs one. */
export const namespaceOption = ({ namespace = "default" }: Draft): string =>
  namespace === "default" ? "" : ` -n ${namespace}`;
