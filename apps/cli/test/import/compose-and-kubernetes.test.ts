import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { afterAll, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const cases = join(import.meta.dirname, "../cases");
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const manifestsIn = (out: string) => parseManifestsYaml(out).manifests;
const named = (stem: string) => expect.stringMatching(`^${stem}-[0-9a-f]{8}$`);

const folder = temporaryFolder();
afterAll(folder.remove);

/** Writes the files, and runs an import beside them. */
function withFiles(files: Readonly<Record<string, string | object>>, command: string) {
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder.path, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
  }
  return mesh(["import", ...command.split(" ")], { workingDirectory: folder.path });
}

describe("mesh import compose", () => {
  const compose = (stdin: string, ...argv: string[]) =>
    mesh(["import", "compose", "-", "--accept", "new-container", ...argv], { stdin });
  /** A file with one job of Ofelia with these labels, and a service beside it. */
  const withLabels = (type: string, labels: Readonly<Record<string, string>>) => {
    const all = Object.entries(labels).map(([key, value]) => [`ofelia.${type}.it.${key}`, value]);
    const ofelia = { image: "mcuadros/ofelia", labels: Object.fromEntries(all) };
    return JSON.stringify({
      name: "shop",
      services: { ofelia, app: { image: "acme/app:1" }, own: { build: "." } },
    });
  };

  it("takes the jobs with the images, settings and volumes of their services", async () => {
    const file = join(cases, "ofelia-compose.yaml");
    const ran = await mesh(["import", "compose", file, "--accept", "new-container"]);
    expect(ran.exitCode).toBe(3);
    expect(manifestsIn(ran.out)).toMatchObject([
      {
        name: named("tagger"),
        schedule: "0 3 * * *",
        timezone: "Europe/Madrid",
        concurrencyPolicy: "Skip",
        jobTemplate: {
          command: ["sh", "-c", 'tag --all "$(date)"'],
          hostFolders: [
            { name: "srv-music", readOnly: true },
            { name: "var-lib-docker-volumes-tags-data", target: "/tags" },
          ],
          user: "root",
        },
      },
      {
        name: named("sync"),
        schedule: "0 */6 * * *",
        jobTemplate: {
          image: "acme/sync:1",
          command: ["sync", "--once"],
          environment: { KEY: "a" },
          resources: { limits: { cpu: "none", memory: "512Mi" } },
        },
      },
      { name: named("beat"), jobTemplate: { command: ["date"] } },
      { name: named("fast"), everySeconds: 10 },
    ]);
    for (const printed of [
      "srv-music: {path: /srv/music}",
      "error: left out: job-exec.dump; all else was imported",
      "help: run the command again with --via-docker --on host=<name>",
    ]) {
      expect(ran.err).toContain(printed);
    }
  });

  it("names the labels of Ofelia itself, which it does not import", async () => {
    const { err } = await mesh(["import", "compose", join(cases, "ofelia-compose.yaml")]);
    expect(err).toMatch(/to do: ofelia: not imported: ofelia.slack-webhook/);
  });

  it.each([
    ["0 15 10 * * MON", "15 10 * * 1"],
    ["30 15 10 * * *", "30 15 10 * * *"],
    ["*/10 * * * * *", "*/10 * * * * *"],
    ["*/15 * * * * *", "*/15 * * * * *"],
    ["*/7 * * * * *", "*/7 * * * * *"],
    ["*/10 0 9 * * *", "*/10 0 9 * * *"],
    ["@weekly", "0 0 * * 0"],
    ["@every 1m", "* * * * *"],
    ["@every 1h0m0s", "0 * * * *"],
    ["@every 0.5h", "*/30 * * * *"],
    ["@every 24h", "0 0 * * *"],
  ])("the schedule %s is %s", async (schedule, expected) => {
    const ran = await compose(withLabels("job-run", { schedule, image }));
    const hasSeconds = expected.split(" ").length === 6;
    expect(manifestsIn(ran.out)).toMatchObject([
      { name: named("it"), schedule: expected, ...(hasSeconds && { dialect: "cron-parser" }) },
    ]);
    const counts = hasSeconds || schedule.startsWith("@every");
    expect(ran.err.split("\n").at(-1)).toBe(
      counts ? "Not compared: 3 of 3 start times; see the notes." : "All start times match.",
    );
  });

  it.each([
    [{ schedule: "30 0 9 1 * 1", image }, "has seconds and two day fields"],
    [{ schedule: "@every 500ms", image }, "is not an interval of whole seconds"],
    [{ schedule: "@every soon", image }, "is not an interval of whole seconds"],
    [{ schedule: "0 0 24 * * *", image }, "hour value 24 is out of range"],
    [{ image }, "there is no schedule"],
    [{ schedule: "@daily", container: "gone" }, "of the container gone are not known"],
  ])("%j: left out, with the reason", async (labels, reason) => {
    const ran = await compose(withLabels("job-run", labels));
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toContain(reason);
  });

  it("runs the image that Compose built for a service without one", async () => {
    const ran = await compose(
      withLabels("job-run", { schedule: "@daily", container: "shop_own_1" }),
    );
    expect(manifestsIn(ran.out)).toMatchObject([
      { jobTemplate: { image: "shop-own", imagePullPolicy: "Never" } },
    ]);
  });

  it("a file without jobs, and one that is no YAML: exit code 2", async () => {
    expect((await compose("services: {app: {image: a}}")).err).toContain(
      "contains nothing to import",
    );
    expect(await compose("a: [")).toMatchObject({ exitCode: 2, out: "" });
    const bomb = `a: &a [x]\n${"bcdefgh".replace(/./g, (name, at: number) => {
      const before = String.fromCharCode(name.charCodeAt(0) - 1);
      return `${name}: &${name} [${Array(9).fill(`*${before}`)}]${at < 6 ? "\n" : ""}`;
    })}`;
    expect(await compose(bomb)).toMatchObject({ exitCode: 2, out: "" });
  });
});

