import { describe, expect, it } from "vitest";
import { fromKubernetes } from "../src/index.ts";

const POD = { restartPolicy: "OnFailure", containers: [{ name: "a", image: "busybox:1.36" }] };

/** A CronJob as people write it: with what is required, and these fields. */
const cronJob = (spec: object = {}, pod: object = {}, job: object = {}): object => ({
  apiVersion: "batch/v1",
  kind: "CronJob",
  metadata: { name: "report" },
  spec: {
    schedule: "0 9 * * *",
    timeZone: "UTC",
    jobTemplate: { spec: { ...job, template: { spec: { ...POD, ...pod } } } },
    ...spec,
  },
});
const container = (fields: object): object => ({
  containers: [{ name: "a", image: "busybox:1.36", ...fields }],
});
const imported = (object: object) => fromKubernetes(object)[0];
const template = (object: object) => {
  const [manifest] = imported(object)?.manifests ?? [];
  return manifest?.kind === "CronJob" ? manifest.jobTemplate : undefined;
};
/** Codes and pointers of all diagnostics. */
const reported = (object: object): readonly string[] =>
  (imported(object)?.diagnostics ?? []).map(
    ({ code, pointer, severity }) => `${severity === "error" ? "error " : ""}${code} ${pointer}`,
  );

describe("fromKubernetes", () => {
  it("writes out what Kubernetes does by default, since Mesh does something else", () => {
    expect(imported(cronJob())?.manifests).toEqual([
      {
        kind: "CronJob",
        name: "report",
        schedule: "0 9 * * *",
        missed: "Latest",
        successfulJobsHistoryLimit: 3,
        failedJobsHistoryLimit: 1,
        jobTemplate: {
          image: "busybox:1.36",
          backoffLimit: 6,
          backoff: { kind: "Exponential", delaySeconds: 10, factor: 2, maxSeconds: 360 },
        },
      },
    ]);
    expect(reported(cronJob())).toEqual([]);
  });

  it.each([
    [{ schedule: "@daily" }, [{ schedule: "0 0 * * *" }]],
    [
      { schedule: "CRON_TZ=Asia/Tokyo 5 9 * * MON", timeZone: undefined },
      [{ timezone: "Asia/Tokyo" }],
    ],
    [{ schedule: "0 0 1 * 1" }, [{ name: "report" }, { name: "report-weekdays" }]],
    [{ timeZone: "Europe/Paris", suspend: true }, [{ timezone: "Europe/Paris", suspended: true }]],
    [{ concurrencyPolicy: "Forbid" }, [{ concurrencyPolicy: "Forbid" }]],
    [{ startingDeadlineSeconds: 200 }, [{ startingDeadlineSeconds: 200 }]],
  ])("a CronJob with %j", (spec, manifests) => {
    expect(imported(cronJob(spec))?.manifests).toMatchObject(manifests);
  });

  it("keeps entrypoint and arguments apart, with the variables in them", () => {
    const env = [
      { name: "WHO", value: "joe" },
      { name: "GREETING", value: "hi $(WHO)" },
    ];
    const object = cronJob(
      {},
      container({ command: ["echo"], args: ["$(GREETING)", "$$(x)"], env }),
    );
    expect(template(object)).toMatchObject({
      entrypoint: ["echo"],
      command: ["hi joe", "$(x)"],
      environment: { WHO: "joe", GREETING: "hi joe" },
    });
    expect(reported(object)).toEqual([]);
  });

  it("reports a secret that Kubernetes would put into an argument or another variable", () => {
    const secret = { name: "PASS", valueFrom: { secretKeyRef: { name: "db", key: "pass" } } };
    const countOf = (text: string) => {
      const pod = container({ env: [secret, { name: "URL", value: text }], args: [text] });
      return reported(cronJob({}, pod)).filter((one) => one.startsWith("kubernetes.secret")).length;
    };
    expect(["a:$(PASS)", "a:$$(PASS)", "a:$PASS"].map(countOf)).toEqual([3, 1, 1]);
  });

  it("takes secrets, claims, labels and limits over, and says how to get them ready", () => {
    const pod = {
      ...container({
        env: [
          { name: "DB_USER", valueFrom: { secretKeyRef: { name: "db", key: "user" } } },
          { name: "DB_PASS", valueFrom: { secretKeyRef: { name: "db", key: "pass" } } },
          { name: "PGPASSWORD", valueFrom: { secretKeyRef: { name: "db", key: "pass" } } },
        ],
        resources: { requests: { cpu: 1 }, limits: { memory: "1Gi" } },
        volumeMounts: [
          { name: "data", mountPath: "/data" },
          { name: "keys", mountPath: "/etc/keys", readOnly: true },
        ],
      }),
      volumes: [
        { name: "data", persistentVolumeClaim: { claimName: "reports" } },
        { name: "keys", secret: { secretName: "keys", items: [{ key: "id", path: "id" }] } },
      ],
      nodeSelector: { disk: "fast" },
    };
    expect(template(cronJob({}, pod))).toMatchObject({
      secrets: [
        { name: "keys", key: "id", file: "id" },
        { name: "db", key: "user", env: "DB_USER" },
        { name: "db", key: "pass", env: "DB_PASS" },
        { name: "db", key: "pass", env: "PGPASSWORD" },
      ],
      volumeClaims: [{ claim: "reports", target: "/data" }],
      placement: [{ key: "disk", operator: "equals", value: "fast" }],
      resources: { cpu: "1", memory: "1Gi" },
    });
    expect(reported(cronJob({}, pod)).map((text) => text.split(" ")[0])).toEqual([
      "kubernetes.secret",
      "kubernetes.secret",
      "kubernetes.secret",
      "kubernetes.claim",
      "kubernetes.secret",
      "kubernetes.placement",
    ]);
  });

  it("names every field that has no equal here", () => {
    const pod = {
      ...container({
        envFrom: [{ configMapRef: { name: "settings" } }],
        env: [{ name: "IP", valueFrom: { fieldRef: { fieldPath: "status.podIP" } } }],
        securityContext: { runAsUser: 0, privileged: true, capabilities: { add: ["SYS_ADMIN"] } },
        volumeMounts: [{ name: "host", mountPath: "/host" }],
      }),
      volumes: [{ name: "host", hostPath: { path: "/srv" } }],
      serviceAccountName: "deployer",
    };
    const where = "/spec/jobTemplate/spec/template/spec";
    expect([...reported(cronJob({ futureField: 1 }, pod))].sort()).toEqual([
      `kubernetes.environment ${where}/containers/0/env/0`,
      `kubernetes.environment ${where}/containers/0/envFrom/0`,
      "kubernetes.no-equal /spec/futureField",
      `kubernetes.no-equal ${where}/containers/0/securityContext/capabilities/add`,
      `kubernetes.no-equal ${where}/containers/0/securityContext/privileged`,
      `kubernetes.no-equal ${where}/containers/0/securityContext/runAsUser`,
      `kubernetes.no-equal ${where}/serviceAccountName`,
      `kubernetes.volume ${where}/containers/0/volumeMounts/0`,
    ]);
  });

  it.each([
    ["another kind", { kind: "Deployment", metadata: { name: "a" } }, "kubernetes.no-equal "],
    ["no object", [], "kubernetes.no-equal "],
    ["no schedule", cronJob({ schedule: "" }), "kubernetes.schedule /spec/schedule"],
    ["@every", cronJob({ schedule: "@every soon" }), "kubernetes.schedule /spec/schedule"],
    [
      "several pods",
      cronJob({}, {}, { completions: 3 }),
      "kubernetes.no-equal /spec/jobTemplate/spec/completions",
    ],
    [
      "several containers",
      cronJob({}, { initContainers: [{ name: "b", image: "b" }] }),
      "kubernetes.no-equal /spec/jobTemplate/spec/template/spec/containers",
    ],
    ["a wrong image", cronJob({}, container({ image: "A B" })), "kubernetes.manifest "],
  ])("%s: refused, and nothing comes out", (_, object, expected) => {
    expect(imported(object)?.manifests).toEqual([]);
    expect(reported(object)).toContain(`error ${expected}`);
  });

  it("reads what kubectl get prints: a List, with what the cluster added", () => {
    const added = { uid: "1", resourceVersion: "2", creationTimestamp: "2026-10-13T00:00:00Z" };
    const owner = [{ apiVersion: "batch/v1", kind: "CronJob", name: "report", controller: true }];
    const own = {
      kind: "Job",
      metadata: { name: "once", namespace: "reports", ...added },
      spec: { selector: { matchLabels: { a: "b" } }, suspend: false, template: { spec: POD } },
      status: { completionTime: "2026-10-13T00:00:00Z", succeeded: 1 },
    };
    const made = { ...own, metadata: { name: "report-29", ownerReferences: owner } };
    const found = fromKubernetes({ kind: "List", items: [own, made] });
    expect(found.map(({ object, manifests }) => [object, manifests.length])).toEqual([
      ["Job/once", 1],
      ["Job/report-29", 0],
    ]);
    expect(found[0]?.namespace).toBe("reports");
    expect(found[0]?.diagnostics.map(({ code }) => code)).toEqual(["kubernetes.ended"]);
  });
});
