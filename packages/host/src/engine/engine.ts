import type { ImagePullPolicy } from "@mesh/jobs";

/** The port to what runs containers. Every adapter passes the one contract suite. */
export interface Engine {
  readonly kind: "docker" | "podman" | "raw-exec" | "simulated";
  readonly version: string;
  /** False for `raw-exec`, which starts plain processes: no image, no isolation, no limits. */
  readonly isolates: boolean;
  /** Absent if the engine stores no images. */
  readonly images?: ImageStore;
  hasImage(image: string): Promise<boolean>;
  /** Pulls the image as the policy says. Rejects with `neverStarted` and the reason. */
  ensureImage(image: string, options?: PullOptions): Promise<void>;
  /**
   * Creates a container, not started, and resolves with its id. A container of that name with the
   * same labels is not made twice: its id comes back, whatever it is doing.
   */
  create(spec: ContainerSpec): Promise<string>;
  /** Starts what is created or exited; one that runs is left as it is. */
  start(id: string): Promise<void>;
  /** Rejects with the reason if the engine cannot start even a minimal container. */
  probeStart?(): Promise<void>;
  /** The limits that the engine would refuse or ignore, because its kernel lacks a controller. */
  unenforcedLimits?(): Promise<readonly LimitKind[]>;
  /** Whether the engine stopped this exited container, or may have, whatever its exit code. */
  wasInterrupted?(id: string): Promise<boolean>;
  /** Resolves once the container does not run, after reconnecting as often as needed. */
  wait(id: string, signal: AbortSignal): Promise<ContainerState>;
  /** What the container does; `undefined` when the engine has no such container. */
  inspect(id: string): Promise<ContainerState | undefined>;
  /** Asks to end, and ends by force after the grace. One that is not there is no error. */
  stop(id: string, graceSeconds: number): Promise<void>;
  /** Ends it by force, without asking. One that does not run is no error. */
  kill(id: string): Promise<void>;
  /** Removes by id or name, by force if it runs. One that is not there is no error. */
  remove(idOrName: string): Promise<void>;
  /** Containers that carry all of these labels, running or not. */
  list(labels: Labels): Promise<readonly OwnedContainer[]>;
  /**
   * Gives `take` all that the container prints, in order, until it has ended and all was read. It
   * begins at the start or at `from`, and reconnects as often as needed. It never slows the work.
   */
  follow(
    id: string,
    take: (printed: Printed) => void,
    options: { readonly from?: string | undefined; readonly signal: AbortSignal },
  ): Promise<void>;
  /** The last characters that the container printed, at most `limit`. */
  outputTail(id: string, limit: number): Promise<string>;
}

export type LimitKind = "cpu" | "memory" | "pids";

/** All images of an engine, whoever has put them there. */
export interface ImageStore {
  list(): Promise<readonly StoredImage[]>;
  find(nameOrId: string): Promise<StoredImage | undefined>;
  /** The images of all containers, running or not, and those on which others were built. */
  usedIds(): Promise<ReadonlySet<string>>;
  /** Removes a name, and the image with its last one. It never uses force. */
  remove(nameOrId: string): Promise<void>;
}

export interface StoredImage {
  readonly id: string;
  /** Its references by tag and by digest. */
  readonly names: readonly string[];
}

export interface PullOptions {
  /** If absent, `:latest` is pulled again with the local copy as fallback, other images once. */
  readonly policy?: ImagePullPolicy | undefined;
  /** Ends the wait that follows a failed pull. */
  readonly signal?: AbortSignal | undefined;
  /** Called with the pull's error if the local copy is used instead. */
  readonly onFallback?: ((reason: string) => void) | undefined;
  /** Awaited before a pull begins. */
  readonly beforePull?: (() => Promise<void>) | undefined;
}

export interface Printed {
  readonly bytes: Buffer;
  /** The position at which a later read resumes after these bytes. */
  readonly next: string;
  /** How many bytes the engine has dropped before these, unread. */
  readonly missed?: number;
  /** Whether the engine may have dropped an unknown amount before these. */
  readonly followsGap?: boolean;
}

export type Labels = Readonly<Record<string, string>>;

/** The variable with the folder of a task's secrets, wherever an engine puts it. */
export const SECRETS_VARIABLE = "MESH_SECRETS";

/** All that a container may be given: no further privilege can be expressed. */
export interface ContainerSpec {
  readonly name: string;
  readonly labels: Labels;
  readonly image: string;
  readonly imagePullPolicy?: ImagePullPolicy | undefined;
  readonly entrypoint?: readonly string[] | undefined;
  readonly command?: readonly string[] | undefined;
  readonly waitForBackground?: boolean | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** More variables, whose values an adapter must not write to a file or pass as arguments. */
  readonly secretEnvironment?: Readonly<Record<string, string>> | undefined;
  /** If absent, the engine chooses one. A plain process has the machine's. */
  readonly hostname?: string | undefined;
  readonly uid: number;
  readonly gid: number;
  readonly mounts: readonly Mount[];
  /** The engine's names of the networks to join, instead of its default one. */
  readonly networks?: readonly string[] | undefined;
  readonly memoryBytes: number | "none";
  readonly cpuMillicores: number | "none";
  readonly pids: number;
}

/** A directory of the host, mounted in the container. */
export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly readOnly: boolean;
  /** Whether the source belongs to Mesh, so that the engine may change its SELinux label. */
  readonly isManaged?: boolean;
}

export interface OwnedContainer {
  readonly id: string;
  readonly labels: Labels;
}

export type ContainerState =
  | { readonly phase: "created" }
  | { readonly phase: "running"; readonly startedAt?: number }
  | {
      readonly phase: "exited";
      readonly exit: Exit;
      readonly startedAt?: number;
      readonly finishedAt?: number;
    };

/** How a container ended: with a code, in an unknown way, or before its program could start. */
export type Exit =
  | { readonly kind: "code"; readonly exitCode: number; readonly outOfMemory: boolean }
  | { readonly kind: "unknown" | "neverStarted"; readonly message: string };
