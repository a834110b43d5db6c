/** The longest delay, deadline or retention that a spec can have: about 31 years. */
export const MAX_SECONDS = 1_000_000_000;

/** How long to wait before a retry. Defaults to `None`: the retry may start immediately. */
export type Backoff =
  | { readonly kind: "None" }
  | {
      readonly kind: "Constant";
      readonly delaySeconds: number;
      /** Shortens each delay by up to this fraction of it, from 0 to 1. Defaults to 0. */
      readonly jitter?: number | undefined;
    }
  | {
      readonly kind: "Exponential";
      /** The delay after the first failure. */
      readonly delaySeconds: number;
      /** Each further failure multiplies the delay by this, from 1 to 100. Defaults to 2. */
      readonly factor?: number | undefined;
      /** The maximum delay. By default 600, or none if `delaySeconds` is 600 or more. */
      readonly maxSeconds?: number | undefined;
      readonly jitter?: number | undefined;
    }
  | {
      readonly kind: "List";
      /**
       * From 1 to 100 delays: the nth failure waits the nth, and the last one repeats. The length
       * does not set the number of retries, so more than 3 delays need a `backoffLimit`.
       */
      readonly delaysSeconds: readonly number[];
      readonly jitter?: number | undefined;
    };

/** What to do after certain failures. If a rule has both conditions, both must hold. */
export interface FailureRule {
  /**
   * `Fail`: the Job fails immediately. `Ignore`: it is retried, and the failure does not count.
   * `Count`: the failure counts, as it does without a rule.
   */
  readonly action: "Fail" | "Ignore" | "Count";
  /** Matches failures by exit code, but never exit code 0. */
  readonly onExitCodes?:
    | { readonly in: readonly number[] }
    | { readonly notIn: readonly number[] }
    | undefined;
  /** Matches failures by reason, with any exit code. */
  readonly onReasons?: readonly ("nodeLost" | "outOfMemory" | "neverStarted")[] | undefined;
}

/**
 * Rules for what follows a failed attempt. The first rule that matches decides. A failure that
 * matches no rule counts against `backoffLimit`.
 */
export interface FailurePolicy {
  readonly rules: readonly FailureRule[];
  /** How many failures can be ignored. Later ones count against `backoffLimit`. Defaults to 10. */
  readonly maxIgnored?: number | undefined;
}

/** The part of a spec that this package reads. Your own specs can extend it. */
export interface JobPolicy {
  /** A DNS-1123 label: 1 to 63 lower-case letters, digits and inner hyphens. */
  readonly name: string;
  /**
   * How many times the Job is retried after a failure, from 0 to 10 000. Defaults to 3 with a
   * `backoff` other than `None`, and otherwise to 0.
   */
  readonly backoffLimit?: number | undefined;
  /** The delay before a retry. Defaults to no delay. */
  readonly backoff?: Backoff | undefined;
  /** How long the Job may take in all, from its creation. After that it fails without a retry. */
  readonly activeDeadlineSeconds?: number | undefined;
  /**
   * How long one attempt may take, from its start. After that it is asked to stop. It then counts
   * as a failure and is retried like any other.
   */
  readonly attemptDeadlineSeconds?: number | undefined;
  /**
   * How long the record is kept after the Job has ended. If absent, this package never expires it;
   * the scheduler and the server apply `keepDays.jobs` (7 days by default).
   */
  readonly ttlSecondsAfterFinished?: number | undefined;
  /** Replaces `ttlSecondsAfterFinished` for a Job that has succeeded. */
  readonly ttlSecondsAfterSucceeded?: number | undefined;
  /** Replaces `ttlSecondsAfterFinished` for a Job that has failed, but not for a cancelled one. */
  readonly ttlSecondsAfterFailed?: number | undefined;
  readonly failurePolicy?: FailurePolicy | undefined;
}

/** A `JobPolicy` in which every optional field, at any depth, can also be `null`. */
export type NullablePolicy = DeepNullable<JobPolicy>;

type DeepNullable<T> = T extends object
  ? { [K in keyof T]: DeepNullable<T[K]> | (undefined extends T[K] ? null : never) }
  : T;

/** What a container requests of its node, such as `500m` cpu and `128Mi` memory. */
export interface Resources {
  readonly cpu?: string | undefined;
  readonly memory?: string | undefined;
  readonly limits?: ResourceLimits | undefined;
}

/**
 * A container's resource limits: a quantity or `none`. An absent limit equals the request, or is
 * `none` if that is absent too.
 */
