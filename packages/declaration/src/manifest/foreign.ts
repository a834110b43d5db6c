import { isPlainMap } from "@mesh/input";
import type { Finding } from "../model/finding.ts";

export const FOREIGN = "manifest.foreign";

/**
 * The finding for a Kubernetes manifest or a compose file, `undefined` for any other map. The
 * caller reports only this finding, instead of an error for every unknown key.
 */
export function checkForeign(value: Readonly<Record<string, unknown>>): Finding | undefined {
  const has = (key: string) => Object.hasOwn(value, key);
  const isOurs = has("name") || has("module");
  if ((has("apiVersion") && !isOurs) || (has("metadata") && has("spec"))) {
    return {
      code: FOREIGN,
      path: [has("apiVersion") ? "apiVersion" : "metadata"],
      anchor: "key",
      message: "this is a Kubernetes manifest",
      help: "mesh import kubernetes FILE turns its Jobs and CronJobs into Mesh manifests",
    };
  }
  if (!has("module") && isPlainMap(value.services)) {
    return {
      code: FOREIGN,
      path: ["services"],
      anchor: "key",
      message: "this is a compose file",
      help: "mesh import compose FILE turns it into Mesh manifests",
    };
  }
  return undefined;
}
