import { execFileSync } from "node:child_process";
import type { JobTemplate } from "@mesh/declaration";
import { type Entry, importCompose, importCrontab, importKubernetes } from "../src/index.ts";

export const ON_HOST = { placement: [{ key: "host", operator: "equals", value: "a" }] } as const;
export const IN_IMAGE = { image: "tools:1" } as const;

/** The option that mounts these folders of the host. */
export const withFolders = (...paths: readonly string[]) => ({
  folders: paths.map((path) => ({ path, target: path, readOnly: false })),
});

/** Imports for the agent's user, and in an image as cronie's, unless the options say otherwise. */
export function fromCrontab(text: string, options: object = ON_HOST) {
  const cron = "image" in options ? "cronie" : undefined;
  return importCrontab(text, { timeZone: "UTC", agentUser: true, cron, ...options });
}

/** Imports a file of the project `shop`, whose jobs may have new containers. */
export const fromCompose = (file: unknown, options: object = {}) =>
  importCompose(file, { directory: "/srv/shop", accept: ["new-container"], ...options }).entries;

export const fromCronJob = (parts: Parameters<typeof cronJob>[0], options: object = {}) =>
  importKubernetes([cronJob(parts)], options);

/** A compose file with Ofelia and a service that has one job. */
export function composeFile({ type = "job-exec", labels = {}, service = {}, daemon = {} }) {
  const own = Object.entries({ schedule: "0 0 4 * * *", command: "tidy", ...labels });
  const all = Object.fromEntries(own.map(([key, value]) => [`ofelia.${type}.tidy.${key}`, value]));
  return {
    services: {
      timer: { image: "mcuadros/ofelia", ...daemon },
      app: { image: "app:1", labels: { "ofelia.enabled": "true", ...all }, ...service },
    },
  };
}

/** A CronJob of Kubernetes with additional fields at each level. */
export function cronJob({ metadata = {}, spec = {}, job = {}, pod = {}, container = {} }) {
  const template = { spec: { containers: [{ image: "app:1", ...container }], ...pod } };
  return {
    kind: "CronJob",
    metadata: { name: "tidy", ...metadata },
    spec: { schedule: "0 4 * * *", jobTemplate: { spec: { template, ...job } }, ...spec },
  };
}

export const manifestsOf = (entries: readonly Entry[]) => entries.flatMap((one) => one.manifests);

export const templatesOf = (entries: readonly Entry[]): readonly JobTemplate[] =>
  manifestsOf(entries).flatMap((one) => {
    if (one.kind === "CronJob") return one.jobTemplate;
    return one.kind === "Job" ? one : [];
  });

/** All that an import reports. Quoting the source is no report. */
export const reportOf = (entries: readonly Entry[]) =>
  JSON.stringify(entries.map(({ place, notes, steps, faults }) => [place, notes, steps, faults]));

/**
 * What became of each entry: `converted`, `skipped`, or what its faults ask for. That is their
 * options, or else their `--accept`, or else `left out`.
 */
export function outcomesOf(entries: readonly Entry[]): readonly string[] {
  return entries.map(({ manifests, faults }) => {
    if (manifests.length > 0) return faults.length > 0 ? "live despite a fault" : "converted";
    const remedies = faults.flatMap(
      ({ options, accept }) => options ?? (accept ? `--accept ${accept}` : "left out"),
    );
    return [...new Set(remedies)].join(" ") || "skipped";
  });
}

/** The output of the first manifest's program, with these values for its secrets. */
export function outputOf(entries: readonly Entry[], secrets: Record<string, string> = {}): string {
  const [template] = templatesOf(entries);
  if (template === undefined) throw new Error(`nothing was imported: ${reportOf(entries)}`);
  const [program = "", ...args] = [...(template.entrypoint ?? []), ...(template.command ?? [])];
  const values = (template.secrets ?? []).flatMap(({ env }) => (env ? [[env, secrets[env]]] : []));
  const env = { PATH: process.env.PATH, ...template.environment, ...Object.fromEntries(values) };
  return execFileSync(program, args, { env, encoding: "utf8", stdio: "pipe" });
}
