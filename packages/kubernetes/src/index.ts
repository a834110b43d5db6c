export { formatKubernetesYaml } from "./format.ts";
export { ENGINE_LABEL } from "./job.ts";
export { DEFAULT_USER, isLatest, type PodUser, UNREACHABLE } from "./pod.ts";
export type { KubernetesCode } from "./reporter.ts";
export { KUBERNETES_BACKOFF } from "./retry-delays.ts";
export { scriptIndex } from "./scheduled-time.ts";
export {
  type KubernetesExport,
  type KubernetesObject,
  type KubernetesOptions,
  toKubernetes,
} from "./to-kubernetes.ts";
