import type { Diagnostic } from "@mesh/declaration";

/** A difference between Mesh and Kubernetes. The meaning of a code does not change. */
export type KubernetesCode =
  | "kubernetes.account"
  | "kubernetes.and-days"
  | "kubernetes.backlog"
  | "kubernetes.claim"
  | "kubernetes.command"
  | "kubernetes.config-size"
  | "kubernetes.daylight-saving"
  | "kubernetes.deadline"
  | "kubernetes.delay"
  | "kubernetes.ended"
  | "kubernetes.environment"
  | "kubernetes.failure-policy"
  | "kubernetes.file"
  | "kubernetes.gate"
  | "kubernetes.history"
  | "kubernetes.manifest"
  | "kubernetes.name"
  | "kubernetes.no-equal"
  | "kubernetes.placement"
  | "kubernetes.policy"
  | "kubernetes.resources"
  | "kubernetes.resume"
  | "kubernetes.run-once"
  | "kubernetes.schedule"
  | "kubernetes.secret"
  | "kubernetes.timezone"
  | "kubernetes.volume";

type Path = readonly (string | number)[];

interface Words {
  readonly message: string;
  readonly help: string;
  readonly found?: string;
}

/** A mount of a `hostPath` volume. */
export interface HostPathMount {
  /** On the node, with the mount's `subPath`. */
  readonly path: string;
  /** As in Kubernetes: `Directory`, `File` and so on. Empty if the volume does not say. */
  readonly type: string;
  readonly target: string;
  readonly readOnly: boolean;
  /** The pointer of the `kubernetes.volume` warning about this mount. */
  readonly pointer: string;
}

/** Collects the differences between a manifest and its Kubernetes objects. */
export interface Reporter {
  readonly diagnostics: readonly Diagnostic[];
  readonly hostPaths: readonly HostPathMount[];
  /** Whether the caller has accepted the difference with this code. */
  accepts(code: KubernetesCode): boolean;
  /** Records a mount that only a host's policy can allow, with a warning that it is left out. */
  hostPath(path: Path, mount: Omit<HostPathMount, "pointer">): void;
  /** Adds a warning: Kubernetes does something a little differently. */
  warn(code: KubernetesCode, path: Path, words: Words): void;
  /** Adds an error: Kubernetes would do something else. A caller can accept it as a warning. */
  refuse(code: KubernetesCode, path: Path, words: Words): void;
  /** Adds an error that cannot be accepted: Kubernetes has no object for this. */
  fail(code: KubernetesCode, path: Path, words: Words): void;
}

/** A reporter for which the errors with an accepted code are only warnings. */
export function createReporter(accepted: readonly string[]): Reporter {
  const diagnostics: Diagnostic[] = [];
  const hostPaths: HostPathMount[] = [];
  const add = (severity: "error" | "warning", code: KubernetesCode, path: Path, words: Words) =>
    diagnostics.push({ code, severity, pointer: pointerTo(path), ...words });
  return {
    diagnostics,
    hostPaths,
    accepts: (code) => accepted.includes(code),
    hostPath: (path, mount) => {
      hostPaths.push({ ...mount, pointer: pointerTo(path) });
      add("warning", "kubernetes.volume", path, {
        message: `nothing is mounted at ${mount.target} here: a Job cannot name ${mount.path}`,
        help: "offer a folder in the host's policy, and list it under hostFolders",
      });
    },
    warn: (code, path, words) => {
      add("warning", code, path, words);
    },
    refuse: (code, path, words) => {
      add(accepted.includes(code) ? "warning" : "error", code, path, words);
    },
    fail: (code, path, words) => {
      add("error", code, path, words);
    },
  };
}

function pointerTo(path: Path): string {
  return path
    .map((part) => `/${String(part).replaceAll("~", "~0").replaceAll("/", "~1")}`)
    .join("");
}
