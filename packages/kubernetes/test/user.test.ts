import { describe, expect, it } from "vitest";
import { at, container, cronJob, job, module, podOf, reported, said } from "./manifests.ts";

const user = { uid: 1000, gid: 1001 };
const homes = (pod: unknown) =>
  (at(pod, "containers", 0, "env") as { name: string }[]).filter(({ name }) => name === "HOME");

describe.each([
  ["a Job", job()],
  ["a CronJob", cronJob()],
  ["a service", module(container())],
  ["a run-once step", module(container({ "run-once": true }))],
  ["a scheduled step", module(container({ schedule: "0 3 * * *" }))],
])("the pod of %s", (_, manifest) => {
  it("is unprivileged by default", () => {
    expect(podOf(manifest)).toMatchObject({
      securityContext: { runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, runAsNonRoot: true },
    });
    expect(reported(manifest).join()).not.toContain("kubernetes.account");
  });

  it("runs as the given user", () => {
    expect(podOf(manifest, { user })).toMatchObject({
      securityContext: { runAsUser: 1000, runAsGroup: 1001, fsGroup: 1001, runAsNonRoot: true },
    });
  });

  it("has a writable HOME", () => {
    expect(homes(podOf(manifest))).toEqual([{ name: "HOME", value: "/tmp" }]);
  });
});

it("a HOME from the environment or a secret stays", () => {
  expect(homes(podOf(job({ environment: { HOME: "/data" } })))).toMatchObject([{ value: "/data" }]);
  const secrets = [{ name: "home", env: "HOME" }];
  expect(homes(podOf(job({ secrets })))).toMatchObject([{ valueFrom: {} }]);
});

it("an offered user needs its ids, even if other offers are dropped", () => {
  const manifest = job({ user: "backup" });
  const accept = ["kubernetes.no-equal"];
  expect(reported(manifest, { accept })).toContain("error kubernetes.account /user");
  expect(said(manifest)).toContain("--user UID:GID");
  expect(podOf(manifest, { user })).toMatchObject({ securityContext: { runAsUser: 1000 } });
});
