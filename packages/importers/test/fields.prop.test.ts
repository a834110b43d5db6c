import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type Entry, importCrontab, importKubernetes } from "../src/index.ts";
import {
  composeFile,
  cronJob,
  fromCompose,
  importOptions,
  manifestsOf,
  reportOf,
} from "./sources.ts";

type Fields = Record<string, unknown>;

/** A map in a source file, with real fields that it can have, none at its default value. */
interface Place {
  readonly name: string;
  readonly convert: (fields: Fields) => readonly Entry[];
  readonly fields: Fields;
  readonly irrelevant?: Fields;
}

const kubernetes = (parts: Fields) => importKubernetes([cronJob(parts)]);
const compose = (parts: Fields) => fromCompose(composeFile(parts));
const mounted = (volume: Fields, mount = {}) =>
  kubernetes({
    pod: { volumes: [{ name: "v", ...volume }] },
    container: { volumeMounts: [{ name: "v", mountPath: "/v", ...mount }] },
  });

const PLACES: readonly Place[] = [
  {
    name: "a CronJob",
    convert: (spec) => kubernetes({ spec }),
    fields: {
      timeZone: "Asia/Tokyo",
      suspend: "on",
      concurrencyPolicy: "Forbid",
      startingDeadlineSeconds: 30,
      failedJobsHistoryLimit: 0,
      successfulJobsHistoryLimit: 0,
    },
  },
  {
    name: "a Job",
    convert: (job) => kubernetes({ job }),
    fields: {
      backoffLimit: 1,
      activeDeadlineSeconds: 9,
      ttlSecondsAfterFinished: 0,
      completionMode: "Indexed",
    },
    irrelevant: { selector: { a: "b" }, manualSelector: true, podReplacementPolicy: "Failed" },
  },
  {
    name: "a pod",
    convert: (pod) => kubernetes({ pod }),
    fields: {
      activeDeadlineSeconds: 9,
      automountServiceAccountToken: true,
      dnsPolicy: "None",
      hostNetwork: true,
      imagePullSecrets: [{ name: "a" }],
      nodeSelector: { a: "b" },
      schedulerName: "a",
      serviceAccountName: "a",
      terminationGracePeriodSeconds: 600,
      tolerations: [{ key: "gpu" }],
    },
    irrelevant: { restartPolicy: "OnFailure" },
  },
  {
    name: "a container",
    convert: (container) => kubernetes({ container }),
    fields: {
      command: ["a"],
      args: [5],
      env: [{ name: "A", value: "b" }],
      envFrom: [{ secretRef: { name: "a" } }],
      imagePullPolicy: "Never",
      resources: { requests: { cpu: 0.5 } },
      workingDir: "/a",
    },
    irrelevant: { name: "main", terminationMessagePath: "/a" },
  },
  {
    name: "limits",
    convert: (limits) => kubernetes({ container: { resources: { limits } } }),
    fields: { cpu: 2, memory: "1Gi", "nvidia.com/gpu": 1 },
  },
  {
    name: "a security context",
    convert: (securityContext) => kubernetes({ container: { securityContext } }),
    fields: { runAsUser: 0, privileged: true, readOnlyRootFilesystem: true },
    irrelevant: { runAsNonRoot: true },
  },
  {
    name: "a claim",
    convert: (fields) => mounted({ persistentVolumeClaim: { claimName: "a", ...fields } }),
    fields: { readOnly: true },
  },
  {
    name: "a mount",
    convert: (fields) => mounted({ persistentVolumeClaim: { claimName: "a" } }, fields),
    fields: { readOnly: true, subPath: "a" },
  },
  {
    name: "a secret volume",
    convert: (fields) => mounted({ secret: { secretName: "a", ...fields } }),
    fields: { optional: true, defaultMode: 0o755, items: [{ key: "k", path: "p" }] },
  },
  {
    name: "a compose file",
    convert: (fields) => fromCompose({ ...composeFile({}), ...fields }),
    fields: { include: ["more.yaml"] },
    irrelevant: { version: "3", "x-shared": 1 },
  },
  {
    name: "a service",
    convert: (service) => compose({ type: "job-run", service }),
    fields: {
      build: ".",
      cpus: 0.05,
      depends_on: ["db"],
      entrypoint: "",
      env_file: ".env",
      environment: ["A=b"],
      mem_limit: "1gb",
      mem_reservation: "64m",
      profiles: ["a"],
      pull_policy: "never",
      secrets: ["a"],
      stop_signal: "SIGINT",
      user: "root",
      volumes: ["a:/a"],
    },
    irrelevant: { restart: "always", expose: [80], healthcheck: { test: "a" }, tty: true },
  },
  {
    name: "a service's limits",
    convert: (limits) => compose({ service: { deploy: { resources: { limits } } } }),
    fields: { cpus: "2", memory: "1073741824", pids: 5 },
  },
  {
    name: "a service's volume",
    convert: (own) => compose({ service: { volumes: [{ source: "a", target: "/a", ...own }] } }),
    fields: { read_only: "true" },
  },
  {
    name: "a service's secret",
    convert: (own) => compose({ service: { secrets: [{ source: "a", ...own }] } }),
    fields: { target: "b", uid: "1" },
  },
  ...["job-exec", "job-run", "job-local", "job-service-run"].map((type) => ({
    name: type,
    convert: (labels: Fields) => compose({ type, labels }),
    fields: {
      command: "other",
      container: "timer",
      entrypoint: "a",
      environment: "A=b",
      image: "other:1",
      "no-overlap": "1",
      pull: "false",
      user: "a",
      volume: "a:/a",
    },
    irrelevant: { delete: "false", tty: "true" },
  })),
  {
    name: "a crontab",
    convert: (fields) => {
      const settings = Object.entries(fields).map(([key, value]) => `${key}=${value}\n`);
      return importCrontab(`${settings.join("")}0 4 * * * tidy`, {
        ...importOptions,
        timeZone: "UTC",
      });
    },
    fields: {
      SHELL: "/bin/zsh",
      PATH: "/a",
      HOME: "/b",
      TZ: "UTC",
      CRON_TZ: "Asia/Tokyo",
      MAILTO: "ops",
      RANDOM_DELAY: 5,
    },
    irrelevant: { MAILFROM: "cron", CONTENT_TYPE: "text/plain" },
  },
];

