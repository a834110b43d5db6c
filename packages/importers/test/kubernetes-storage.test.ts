import { describe, expect, it } from "vitest";
import { importKubernetes, offersOf } from "../src/index.ts";
import { cronJob, fromCronJob, outcomesOf, templatesOf } from "./sources.ts";

const runAs = { uid: 7, gid: 8 };
const CLAIM = { persistentVolumeClaim: { claimName: "uploads" } };
const SECRET = { secret: { secretName: "tls" } };

const mounting = (volume: object, mount: object = {}) => ({
  pod: { volumes: [{ name: "v", ...volume }] },
  container: { command: ["tidy"], volumeMounts: [{ name: "v", mountPath: "/data", ...mount }] },
});

describe("a volume whose data is in the cluster", () => {
  it.each([
    [CLAIM, "uploads", true],
    [{ persistentVolumeClaim: { claimName: "uploads", readOnly: true } }, "uploads", false],
    [{ configMap: { name: "site", defaultMode: 0o755 } }, "configmap/site", false],
    [SECRET, "secret/tls", false],
    [{ projected: { sources: [{ configMap: { name: "site" } }] } }, "tidy/v", false],
    [{ downwardAPI: { items: [{ path: "labels" }] } }, "tidy/v", false],
    [{ nfs: { server: "files.example.org", path: "/a" } }, "tidy/v", true],
    [{ csi: { driver: "a" } }, "tidy/v", true],
    [{ emptyDir: {} }, "tidy/v", true],
  ])("%j needs --volume %s, and is writable: %s", (volume, id, isWritable) => {
    const parts = mounting(volume);
    expect(outcomesOf(fromCronJob(parts))).toEqual([`--volume ${id}=<path> --run-as <uid:gid>`]);
    const entries = fromCronJob(parts, { volumes: { [id]: "/srv/a" }, runAs });
    expect(templatesOf(entries).map(({ hostFolders, user }) => [hostFolders, user])).toEqual([
      [[{ name: "srv-a", target: "/data", ...(!isWritable && { readOnly: true }) }], "uid-7-8"],
    ]);
    expect(offersOf(entries).folders).toEqual({
      "srv-a": { path: "/srv/a", ...(isWritable && { writable: true }) },
    });
  });

  it("is not mounted if the user accepts that", () => {
    const [template] = templatesOf(fromCronJob(mounting(CLAIM), { accept: ["/data"] }));
    expect(Object.keys(template ?? {})).toEqual(["image", "entrypoint", "backoffLimit", "backoff"]);
  });

  it("does not matter if nothing mounts it", () => {
    expect(outcomesOf(fromCronJob({ pod: mounting(CLAIM).pod }))).toEqual(["converted"]);
  });

  it("has its subPath below the given folder", () => {
    const options = { volumes: { uploads: "/srv/a" }, runAs };
    const { folders } = offersOf(fromCronJob(mounting(CLAIM, { subPath: "b" }), options));
    expect(Object.values(folders)).toMatchObject([{ path: "/srv/a/b" }]);
  });

  it("is one new claim at two paths with --volume NAME=empty", () => {
    const volumeMounts = ["/a//b/", "./c"].map((mountPath) => ({ name: "v", mountPath }));
    const parts = { ...mounting(CLAIM), container: { volumeMounts } };
    expect(templatesOf(fromCronJob(parts, { volumes: { uploads: "empty" } }))).toMatchObject([
      { volumeClaims: ["/a/b", "/c"].map((target) => ({ claim: "uploads", target })) },
    ]);
  });

  it("is not shared by the claims of two namespaces", () => {
    const objects = ["a", "b"].map((name) =>
      cronJob({ ...mounting(CLAIM), metadata: { name, namespace: name } }),
    );
    for (const uploads of ["empty", "/srv/a"]) {
      const entries = importKubernetes(objects, { volumes: { uploads }, runAs });
      expect(outcomesOf(entries)).toEqual(["converted", "left out"]);
    }
  });
});

describe("a hostPath", () => {
  it.each([
    [{ path: "/srv/a" }, {}, "--run-as <uid:gid>"],
    [{ path: "/srv/a" }, { runAs }, "converted"],
    [{ path: "/srv/a.conf", type: "File" }, { runAs }, "converted"],
    [{ path: "/var/run/docker.sock" }, { runAs }, "--accept /data"],
    [{ path: "/dev/sda", type: "BlockDevice" }, { runAs }, "--accept /data"],
  ])("%j with %j: %s", (hostPath, options, outcome) => {
    expect(outcomesOf(fromCronJob(mounting({ hostPath }), options))).toEqual([outcome]);
  });

  it("is opened by the pod's user, also with --run-as", () => {
    const { pod, container } = mounting({ hostPath: { path: "/srv/a" } });
    const securityContext = { runAsUser: 33, runAsGroup: 34 };
    const entries = fromCronJob({ pod: { ...pod, securityContext }, container }, { runAs });
    expect(offersOf(entries).users).toEqual({ "uid-33-34": { uid: 33, gid: 34 } });
  });
});

describe("an emptyDir", () => {
  it.each([
    ["/tmp", ["tidy"]],
    ["/dev/shm", ["tidy"]],
    ["/tmp/work", ["/bin/sh", "-c", expect.stringContaining("mkdir -p /tmp/work"), "sh"]],
  ])("at %s needs no mount", (mountPath, entrypoint) => {
    const [template] = templatesOf(fromCronJob(mounting({ emptyDir: {} }, { mountPath })));
    expect([template?.entrypoint, template?.volumeClaims]).toEqual([entrypoint, undefined]);
  });

  it("elsewhere is a claim that each attempt empties, if runs cannot overlap", () => {
    const parts = { ...mounting({ emptyDir: {} }), spec: { concurrencyPolicy: "Forbid" } };
    expect(templatesOf(fromCronJob(parts))).toMatchObject([
      {
        volumeClaims: [{ claim: "tidy-v", target: "/data" }],
        entrypoint: ["/bin/sh", "-c", expect.stringMatching(/^rm -rf \/data\/\* /), "sh"],
      },
    ]);
  });
});

it("a Secret at /run/secrets needs only its keys", () => {
  const job = cronJob(mounting(SECRET, { mountPath: "/run/secrets" }));
  expect(outcomesOf(importKubernetes([job]))).toEqual(["secret-tls.yaml"]);
  const secret = { kind: "Secret", metadata: { name: "tls" }, data: { "tls.key": "YQ==" } };
  expect(templatesOf(importKubernetes([job, secret]))).toMatchObject([
    { secrets: [{ name: "tls", key: "tls.key", file: "tls.key" }] },
  ]);
});