export interface ResourceLimits {
  readonly cpu?: string | undefined;
  readonly memory?: string | undefined;
}

export type ResourceKind = keyof ResourceLimits;

export const RESOURCE_KINDS: readonly ResourceKind[] = ["cpu", "memory"];

/** What a container requests by default. */
export const DEFAULT_REQUESTS = { cpu: "100m", memory: "128Mi" } as const;

/** The limit that applies: a quantity or `none`. */
export function limitOf(resources: Resources | undefined, kind: ResourceKind): string {
  return resources?.limits?.[kind] ?? resources?.[kind] ?? "none";
}

/** Fills in the default requests, each with an explicit limit, as it must not imply one. */
export function withDefaultRequests(resources: Resources = {}): Resources {
  const { cpu = DEFAULT_REQUESTS.cpu, memory = DEFAULT_REQUESTS.memory } = resources;
  const unset = RESOURCE_KINDS.filter((kind) => resources[kind] === undefined);
  if (unset.length === 0) return resources;
  const limits = Object.fromEntries(unset.map((kind) => [kind, limitOf(resources, kind)]));
  return { cpu, memory, limits: { ...resources.limits, ...limits } };
}

/** When a node pulls an image: before every attempt, only if it has no copy, or never. */
export type ImagePullPolicy = "Always" | "IfNotPresent" | "Never";

/** One key of a secret, which the container reads as a file, as a variable, or as both. */
export interface SecretReference {
  readonly name: string;
  /** Defaults to `value`. */
  readonly key?: string | undefined;
  /** The name of the file. Defaults to the name of the secret, or with `env` to no file. */
  readonly file?: string | undefined;
  /** The name of an environment variable that gets the value. */
  readonly env?: string | undefined;
}

/** A condition on a node: its label must have this value, or must not have it. */
export interface PlacementConstraint {
  readonly key: string;
  readonly operator: "equals" | "not_equals";
  readonly value: string;
}

/** A volume claim, and the path in the container at which it is mounted. */
export interface VolumeClaim {
  readonly claim: string;
  readonly target: string;
  readonly readOnly?: boolean | undefined;
}

/** A folder that a host offers under this name, and the path in the container for it. */
export interface HostFolder {
  readonly name: string;
  readonly target: string;
  readonly readOnly?: boolean | undefined;
}

/** A container that runs to completion. */
export interface JobSpec
  extends Omit<JobPolicy, "ttlSecondsAfterSucceeded" | "ttlSecondsAfterFailed"> {
  readonly image: string;
  /**
   * When a node pulls the image. If absent, a `:latest` image is pulled before every attempt, with
   * the local copy as a fallback, and any other image only if the node has no copy.
   */
  readonly imagePullPolicy?: ImagePullPolicy | undefined;
  /** For how long an attempt may run on a node that has lost contact with the server. */
  readonly disconnectToleranceSeconds?: number | undefined;
  /** Replaces the image's entrypoint and default arguments. An empty list removes both. */
  readonly entrypoint?: readonly string[] | undefined;
  readonly command?: readonly string[] | undefined;
  /** Whether an attempt lasts until its background processes end. The image needs `/bin/sh`. */
  readonly waitForBackground?: boolean | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  readonly resources?: Resources | undefined;
  readonly secrets?: readonly SecretReference[] | undefined;
  readonly placement?: readonly PlacementConstraint[] | undefined;
  readonly volumeClaims?: readonly VolumeClaim[] | undefined;
  readonly hostFolders?: readonly HostFolder[] | undefined;
  /** The names of container networks that a host offers. They replace the default network. */
  readonly networks?: readonly string[] | undefined;
  /** The name of a user that a host offers. It replaces the account of the namespace. */
  readonly user?: string | undefined;
}

// A user who sets a `backoff` expects retries. Work with neither `backoff` nor `backoffLimit` gets
// none, because it may be unsafe to repeat.
const RETRIES_WITH_BACKOFF = 3;

/**
 * The number of retries that a policy allows: its `backoffLimit`, or else 3 if it has a `backoff`
 * other than `None`, or else 0. Merge a handler's defaults first, since they may have a limit.
 */
export function backoffLimitOf(policy: Pick<JobPolicy, "backoff" | "backoffLimit">): number {
  const { backoffLimit, backoff } = policy;
  if (backoffLimit !== undefined) return backoffLimit;
  return backoff === undefined || backoff.kind === "None" ? 0 : RETRIES_WITH_BACKOFF;
}
