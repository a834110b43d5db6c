import { formatCron, parseCron } from "@mesh/cron";
import {
  type CronJobManifest,
  type JobManifest,
  type JobTemplate,
  parseImageReference,
  parseQuantity,
} from "@mesh/declaration";
import { cronJobManifests, jobManifests } from "@mesh/declaration/testing";
import { toKubernetes } from "@mesh/kubernetes";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { importKubernetes } from "../src/index.ts";
import { manifestsOf } from "./sources.ts";

type FailureRule = NonNullable<JobTemplate["failurePolicy"]>["rules"][number];

/** The manifest with only what Kubernetes has too, in the form in which an import writes it. */
function knownToBoth(template: JobTemplate): JobTemplate {
  const backoffLimit =
    template.backoffLimit ?? ((template.backoff?.kind ?? "None") === "None" ? 0 : 3);
  const { resources = {}, command, environment, secrets, placement } = template;
  const cpu = resources.cpu && parseQuantity(resources.cpu, "cpu").canonical;
  const memory = resources.memory && parseQuantity(resources.memory, "memory").canonical;
  const backoff = { kind: "Exponential", delaySeconds: 10, factor: 2, maxSeconds: 360 } as const;
  const claims = template.volumeClaims?.map(({ readOnly, ...claim }) =>
    readOnly === true ? { ...claim, readOnly } : claim,
  );
  const { activeDeadlineSeconds, attemptDeadlineSeconds, ttlSecondsAfterFinished } = template;
  return present({
    image: parseImageReference(template.image).canonical,
    command,
    environment,
    resources: (cpu ?? memory) ? present({ cpu, memory }) : undefined,
    secrets: secrets?.map(({ name, key = "value", file = name }) => ({
      name,
      ...(key === "value" ? {} : { key }),
      ...(file === name ? {} : { file }),
    })),
    placement,
    volumeClaims: claims,
    ...(backoffLimit === 0 ? {} : { backoffLimit, backoff }),
    activeDeadlineSeconds,
    attemptDeadlineSeconds,
    ttlSecondsAfterFinished,
    failurePolicy: { rules: rulesKnownToBoth(template) },
  });
}

function rulesKnownToBoth({ failurePolicy }: JobTemplate): readonly FailureRule[] {
  return (failurePolicy?.rules ?? []).flatMap(
    ({ action, onExitCodes, onReasons }): FailureRule[] => {
      if (onReasons !== undefined) return [{ action, onReasons: ["nodeLost" as const] }];
      if (onExitCodes === undefined) return [];
      const sorted = (codes: readonly number[]) => [...new Set(codes)].sort((a, b) => a - b);
      const codes =
        "in" in onExitCodes ? { in: sorted(onExitCodes.in) } : { notIn: sorted(onExitCodes.notIn) };
      return [{ action, onExitCodes: codes }];
    },
  );
}

function cronJobKnownToBoth(manifest: CronJobManifest): CronJobManifest {
  const { name, concurrencyPolicy: policy, timezone, suspended } = manifest;
  const [minute, hour, date, month] = formatCron(parseCron(manifest.schedule)).split(" ");
  return present({
    kind: "CronJob",
    name,
    schedule: [minute, hour, date === "1-31" ? "*" : date, month, "*"].join(" "),
    timezone: timezone === "UTC" ? undefined : timezone,
    concurrencyPolicy: policy === "Forbid" || policy === "Replace" ? policy : undefined,
    missed: "Latest",
    startingDeadlineSeconds: Math.max(10, manifest.startingDeadlineSeconds ?? 10),
    suspended: suspended || undefined,
    successfulJobsHistoryLimit: manifest.successfulJobsHistoryLimit ?? 3,
    failedJobsHistoryLimit: manifest.failedJobsHistoryLimit ?? 1,
    jobTemplate: knownToBoth(manifest.jobTemplate),
  });
}

