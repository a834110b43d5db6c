import type { KubernetesCode, Reporter } from "./reporter.ts";

type Path = readonly (string | number)[];

/**
 * Whether a correction is made to a pod template. Kubernetes refuses a new template for an existing
 * Job, and runs a Job with a new name again. So a one-off Job and a run-once step, which are
 * `isImmutable`, keep the template that earlier versions exported, unless the caller accepts
 * `kubernetes.immutable`. The warning `message` says what happens without the correction.
 */
export function mayCorrect(
  reporter: Reporter,
  isImmutable: boolean,
  { code, path, message }: { code: KubernetesCode; path: Path; message: string },
): boolean {
  if (!isImmutable || reporter.accepts("kubernetes.immutable")) return true;
  reporter.warn(code, path, {
    message,
    help: "add --accept kubernetes.immutable to correct this, unless the Job already exists",
  });
  return false;
}
