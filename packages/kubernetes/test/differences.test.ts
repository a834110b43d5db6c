import { describe, expect, it } from "vitest";
import { toKubernetes } from "../src/index.ts";
import {
  at,
  container,
  cronJob,
  errorsOf,
  IMAGE,
  job,
  module,
  podOf,
  reported,
  said,
} from "./manifests.ts";

describe("a Job's pod", () => {
  const onEngine = (operator: string, value: string) =>
    job({ placement: [{ key: "mesh/engine", operator, value }] });

  it.each([
    ["equals", "docker"],
    ["equals", "podman"],
    ["not_equals", "raw-exec"],
  ])("has no rule that the engine %s %s", (operator, value) => {
    expect(podOf(onEngine(operator, value))).not.toHaveProperty("affinity");
    expect(reported(onEngine(operator, value))).toEqual([]);
  });

  it("is refused for a command that must run on a host", () => {
    const manifest = onEngine("equals", "raw-exec");
    expect(errorsOf(manifest)).toEqual(["error kubernetes.placement /placement/0"]);
    expect(podOf(manifest, { accept: ["kubernetes.placement"] })).not.toHaveProperty("affinity");
  });

  it("is refused if it must wait for background processes", () => {
    const manifest = job({ waitForBackground: true });
    expect(errorsOf(manifest)).toEqual(["error kubernetes.command /waitForBackground"]);
    expect(said(manifest)).toContain("remove waitForBackground");
    expect(podOf(manifest, { accept: ["kubernetes.command"] })).toBeDefined();
  });

  it.each([undefined, { cpu: "500m" }, { memory: "1Gi" }, { cpu: "100m", memory: "128Mi" }])(
    "with the resources %j limits only what they name",
    (resources) => {
      const requests = { cpu: "100m", memory: "128Mi", ...resources };
      const found = at(podOf(job({ resources })), "containers", 0, "resources");
      expect(found).toEqual({ requests, limits: resources });
    },
  );

  it.each([
    [[{ name: "db", env: "PASS" }], false],
    [[{ name: "db", file: "db", env: "PASS" }, { name: "tls" }], true],
  ])("with the secrets %j has their variables, and a volume: %s", (secrets, hasVolume) => {
    const text = JSON.stringify(podOf(job({ secrets })));
    expect(text).toContain('"secretKeyRef":{"name":"db","key":"value"}');
    expect(text.includes("/run/secrets")).toBe(hasVolume);
  });

  it("has the command in place of an empty entrypoint, and is refused without one", () => {
    const pod = podOf(job({ entrypoint: [], command: ["run"] }));
    expect(pod).toMatchObject({ containers: [{ command: ["run"] }] });
    const manifest = { kind: "Job", name: "a", image: IMAGE, entrypoint: [] } as const;
    expect(toKubernetes(manifest).objects).toEqual([]);
  });

  it("has one volume for a claim that it mounts twice", () => {
    const volumeClaims = ["/a", "/b"].map((target) => ({ claim: "data", target }));
    const shared = {
      volumes: [{ name: "claim-0" }],
      containers: [{ volumeMounts: [{ name: "claim-0" }, { name: "claim-0", mountPath: "/b" }] }],
    };
    expect(podOf(cronJob({ jobTemplate: { image: IMAGE, volumeClaims } }))).toMatchObject(shared);
    expect(podOf(job({ volumeClaims }))).toMatchObject(shared);
  });
});

describe("a module's container", () => {
  const HOME = "/etc/mesh/kometa";
  const scheduled = { schedule: "0 4 * * *" };
  const once = { "run-once": true };
  const mounting = (kind: object, source = HOME) =>
    module(
      { type: "directory", path: HOME },
      { type: "file", path: `${HOME}/a.ini`, content: "" },
      { type: "file", path: `${HOME}/run.sh`, content: "", mode: "0750" },
      container({ ...kind, volumes: [{ source, target: "/opt/x", readOnly: true }] }),
    );

  it("can execute a script", () => {
    const items = [
      { key: "file-0", path: "file-0", mode: 0o644 },
      { key: "file-1", path: "file-1", mode: 0o755 },
    ];
    for (const kind of [{}, scheduled, once]) {
      expect(podOf(mounting(kind))).toMatchObject({ volumes: [{ configMap: { items } }] });
    }
  });

  it("can mount one file, also from a directory that has a claim", () => {
    const claims = { [HOME]: "data" };
    const volumeMounts = [{ name: "files", mountPath: "/opt/x", subPath: "file-0" }];
    const file = `${HOME}/a.ini`;
    expect(podOf(mounting(once, file))).toMatchObject({ containers: [{ volumeMounts }] });
    for (const kind of [{}, once]) {
      const pod = podOf(mounting(kind, file), { claims });
      expect(pod).toMatchObject({ containers: [{ volumeMounts }] });
    }
  });

  it.each([
    [once, "field is immutable"],
    [scheduled, "does not set MESH_SCHEDULED_AT"],
    [scheduled, "a run is also lost"],
  ])("with %j gets the note %j", (kind, words) => {
    expect(said(mounting(kind))).toContain(words);
    const others = [{}, once, scheduled].filter(
      (one) => `${Object.keys(one)}` !== `${Object.keys(kind)}`,
    );
    for (const other of others) expect(said(mounting(other))).not.toContain(words);
  });
});
