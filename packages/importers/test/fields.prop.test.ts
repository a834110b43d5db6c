import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type Entry, importCompose, importCrontab, importKubernetes } from "../src/index.ts";
import { composeFile, cronJob, manifestsOf } from "./sources.ts";

type Fields = Record<string, unknown>;

/** A map in a source file, with real fields that it can have, none at its default value. */
interface Place {
  readonly name: string;
  readonly convert: (fields: Fields, accept: readonly string[]) => readonly Entry[];
  /** Fields that change the manifests. */
  readonly converted?: Fields;
  /** Fields that leave the entry out until they are accepted. */
  readonly refused?: Fields;
  /** Fields that a note or a step names. */
  readonly noted?: Fields;
  /** The short list of fields that cannot matter. */
  readonly irrelevant?: Fields;
  /** Whether the source itself passes on any other field, as a crontab does with its settings. */
  readonly isOpen?: boolean;
}

const runAs = { uid: 7, gid: 7 };
const placement = [{ key: "host", operator: "equals", value: "a" }] as const;
const secret = { kind: "Secret", metadata: { name: "a" }, data: { K: "eA==" } };
const kubernetes = (parts: Fields, accept: readonly string[]) =>
  importKubernetes([cronJob(parts), secret], { accept, runAs, volumes: { a: "/srv/a" } });
const mounted = (volume: Fields, mount: Fields, accept: readonly string[]) => {
  const container = { volumeMounts: [{ name: "v", mountPath: "/run/secrets", ...mount }] };
  const pod = { volumes: [{ name: "v", ...volume }] };
  return kubernetes({ pod, container: volume.secret ? container : withTarget(container) }, accept);
};
const withTarget = ({ volumeMounts }: { volumeMounts: Fields[] }) => ({
  volumeMounts: volumeMounts.map((mount) => ({ ...mount, mountPath: "/v" })),
});
const composed = (file: Fields, accept: readonly string[], viaDocker = false) => {
  const all = [...accept, "new-container"];
  const options = { accept: all, runAs, placement, viaDocker, directory: "/srv/shop" };
  return importCompose(file, options).entries;
};
const compose = (parts: Fields, accept: readonly string[]) => composed(composeFile(parts), accept);
const shell = { command: ["sh", "-c", "tidy"] };