/** Fields that a note describes without their name. */
const DESCRIBED: Record<string, string> = { MAILTO: "mailed", RANDOM_DELAY: "random delay" };

const unknownFields = fc.dictionary(
  fc.stringMatching(/^zz[a-z]{5}$/),
  fc.constantFrom<unknown>("text", 0, false, ["item"], { inner: 1 }),
  { maxKeys: 2 },
);

describe("every source field is carried over, known to be irrelevant, or reported", () => {
  it.each(PLACES)("in $name", ({ convert, fields, irrelevant = {} }) => {
    const known = fc.subarray(Object.entries({ ...fields, ...irrelevant }));
    fc.assert(
      fc.property(known, unknownFields, (chosen, unknown) => {
        const source: Fields = { ...Object.fromEntries(chosen), ...unknown };
        const entries = convert(source);
        expect(entries.flatMap(({ faults }) => faults)).toEqual([]);
        const [carried, report] = [JSON.stringify(manifestsOf(entries)), reportOf(entries)];
        for (const key of Object.keys(source)) {
          const { [key]: _, ...rest } = source;
          const without = convert(rest);
          const mentions = (text: string) => text.split(DESCRIBED[key] ?? key).length;
          const isCarried = carried !== JSON.stringify(manifestsOf(without));
          const isReported = mentions(report) > mentions(reportOf(without));
          expect(isCarried || isReported, key).toBe(!(key in irrelevant));
        }
      }),
      { numRuns: 30 },
    );
  });
});
