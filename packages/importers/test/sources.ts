import { type Entry, importCompose } from "../src/index.ts";

export const importOptions = { image: "tools:1", imageGiven: false, placement: undefined };

export const fromCompose = (file: unknown) =>
  importCompose(file, { ...importOptions, given: undefined }).entries;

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

/** All that an import reports. Quoting the source is no report. */
export const reportOf = (entries: readonly Entry[]) =>
  JSON.stringify(
    entries.map(({ place, notes, warnings, faults }) => [place, notes, warnings, faults]),
  );