describe("mesh import kubernetes", () => {
  const kubernetes = (stdin: string, ...argv: string[]) =>
    mesh(["import", "kubernetes", "-", ...argv], { stdin });
  const pod = { spec: { containers: [{ image }], restartPolicy: "Never" } };
  const cronJob = (name: string, namespace: string) => ({
    kind: "CronJob",
    metadata: { name, namespace },
    spec: {
      schedule: "0 0 1 * 1",
      timeZone: "Asia/Tokyo",
      jobTemplate: { spec: { template: pod } },
    },
  });

  it("takes what kubectl get prints, and compares with the schedule of Kubernetes", async () => {
    const items = [cronJob("a", "reports"), { kind: "Service", metadata: { name: "b" } }];
    const ran = await kubernetes(JSON.stringify({ kind: "List", items }));
    expect(ran.exitCode).toBe(0);
    expect(manifestsIn(ran.out)).toMatchObject([{ name: "a" }, { name: "a-weekdays" }]);
    expect(ran.out).toContain("# - it was in the namespace reports: apply it with -n reports");
    expect(ran.err).toContain("KUBERNETES START");
    expect(ran.err).toContain("All start times match.");
    expect(ran.err).toContain("note: Service/b: only CronJobs and Jobs are imported");
  });

  it("takes one of two objects with the same name, and the other with -n", async () => {
    const items = [cronJob("a", "one"), cronJob("a", "two")];
    const ran = await kubernetes(JSON.stringify({ kind: "List", items }));
    expect(manifestsIn(ran.out)).toHaveLength(2);
    expect(ran.exitCode).toBe(3);
    expect(ran.err).toContain("another object in the file also has its name");
    expect(ran.err).toContain("as with -n two");
    const second = await kubernetes(JSON.stringify({ kind: "List", items }), "-n", "two");
    expect([second.exitCode, manifestsIn(second.out).length]).toEqual([0, 2]);
    expect(second.out).toContain("apply it with -n two");
  });

  it.each([
    ["ConfigMap", "configMapRef", { environment: { REGION: "bm9ydGg=" } }],
    ["Secret", "secretRef", { secrets: [{ name: "site", key: "REGION", env: "REGION" }] }],
  ])("finds the %s of envFrom in a second file", async (kind, field, expected) => {
    const containers = [{ image, envFrom: [{ [field]: { name: "site" } }] }];
    const spec = { template: { spec: { containers } } };
    const files = {
      "job.yaml": { kind: "Job", metadata: { name: "a" }, spec },
      "site.yaml": { kind, metadata: { name: "site" }, data: { REGION: "bm9ydGg=" } },
    };
    expect(await withFiles(files, "kubernetes job.yaml")).toMatchObject({ exitCode: 2, out: "" });
    const ran = await withFiles(files, "kubernetes job.yaml site.yaml");
    expect([ran.exitCode, manifestsIn(ran.out)]).toMatchObject([0, [expected]]);
  });

  it("brings back what was rendered for it", async () => {
    const manifest = `kind: CronJob
name: report
schedule: 0 9 * * 1-5
timezone: Europe/Belgrade
concurrencyPolicy: Forbid
missed: Latest
successfulJobsHistoryLimit: 5
failedJobsHistoryLimit: 5
jobTemplate:
  image: ${image}
  command:
    - sh
    - -c
    - echo $(date) costs $$5
  secrets:
    - name: token
`;
    const rendered = await mesh(["render", "--to", "kubernetes", "-"], { stdin: manifest });
    const ran = await kubernetes(rendered.out);
    expect(ran.exitCode).toBe(0);
    expect(ran.out.replace(/^#.*\n/gm, "")).toBe(manifest.trimEnd());
  });
});
