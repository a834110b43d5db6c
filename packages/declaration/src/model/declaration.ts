import { argumentRangeError, checkString } from "@mesh/input";

/** A directory in a declaration. */
export interface HostDirectory {
  readonly type: "directory";
  readonly path: string;
  readonly mode: string;
  /** The module's account. */
  readonly owner: string;
  readonly hash: string;
}

/** A file in a declaration. */
export interface HostFile {
  readonly type: "file";
  readonly path: string;
  readonly mode: string;
  readonly owner: string;
  readonly content: string;
  readonly hash: string;
}

/** A directory of the module that is mounted in a container. */
export interface HostVolume {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
}

/** A container in a declaration. Without `schedule` and `run-once: true` it is a service. */
export interface HostContainer {
  readonly type: "container";
  readonly name: string;
  /** The module's account. */
  readonly account: string;
  /** The image's full name, with registry and digest. */
  readonly image: string;
  readonly command?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /**
   * References to secrets, without their values, so that a new value does not change the
   * container's hash. Absent if the container has no secrets.
   */
  readonly secrets?: readonly {
    readonly name: string;
    readonly key: string;
    readonly env: string;
  }[];
  readonly volumes: readonly HostVolume[];
  /** If `cpu` or `memory` is absent, the host uses its own limit. */
  readonly resources: { readonly cpu?: string; readonly memory?: string };
  readonly "run-once": boolean;
  /** The cron expression of the manifest, unchanged. Its time zone is UTC. */
  readonly schedule?: string;
  readonly hash: string;
}

export type HostResource = HostDirectory | HostFile | HostContainer;

/** A module in a declaration. Its resources have the same order as in the manifest. */
export interface HostModule {
  readonly module: string;
  /** The module's account, `mesh-<module>`. The host gives it a user id from `accountRange`. */
  readonly account: string;
  readonly resources: readonly HostResource[];
}

/** The desired state of one node, with all defaults written out. */
export interface HostDeclaration {
  readonly v: 1;
  readonly node: string;
  /** A number that grows with every change of the declaration. */
  readonly generation: number;
  readonly modules: readonly HostModule[];
}

/** A resource that the host has applied successfully. */
export interface AppliedResource {
  readonly module: string;
  /** Identifies the resource in its module: `file:/etc/mesh/web/a.conf`, `container:web`. */
  readonly key: string;
  readonly hash: string;
  /** When a run-once container succeeded, in epoch milliseconds. */
  readonly ranOnceAt?: number;
  /** When the schedule of a container was installed, in epoch milliseconds. */
  readonly installedAt?: number;
}

/** Everything that a host has applied. */
export interface AppliedState {
  readonly v: 1;
  /** The generation of the last declaration that was applied completely, 0 if there is none. */
  readonly generation: number;
  readonly resources: readonly AppliedResource[];
}

/** The key that identifies a resource in its module, such as `container:web`. */
export function resourceKey(
  resource:
    | { readonly type: "directory" | "file"; readonly path: string }
    | { readonly type: "container"; readonly name: string },
): string {
  checkString(resource?.type, "resource.type");
  return resource.type === "container"
    ? `container:${checkString(resource.name, "resource.name")}`
    : `${resource.type}:${checkString(resource.path, "resource.path")}`;
}

/** The type and the name (or path) in a key. Throws a `RangeError` for an unknown type. */
export function parseResourceKey(key: string): { type: HostResource["type"]; name: string } {
  const colon = key.indexOf(":");
  const type = key.slice(0, Math.max(colon, 0));
  if (type !== "directory" && type !== "file" && type !== "container") {
    throw argumentRangeError(`key must begin with directory:, file: or container:, found ${key}`);
  }
  return { type, name: key.slice(colon + 1) };
}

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
