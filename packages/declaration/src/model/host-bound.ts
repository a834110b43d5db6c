import type { Fault } from "./finding.ts";

/** What the owner of a host allows. It comes from the host's own file, never from the server. */
export interface HostBound {
  /**
   * Root directories for modules, such as `/var/lib/mesh`. In each, a module has its own
   * subdirectory.
   */
  readonly roots: readonly string[];
  /** The user ids for the accounts of modules, from `first` up to and including `last`. */
  readonly accountRange: { readonly first: number; readonly last: number };
  /** The registries from which images are allowed. If absent, all are allowed. */
  readonly registries?: readonly string[] | undefined;
  /** Whether plain processes, without a container engine, are allowed. */
  readonly rawExec: boolean;
  readonly maximum: {
    /** Size of a declaration in bytes. The host checks it before it parses the declaration. */
    readonly declarationBytes: number;
    /** Number of resources in all modules together. */
    readonly resources: number;
    /** Number of scheduled containers in all modules together. */
    readonly schedules: number;
    /** Memory of one container in bytes. */
    readonly memory: number;
    /** CPU of one container, in millicores. */
    readonly cpu: number;
    /** Number of processes and threads in one container. */
    readonly pids: number;
    /** Size of one file's content in bytes (UTF-8). */
    readonly fileBytes: number;
  };
  /** The host's own name. If it is set, a declaration for another node is rejected. */
  readonly node?: string | undefined;
}

const MEASURES = {
  resources: "resources",
  memory: "bytes of memory for a container",
  cpu: "millicores for a container",
  fileBytes: "bytes in a file",
} as const;

/** The fault for a value over the host's maximum, `undefined` if the value is allowed. */
export function overMaximum(
  what: keyof typeof MEASURES,
  found: number,
  { maximum }: HostBound,
): Fault | undefined {
  const most = maximum[what];
  if (found <= most) return undefined;
  return {
    code: "bound.maximum",
    message: `this host allows at most ${most} ${MEASURES[what]}`,
    found: String(found),
    help: `use less, or ask the host's owner to raise maximum.${what}`,
  };
}
