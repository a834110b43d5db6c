import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type JobTemplate, type Manifest, parseManifest } from "@mesh/declaration";
import { toKubernetes } from "@mesh/kubernetes";
import { beforeAll, describe, expect, it, vi } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { mesh } from "../test/support/mesh.ts";
import { type ControlPlane, startControlPlane } from "./support/control-plane.ts";

// `. .ci/tools && provide_control_plane` sets these.
const { MESH_TEST_ETCD: etcd = "", MESH_TEST_KUBERNETES_BIN: serverBin = "" } = process.env;

const ROOT = join(import.meta.dirname, "../../..");
const IMAGE = "docker.io/library/busybox:1.36";
const WAIT = { timeout: 90_000, interval: 2_000 };

/** The differences that the manual's manifests have in Kubernetes. */
const ACCEPTED = ["command", "daylight-saving", "environment", "gate", "no-equal", "policy"].map(
  (code) => `kubernetes.${code}`,
);

interface Stored {
  readonly kind: string;
  readonly metadata: { name: string; namespace: string; uid: string; generation?: number };
}

describe.skipIf(etcd === "" || serverBin === "")("a Kubernetes control plane", () => {
  let cluster: ControlPlane;
  beforeAll(async () => {
    cluster = await startControlPlane(etcd, serverBin);
    return cluster.stop;
  });

  const apply = (text: string): string => cluster.kubectl(["apply", "-f", "-"], text);
  const get = (text: string): readonly Stored[] =>
    JSON.parse(cluster.kubectl(["get", "-f", "-", "-o", "json"], text)).items;
  const createNamespaces = (names: readonly string[], labels: object = {}): string =>
    apply(
      listOf(
        names.map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name, labels } })),
      ),
    );

  it("starts a run that is half an hour late, with a pod that is restricted", async () => {
    createNamespaces(["late"], { "pod-security.kubernetes.io/enforce": "restricted" });
    const minutesAgo = (minutes: number): Date => new Date(Date.now() - minutes * 60_000);
    const due = minutesAgo(30);
    const manifest = parseManifest({
      name: "hourly",
      schedule: `${due.getUTCMinutes()} * * * *`,
      concurrencyPolicy: "Forbid",
      missed: "Latest",
      startingDeadlineSeconds: 21_600,
      jobTemplate: { image: IMAGE },
    });
    apply(await render(manifest, "late"));
    // An earlier lastScheduleTime makes the controller see an occurrence that it has missed.
    const patch = JSON.stringify({ status: { lastScheduleTime: minutesAgo(90) } });
    const cronJob = ["-n", "late", "cronjob/hourly", "--subresource=status"];
    cluster.kubectl(["patch", ...cronJob, "--type=merge", "-p", patch]);
    const pods = () => cluster.kubectl(["get", "pods", "-n", "late", "-o", "name"]);
    // An exported script derives MESH_SCHEDULED_AT from the minutes in the Job's name.
    const pod = new RegExp(`^pod/hourly-${Math.floor(due.getTime() / 60_000)}-\\w+\\n$`);
    await vi.waitFor(() => expect(pods()).toMatch(pod), WAIT);
  });

  it("takes the manual's manifests twice and changed, and they import again", async () => {
    const manifests = manualManifests();
    expect(manifests.length).toBeGreaterThan(10);
    createNamespaces(manifests.map((_, index) => `manual-${index}`));
    const renderAll = async (all: readonly Manifest[]): Promise<string> =>
      (await Promise.all(all.map((one, index) => render(one, `manual-${index}`)))).join("\n---\n");
    const text = await renderAll(manifests);
    apply(text);
    const stored = get(text);
    apply(text);
    expect(get(text).map(versionOf)).toEqual(stored.map(versionOf));

    for (const [index, manifest] of manifests.entries()) {
      if (manifest.kind === "Module") continue;
      const object = stored.find(({ metadata }) => metadata.namespace === `manual-${index}`);
      const { volumeClaims = [] } = manifest.kind === "Job" ? manifest : manifest.jobTemplate;
      const volumes = volumeClaims.flatMap(({ claim }) => ["--volume", `${claim}=empty`]);
      // A Job that has started is left out.
      const stdin = JSON.stringify({ ...object, status: {} });
      const imported = await mesh(["import", "kubernetes", "-", ...volumes], { stdin });
      expect(imported.exitCode, imported.err).toBe(0);
      const [back] = parseAllDocuments(imported.out).map((one) => parseManifest(one.toJS()));
      const options = { accept: ACCEPTED, user: { uid: 1000, gid: 1000 } };
      expect(back && toKubernetes(back, options).objects[0]?.spec).toEqual(
        toKubernetes(manifest, options).objects[0]?.spec,
      );
    }

    const changed = await renderAll(manifests.map(withChange));
    apply(changed);
    const workloads = get(changed).filter(({ kind }) => kind !== "ConfigMap");
    expect(workloads).toHaveLength(stored.filter(({ kind }) => kind !== "ConfigMap").length);
    for (const one of workloads) expect(JSON.stringify(one)).toContain('{"name":"CHANGED"');
  });

  it("stores a fractional amount and a failure in a form that the import reads", async () => {
    const containers = [{ name: "a", image: IMAGE, resources: { limits: { memory: "1.2Gi" } } }];
    const spec = {
      activeDeadlineSeconds: 1,
      template: { spec: { restartPolicy: "Never", containers } },
    };
    apply(listOf([{ apiVersion: "batch/v1", kind: "Job", metadata: { name: "fails" }, spec }]));
    const stored = () => cluster.kubectl(["get", "job/fails", "-o", "yaml"]);
    await vi.waitFor(() => expect(stored()).toContain("type: Failed"), WAIT);
    const imported = (stdin: string) => mesh(["import", "kubernetes", "-"], { stdin });
    expect(await imported(stored())).toMatchObject({ exitCode: 2, out: "" });
    const { out } = await imported(JSON.stringify({ ...parse(stored()), status: {} }));
    expect(parse(out)).toMatchObject({ resources: { memory: "1288490189" } });
  });
});

