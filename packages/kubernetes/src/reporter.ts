import type { Diagnostic } from "@mesh/declaration";
import type { Path } from "@mesh/input";
import { pointerTo } from "@mesh/input";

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
  | "kubernetes.environment"
  | "kubernetes.failure-policy"
  | "kubernetes.file"
  | "kubernetes.gate"
  | "kubernetes.history"
  | "kubernetes.name"
  | "kubernetes.no-equal"
  | "kubernetes.placement"
  | "kubernetes.policy"
  | "kubernetes.resume"
  | "kubernetes.run-once"
  | "kubernetes.schedule"
  | "kubernetes.secret"
  | "kubernetes.volume";

interface Words {
  readonly message: string;
  readonly help: string;
  readonly found?: string;
}

/** Collects the differences between a manifest and its Kubernetes objects. */
export interface Reporter {
  readonly diagnostics: readonly Diagnostic[];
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
  const add = (severity: "error" | "warning", code: KubernetesCode, path: Path, words: Words) =>
    diagnostics.push({ code, severity, pointer: pointerTo(path), ...words });
  return {
    diagnostics,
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
