import { describe, expect, it } from "vitest";
import { type Entry, importKubernetes } from "../src/index.ts";
import { cronJob, fromCronJob, manifestsOf, outcomesOf, templatesOf } from "./sources.ts";

const POD = "/spec/jobTemplate/spec/template/spec";

/** The code of each fault, and its pointer within its object. */
const faultsOf = (entries: readonly Entry[]): readonly string[] =>
  entries.flatMap(({ place, faults }) =>
    faults.map(({ code, pointer = "" }) => `${code} ${pointer.replace(place, "")}`.trim()),
  );

function job({ metadata = {}, container = {}, status = {} }) {
  const spec = { template: { spec: { containers: [{ image: "app:1", ...container }] } } };
  return { kind: "Job", metadata: { name: "migrate", ...metadata }, spec, status };
}

describe("a CronJob", () => {
  it("writes out what Kubernetes does by default, since Mesh does something else", () => {
    const entries = fromCronJob({ pod: { restartPolicy: "OnFailure" } });
    expect(manifestsOf(entries)).toEqual([
      {
        kind: "CronJob",
        name: "tidy",
        schedule: "0 4 * * *",
        missed: "Latest",
        successfulJobsHistoryLimit: 3,
        failedJobsHistoryLimit: 1,
        jobTemplate: {
          image: "app:1",
          backoffLimit: 6,
          backoff: { kind: "Exponential", delaySeconds: 10, factor: 2, maxSeconds: 360 },
        },
      },
    ]);
    expect(entries).toMatchObject([{ steps: [], faults: [] }]);
  });

  it.each([
    [{ schedule: "@daily" }, [{ schedule: "0 0 * * *" }]],
    [{ schedule: "CRON_TZ=Asia/Tokyo 5 9 * * MON" }, [{ timezone: "Asia/Tokyo" }]],
    [{ schedule: "0 0 1 * 1" }, [{ name: "tidy" }, { name: "tidy-weekdays" }]],
    [{ timeZone: "Europe/Paris", suspend: true }, [{ timezone: "Europe/Paris", suspended: true }]],
    [{ concurrencyPolicy: "Forbid" }, [{ concurrencyPolicy: "Forbid" }]],
    [{ startingDeadlineSeconds: 200 }, [{ startingDeadlineSeconds: 200 }]],
  ])("with %j is converted", (spec, manifests) => {
    expect(manifestsOf(fromCronJob({ spec }))).toMatchObject(manifests);
  });

  it("keeps secrets, claims, labels and limits, and says how to get them ready", () => {
    const secret = (name: string, key: string) => ({
      name,
      valueFrom: { secretKeyRef: { name: "db", key } },
    });
    const container = {
      env: [secret("DB_USER", "user"), secret("DB_PASS", "pass"), secret("PGPASSWORD", "pass")],
      resources: { requests: { cpu: 1 }, limits: { memory: "1Gi" } },
      volumeMounts: [
        { name: "data", mountPath: "/data" },
        { name: "keys", mountPath: "/run/secrets", readOnly: true },
      ],
    };
    const pod = {
      volumes: [
        { name: "data", persistentVolumeClaim: { claimName: "reports" } },
        { name: "keys", secret: { secretName: "keys", items: [{ key: "id", path: "id" }] } },
      ],
      nodeSelector: { disk: "fast" },
    };
    const entries = fromCronJob({ pod, container }, { volumes: { reports: "empty" } });
    expect(templatesOf(entries)).toMatchObject([
      {
        secrets: [
          { name: "keys", key: "id", file: "id" },
          { name: "db", key: "user", env: "DB_USER" },
          { name: "db", key: "pass", env: "DB_PASS" },
          { name: "db", key: "pass", env: "PGPASSWORD" },
        ],
        volumeClaims: [{ claim: "reports", target: "/data" }],
        placement: [{ key: "disk", operator: "equals", value: "fast" }],
        resources: { cpu: "1", memory: "1Gi" },
      },
    ]);
    expect([...new Set(entries[0]?.steps)]).toEqual([
      "give its nodes the label disk: fast",
      "set its secret: mesh secret set keys id",
      "set its secret: mesh secret set db user",
      "set its secret: mesh secret set db pass",
    ]);
  });

  it("is left out until each field without an equivalent is accepted or supplied", () => {
    const container = {
      envFrom: [{ configMapRef: { name: "settings" } }],
      env: [{ name: "IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } }],
      securityContext: { runAsUser: 0, privileged: true, capabilities: { add: ["SYS_ADMIN"] } },
      volumeMounts: [{ name: "host", mountPath: "/host" }],
    };
    const volumes = [{ name: "host", hostPath: { path: "/srv" } }];
    const pod = { volumes, serviceAccountName: "deployer" };
    const parts = { spec: { futureField: 1 }, pod, container };
    expect([...faultsOf(fromCronJob(parts))].sort()).toEqual([
      `kubernetes.environment ${POD}/containers/0/env/0/valueFrom`,
      `kubernetes.environment ${POD}/containers/0/envFrom/0`,
      "kubernetes.no-equal /spec/futureField",
      `kubernetes.no-equal ${POD}`,
      `kubernetes.no-equal ${POD}/containers/0/securityContext/capabilities/add`,
      `kubernetes.no-equal ${POD}/containers/0/securityContext/privileged`,
    ]);
    const accept = ["configmap/settings", "futureField", "serviceAccountName", "add", "privileged"];
    expect(templatesOf(fromCronJob(parts, { accept, variables: { IP: "::1" } }))).toMatchObject([
      { user: "root", hostFolders: [{ target: "/host" }], environment: { IP: "::1" } },
    ]);
  });

  it.each([
    [{ spec: { schedule: "" } }, "kubernetes.schedule /spec/schedule"],
    [{ spec: { schedule: "@every soon" } }, "kubernetes.schedule /spec/schedule"],
    [{ spec: { suspend: "maybe" } }, "kubernetes.manifest /spec/suspend"],
    [{ job: { suspend: true } }, "kubernetes.no-equal /spec/jobTemplate/spec/suspend"],
    [{ job: { completions: 3 } }, "kubernetes.no-equal /spec/jobTemplate/spec/completions"],
    [{ pod: { initContainers: [{ image: "b" }] } }, `kubernetes.no-equal ${POD}/containers`],
    [{ container: { args: "a" } }, `kubernetes.manifest ${POD}/containers/0/args`],
    [{ container: { image: "A B" } }, expect.stringMatching(/^image\./)],
  ])("with %j is left out", (parts, fault) => {
    expect(outcomesOf(fromCronJob(parts))).toEqual(["left out"]);
    expect(faultsOf(fromCronJob(parts))).toEqual([fault]);
  });
});

describe("a Job", () => {
  it.each([
    ["memory", "1288490188800m", "1288490189"],
    ["memory", "1.2Gi", "1288490189"],
    ["memory", "100.1Mi", "104962458"],
    ["cpu", "1500u", "2m"],
    ["cpu", 0.0005, "1m"],
    ["cpu", "25e-4", "3m"],
  ])("has the %s %s rounded up to %s", (kind, amount, rounded) => {
    const container = { resources: { limits: { [kind]: amount } } };
    expect(templatesOf(importKubernetes([job({ container })]))).toMatchObject([
      { resources: { [kind]: rounded } },
    ]);
  });

  const condition = (type: string, status: string) => ({
    conditions: [{ type, status, reason: "A" }],
  });

  it.each([
    condition("Complete", "True"),
    condition("Failed", "True"),
    condition("FailureTarget", "True"),
    { succeeded: 1, completionTime: "2026-12-01T10:00:00Z" },
    { failed: 1 },
    { active: 1 },
    { startTime: "2026-12-01T10:00:00Z" },
  ])("with the status %j does not run again", (status) => {
    const entries = importKubernetes([job({ status })]);
    expect(outcomesOf(entries)).toEqual(["left out"]);
    expect(faultsOf(entries)).toEqual(["kubernetes.ended /status"]);
  });

  it.each([{}, { active: 0 }, condition("Failed", "False"), condition("Suspended", "True")])(
    "with the status %j has not started, and is converted",
    (status) => {
      expect(outcomesOf(importKubernetes([job({ status })]))).toEqual(["converted"]);
    },
  );
});

describe("a file", () => {
  it.each([
    [{ kind: "Deployment", metadata: { name: "a" } }, "skipped"],
    [{ kind: "Cronjob", metadata: { name: "a" } }, "left out"],
    [[], "left out"],
  ])("with the object %j: %s", (object, outcome) => {
    expect(outcomesOf(importKubernetes([object]))).toEqual([outcome]);
  });

  it("can be what kubectl get prints: a List, with what the cluster added", () => {
    const added = { uid: "1", resourceVersion: "2", creationTimestamp: "2026-10-13T00:00:00Z" };
    const ownerReferences = [{ kind: "CronJob", name: "tidy", controller: true }];
    const own = job({ metadata: { namespace: "reports", ...added } });
    const spec = { ...own.spec, selector: { matchLabels: { a: "b" } }, suspend: false };
    const items = [{ ...own, spec }, job({ metadata: { name: "tidy-29", ownerReferences } })];
    const entries = importKubernetes([{ kind: "List", items }]);
    expect(outcomesOf(entries)).toEqual(["converted", "left out"]);
    expect(entries).toMatchObject([
      { place: "Job/migrate", steps: [expect.stringContaining("-n reports")] },
      { place: "Job/tidy-29" },
    ]);
    const all = importKubernetes([{ kind: "List", items: [...items, cronJob({})] }]);
    expect(outcomesOf(all)).toEqual(["converted", "skipped", "converted"]);
  });

  it("never gives a changed name that another object has", () => {
    const jobs = ["a.b", "a-b"].map((name) => cronJob({ metadata: { name } }));
    expect(manifestsOf(importKubernetes(jobs))).toMatchObject([{ name: "a-b-2" }, { name: "a-b" }]);
  });

  it.each([
    [undefined, ["converted", "left out", "converted"]],
    ["one", ["converted", "skipped", "converted"]],
    ["two", ["skipped", "converted", "converted"]],
  ])("with one name in two namespaces and -n %s gives %j", (namespace, outcomes) => {
    const objects = [{ namespace: "one" }, { namespace: "two" }, { name: "anywhere" }].map(
      (metadata) => cronJob({ metadata }),
    );
    expect(outcomesOf(importKubernetes(objects, { namespace }))).toEqual(outcomes);
  });
});