/** The manifests in `docs/examples`, and in the YAML blocks of the fleet's guides and reference. */
function manualManifests(): readonly Manifest[] {
  const texts = ["examples", "fleet", "reference"].flatMap((folder) =>
    readdirSync(join(ROOT, "docs", folder)).flatMap((name) => {
      if (!/\.(md|yaml)$/.test(name)) return [];
      const text = readFileSync(join(ROOT, "docs", folder, name), "utf8");
      if (name.endsWith(".yaml")) return [text];
      return [...text.matchAll(/```yaml\n(.*?)```/gs)].map(([, block = ""]) => block);
    }),
  );
  return texts
    .filter((text) => /^(module|jobTemplate|image):/m.test(text))
    .map((text) => parseManifest(parse(text)));
}

async function render(manifest: Manifest, namespace: string): Promise<string> {
  const claims = (manifest.kind === "Module" ? manifest.resources : []).flatMap((one) =>
    one.type === "directory" ? ["--claim", `${one.path}=data`] : [],
  );
  const accepted = ACCEPTED.map((code) => `--accept=${code}`);
  const flags = ["-n", namespace, "--user", "1000:1000", ...claims, ...accepted];
  const stdin = JSON.stringify(manifest);
  const ran = await mesh(["render", "--to", "kubernetes", "-", ...flags], { stdin });
  expect(ran.exitCode, ran.err).toBe(0);
  return ran.out;
}

/** The manifest with one more variable. A one-off Job is immutable, so it also gets a new name. */
function withChange(manifest: Manifest): Manifest {
  const change = <T extends Pick<JobTemplate, "environment">>(work: T): T => ({
    ...work,
    environment: { ...work.environment, CHANGED: "yes" },
  });
  switch (manifest.kind) {
    case "Job":
      return { ...change(manifest), name: `${manifest.name}-2` };
    case "CronJob":
      return { ...manifest, jobTemplate: change(manifest.jobTemplate) };
    case "Module":
      return {
        ...manifest,
        resources: manifest.resources.map((one) => (one.type === "container" ? change(one) : one)),
      };
  }
}

function versionOf({ metadata: { name, uid, generation } }: Stored): object {
  return { name, uid, generation };
}

function listOf(items: readonly object[]): string {
  return JSON.stringify({ apiVersion: "v1", kind: "List", items });
}