/** Without what is absent or empty. */
function present<T extends object>(value: T): T {
  const isThere = (one: unknown) =>
    one !== undefined &&
    JSON.stringify(one) !== '{"rules":[]}' &&
    !/^(\[\]|{})$/.test(JSON.stringify(one));
  return Object.fromEntries(Object.entries(value).filter(([, one]) => isThere(one))) as T;
}

const roundTrip = (manifest: JobManifest) =>
  manifestsOf(importKubernetes(toKubernetes(manifest).objects));

describe("to Kubernetes and back", () => {
  const job = jobManifests().map(
    ({ kind, name, ...template }): JobManifest => ({ kind, name, ...knownToBoth(template) }),
  );
  it.each([undefined, { cpu: "500m" }, { memory: "1Gi" }, { cpu: "100m", memory: "128Mi" }])(
    "keeps the resources %j",
    (resources) => {
      const manifest = { kind: "Job", name: "a", image: "example.org/a:1", resources } as const;
      expect(roundTrip(manifest)).toEqual([manifest]);
    },
  );

  it("keeps the entrypoint, limits, pull policy and disconnect tolerance", async () => {
    const limits = fc.constantFrom(
      { cpu: "none" },
      { memory: "1Gi" },
      { cpu: "2", memory: "none" },
    );
    const fields = fc.record(
      {
        entrypoint: fc.constantFrom(["/init"], ["sh", "-c", "$(A) $$"]),
        command: fc.constant(["run"]),
        imagePullPolicy: fc.constantFrom("Always", "IfNotPresent", "Never"),
        disconnectToleranceSeconds: fc.integer({ min: 1, max: 86_400 }),
        resources: limits.map((one) => ({ cpu: "200m", memory: "256Mi", limits: one })),
      },
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.property(fields, (own) => {
        const manifest = { kind: "Job", name: "a", image: "example.org/a:latest", ...own } as const;
        expect(importKubernetes(toKubernetes(manifest).objects)).toMatchObject([{ steps: [] }]);
        expect(roundTrip(manifest)).toEqual([manifest]);
      }),
    );
  });

  it.each([
    [
      [
        { name: "db", key: "user", env: "USER" },
        { name: "db", env: "PASS" },
      ],
    ],
    [[{ name: "db", file: "db", env: "PASS" }, { name: "tls" }, { name: "api", env: "API" }]],
  ])("keeps the secrets %j", (secrets) => {
    const manifest = { kind: "Job", name: "a", image: "example.org/a:1", secrets } as const;
    expect(roundTrip(manifest)).toEqual([manifest]);
  });

  it("turns the command after an empty entrypoint into the entrypoint", () => {
    const manifest = { kind: "Job", name: "a", image: "a:1", entrypoint: [] } as const;
    expect(roundTrip({ ...manifest, command: ["run"] })).toMatchObject([{ entrypoint: ["run"] }]);
  });

  it("is the same manifest, for all that both know", async () => {
    await fc.assert(
      fc.property(fc.oneof(job, cronJobManifests().map(cronJobKnownToBoth)), (manifest) => {
        // An Ignore rule without a deadline is exported only on request.
        const accept = ["kubernetes.failure-policy"];
        const { objects, diagnostics } = toKubernetes(manifest, { accept });
        expect(diagnostics.filter(({ severity }) => severity === "error")).toEqual([]);
        const { volumeClaims = [] } = manifest.kind === "Job" ? manifest : manifest.jobTemplate;
        const volumes = Object.fromEntries(volumeClaims.map(({ claim }) => [claim, "empty"]));
        const back = importKubernetes(objects, { volumes });
        expect(back.flatMap(({ faults }) => faults)).toEqual([]);
        // The export has checked that `dst` makes no difference.
        const withoutDst = manifestsOf(back).map((one) => ({ ...one, dst: undefined }));
        expect(withoutDst).toEqual([manifest]);
      }),
      { numRuns: 500 },
    );
  });
});
