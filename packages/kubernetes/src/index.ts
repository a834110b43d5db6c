export { formatKubernetesYaml } from "./format.ts";
export { fromKubernetes, type KubernetesImport } from "./from-kubernetes.ts";
export { normalizeMountPath } from "./mounts.ts";
export type { PodUser } from "./pod.ts";
export type { HostPathMount, KubernetesCode } from "./reporter.ts";
export {
  type KubernetesExport,
  type KubernetesObject,
  type KubernetesOptions,
  toKubernetes,
} from "./to-kubernetes.ts";