const PLACES: readonly Place[] = [
  {
    name: "a Kubernetes object",
    convert: (fields, accept) => importKubernetes([{ ...cronJob({}), ...fields }], { accept }),
    irrelevant: { apiVersion: "batch/v1", status: { lastScheduleTime: "2027" } },
  },
  {
    name: "its metadata",
    convert: (metadata, accept) => kubernetes({ metadata }, accept),
    noted: { namespace: "shop" },
    irrelevant: { labels: { a: "b" }, annotations: { a: "b" }, uid: "1" },
  },
  {
    name: "a CronJob",
    convert: (spec, accept) => kubernetes({ spec }, accept),
    converted: {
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
    convert: (job, accept) => kubernetes({ job }, accept),
    converted: { backoffLimit: 1, activeDeadlineSeconds: 9, ttlSecondsAfterFinished: 0 },
    refused: { completionMode: "Indexed", backoffLimitPerIndex: 1 },
    irrelevant: { selector: { a: "b" }, manualSelector: true, podReplacementPolicy: "Failed" },
  },
  {
    name: "a pod",
    convert: (pod, accept) => kubernetes({ pod }, accept),
    converted: { activeDeadlineSeconds: 9, nodeSelector: { a: "b" }, nodeName: "a" },
    refused: {
      dnsPolicy: "None",
      hostNetwork: true,
      hostAliases: [{ ip: "192.0.2.1" }],
      serviceAccountName: "a",
    },
    noted: { imagePullSecrets: [{ name: "a" }], terminationGracePeriodSeconds: 600 },
    irrelevant: {
      restartPolicy: "OnFailure",
      automountServiceAccountToken: true,
      priorityClassName: "low",
      schedulerName: "a",
      tolerations: [{ key: "gpu" }],
    },
  },
  {
    name: "a container",
    convert: (fields, accept) => kubernetes({ container: { ...shell, ...fields } }, accept),
    converted: {
      command: ["a"],
      args: [5],
      env: [{ name: "A", value: "b" }],
      envFrom: [{ secretRef: { name: "a" } }],
      imagePullPolicy: "Never",
      resources: { requests: { cpu: 0.5 } },
      workingDir: "/a",
    },
    refused: { lifecycle: { postStart: { exec: shell } }, livenessProbe: { exec: shell } },
    irrelevant: { name: "main", ports: [{ containerPort: 80 }], terminationMessagePath: "/a" },
  },
  {
    name: "a variable",
    convert: (own, accept) => kubernetes({ container: { env: [{ name: "A", ...own }] } }, accept),
    converted: { value: "b" },
  },
  {
    name: "limits",
    convert: (limits, accept) => kubernetes({ container: { resources: { limits } } }, accept),
    converted: { cpu: 2, memory: "1Gi" },
    refused: { "nvidia.com/gpu": 1 },
    irrelevant: { "ephemeral-storage": "1Gi" },
  },
  {
    name: "a security context",
    convert: (securityContext, accept) => kubernetes({ container: { securityContext } }, accept),
    converted: { runAsUser: 0 },
    refused: { privileged: true, procMount: "Unmasked" },
    irrelevant: { runAsNonRoot: true, readOnlyRootFilesystem: true },
  },
  {
    name: "a claim",
    convert: (own, accept) =>
      mounted({ persistentVolumeClaim: { claimName: "a", ...own } }, {}, accept),
    converted: { readOnly: true },
  },
  {
    name: "a mount",
    convert: (own, accept) => mounted({ persistentVolumeClaim: { claimName: "a" } }, own, accept),
    converted: { readOnly: true, subPath: "a" },
    refused: { subPathExpr: "$(A)", mountPropagation: "Bidirectional" },
  },
  {
    name: "a secret volume",
    convert: (own, accept) => mounted({ secret: { secretName: "a", ...own } }, {}, accept),
    converted: { items: [{ key: "k", path: "p" }] },
    irrelevant: { optional: true, defaultMode: 0o400 },
  },
  {
    name: "a service",
    convert: (fields, accept) => {
      const service = { entrypoint: "start", ...fields };
      return compose({ type: "job-run", service }, accept);
    },
    converted: {
      cpus: 0.05,
      entrypoint: "other",
      environment: ["A=b"],
      mem_limit: "1gb",
      mem_reservation: "64m",
      pull_policy: "never",
      secrets: ["a"],
      user: "root",
      volumes: ["a:/a"],
      working_dir: "/a",
    },
    refused: {
      cap_add: ["NET_ADMIN"],
      extra_hosts: ["a:192.0.2.1"],
      profiles: ["a"],
      env_file: "a",
    },
    irrelevant: { build: ".", depends_on: ["db"], restart: "always", ports: [80], tty: true },
  },
  {
    name: "a service's limits",
    convert: (limits, accept) =>
      compose({ service: { deploy: { resources: { limits } } } }, accept),
    converted: { cpus: "2", memory: "1073741824" },
    irrelevant: { pids: 5 },
  },
  {
    name: "a service's volume",
    convert: (own, accept) =>
      compose({ service: { volumes: [{ source: "a", target: "/a", ...own }] } }, accept),
    converted: { read_only: "true" },
    irrelevant: { consistency: "cached" },
  },
  {
    name: "a service's secret",
    convert: (own, accept) => compose({ service: { secrets: [{ source: "a", ...own }] } }, accept),
    converted: { target: "b" },
    irrelevant: { uid: "1" },
  },
  {
    name: "a service's network",
    convert: (a, accept) => compose({ service: { networks: { a } } }, accept),
    irrelevant: { aliases: ["b"] },
  },
  ...[false, true].flatMap((viaDocker): Place[] => {
    const job = (type: string, given: Fields = {}) => ({
      name: `${type}${viaDocker ? " via Docker" : ""}`,
      convert: (labels: Fields, accept: readonly string[]) =>
        composed(composeFile({ type, labels: { ...given, ...labels } }), accept, viaDocker),
      noted: { "slack-webhook": "a" },
      irrelevant: { delete: "false", tty: "true" },
    });
    const converted = { command: "other", environment: "A=b", "no-overlap": "1" };
    const own = { entrypoint: "a", network: "a", pull: "true", user: "a", volume: "a:/a" };
    return [
      { ...job("job-exec"), converted: { ...converted, user: "a" }, refused: { volume: "a:/a" } },
      { ...job("job-run", { image: "other:1" }), converted: { ...converted, ...own } },
      { ...job("job-local"), converted: { ...converted, dir: "/a" }, refused: { user: "a" } },
    ];
  }),
  {
    name: "a crontab",
    convert: (fields) => {
      const settings = Object.entries(fields).map(([key, value]) => `${key}=${value}\n`);
      return importCrontab(`${settings.join("")}0 4 * * * tidy`, {
        placement,
        timeZone: "UTC",
        user: "joe",
        cron: "cronie",
      });
    },
    converted: { SHELL: "/bin/zsh", PATH: "/a", MAILTO: "ops", TZ: "UTC", CRON_TZ: "Asia/Tokyo" },
    noted: { RANDOM_DELAY: 5, LOGNAME: "a" },
    isOpen: true,
  },
];

/** Fields that a note describes without their name. */
const DESCRIBED: Record<string, string> = { RANDOM_DELAY: "random delay" };

const unknownFields = fc.dictionary(
  fc.stringMatching(/^zz[a-z]{5}$/),
  fc.constantFrom<unknown>("text", 0, false, ["item"], { inner: 1 }),
  { maxKeys: 2 },
);

const mentions = (entries: readonly Entry[], key: string) =>
  JSON.stringify(entries.map(({ notes, steps }) => [notes, steps])).split(DESCRIBED[key] ?? key)
    .length;

describe("every field of a source is converted, named, or known not to matter", () => {
  it.each(PLACES)("in $name", async (place) => {
    const { convert, converted = {}, refused = {}, noted = {}, irrelevant = {}, isOpen } = place;
    const known = fc.subarray(
      Object.entries({ ...converted, ...refused, ...noted, ...irrelevant }),
    );
    await fc.assert(
      fc.property(known, unknownFields, (chosen, unknown) => {
        const source: Fields = { ...Object.fromEntries(chosen), ...unknown };
        const isRefused = (key: string) => key in refused || (key in unknown && !isOpen);
        const named = Object.keys(source).filter(isRefused);
        const advised = convert(source, []).flatMap(({ faults }) => faults);
        const accept = advised.map((fault) => fault.accept ?? "");
        expect(accept.map((key) => key.replace(/^deploy.*\./, "")).sort()).toEqual(named.sort());

        const entries = convert(source, accept);
        expect(entries.flatMap(({ faults }) => faults)).toEqual([]);
        expect(manifestsOf(entries)).toHaveLength(1);
        for (const key of Object.keys(source)) {
          const { [key]: _, ...rest } = source;
          const without = convert(rest, accept);
          const isCarried =
            JSON.stringify(manifestsOf(entries)) !== JSON.stringify(manifestsOf(without));
          expect(isCarried, key).toBe(key in converted || (key in unknown && isOpen === true));
          if (isCarried) continue;
          expect(mentions(entries, key) > mentions(without, key), key).toBe(!(key in irrelevant));
        }
      }),
      { numRuns: 30 },
    );
  });
});
