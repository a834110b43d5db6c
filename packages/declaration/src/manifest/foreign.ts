import { isPlainMap } from "@mesh/input";
import type { Finding } from "../model/finding.ts";
import type { YamlFinding } from "../yaml/finding.ts";

const FOREIGN = "manifest.foreign";

/**
 * The finding for a manifest of another program, `undefined` for any other map. It is the only one,
 * because every key of such a file would be unknown.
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

const IGNORED = /^\s*(?:#|$)/;
const SETTING = /^\s*[A-Za-z_]\w*\s*=/;
const ENTRY = /^\s*(?:@[a-z]+|[\d*][\d*,/-]*(?:[ \t]+[\w*,/-]+){4})[ \t]+\S/;

/** The finding for a crontab, which is seldom valid YAML; `undefined` for any other text. */
export function checkCrontab(text: string): YamlFinding | undefined {
  const lines = text.split(/\r?\n/).filter((line) => !IGNORED.test(line));
  const entry = lines.find((line) => ENTRY.test(line));
  if (entry === undefined) return undefined;
  if (!lines.every((line) => ENTRY.test(line) || SETTING.test(line))) return undefined;
  const start = text.indexOf(entry);
  return {
    code: FOREIGN,
    message: "this is a crontab",
    help: "mesh import crontab FILE turns it into Mesh manifests",
    start,
    end: start + entry.length,
  };
}
