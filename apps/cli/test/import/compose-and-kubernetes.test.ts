import { join } from "node:path";
import { parseManifestsYaml } from "@mesh/declaration/yaml";
import { describe, expect, it } from "vitest";
import { mesh } from "../support/mesh.ts";

const cases = join(import.meta.dirname, "../cases");
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const manifestsIn = (out: string) => parseManifestsYaml(out).manifests;

describe("mesh import compose", () => {
  const compose = (stdin: string, ...argv: string[]) =>
    mesh(["import", "compose", "-", ...argv], { stdin });
  /** A file with one job of Ofelia with these labels, and a service beside it. */
  const withLabels = (type: string, labels: Readonly<Record<string, string>>) => {
    const all = Object.entries(labels).map(([key, value]) => [`ofelia.${type}.it.${key}`, value]);
    const ofelia = { image: "mcuadros/ofelia", labels: Object.fromEntries(all) };
    return JSON.stringify({
      services: { ofelia, app: { image: "acme/app:1" }, own: { build: "." } },
    });
  };

  it("takes the jobs of Ofelia with the images, settings and volumes of their services", async () => {
    const ran = await mesh(["import", "compose", join(cases, "ofelia-compose.yaml")]);
    expect(ran.exitCode).toBe(3);
    expect(manifestsIn(ran.out)).toMatchObject([
      {
        name: "tagger",
        schedule: "0 3 * * *",
        timezone: "Europe/Madrid",
        concurrencyPolicy: "Skip",
        jobTemplate: {
          command: ["sh", "-c", 'tag --all "$(date)"'],
          hostFolders: [{ name: "srv-music", readOnly: true }],
          volumeClaims: [{ claim: "tags" }],
        },
      },
      {
        name: "sync",
        schedule: "0 */6 * * *",
        jobTemplate: {
          image: "acme/sync:1",
          command: ["sync", "--once"],
          environment: { KEY: "a" },
          resources: { limits: { cpu: "none", memory: "512Mi" } },
        },
      },
      { name: "beat", jobTemplate: { command: ["date"] } },
      { name: "fast", everySeconds: 10 },
      { name: "dump", schedule: "30 2 * * 1-5", jobTemplate: { image: "postgres:17" } },
    ]);
    for (const printed of [
      "# - ofelia.slack-webhook: see mesh status for runs that failed",
      "# - it took these variables from the shell: FROM_SHELL",
      "# - its node must offer /srv/music as the folder srv-music",
      "# - it ran inside the running container of db; here in a new one of its image,",
      "# - these labels are not supported: user",
    ]) {
      expect(ran.out).toContain(printed);
    }
    expect(ran.err).toContain("help: docker compose config | mesh import compose -");
  });

  it.each([
    ["0 15 10 * * MON", "15 10 * * 1"],
    ["30 15 10 * * *", "15 10 * * *"],
    ["@weekly", "0 0 * * 0"],
    ["@every 1m", "* * * * *"],
    ["@every 1h0m0s", "0 * * * *"],
    ["@every 0.5h", "*/30 * * * *"],
    ["@every 24h", "0 0 * * *"],
  ])("the schedule %s is %s", async (schedule, expected) => {
    const ran = await compose(withLabels("job-run", { schedule, image }));
    expect(manifestsIn(ran.out)).toMatchObject([{ name: "it", schedule: expected }]);
    const counts = schedule.startsWith("@every");
    expect(ran.err.split("\n").at(-1)).toBe(
      counts ? "Not compared: 3 of 3 start times; see the notes." : "All start times match.",
    );
  });

  it.each([
    [{ schedule: "*/10 * * * * *", image }, "fires several times a minute"],
    [{ schedule: "*/15 * * * * *", image }, "write it as an interval: @every 15s"],
    [{ schedule: "*/7 * * * * *", image }, "dialect: cron-parser"],
    [{ schedule: "*/10 0 9 * * *", image }, "dialect: cron-parser"],
    [{ schedule: "@every 500ms", image }, "is not an interval of whole seconds"],
    [{ schedule: "@every soon", image }, "is not an interval of whole seconds"],
    [{ schedule: "0 0 24 * * *", image }, "hour value 24 is out of range"],
    [{ image }, "there is no schedule"],
    [{ schedule: "@daily", container: "gone" }, "no service of this file has the container gone"],
    [{ schedule: "@daily", container: "shop_own_1" }, "the service own has no image"],
  ])("%j: left out, with the reason", async (labels, reason) => {
    const ran = await compose(withLabels("job-run", labels));
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toContain(reason);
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
  const kubernetes = (stdin: string) => mesh(["import", "kubernetes", "-"], { stdin });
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
    const items = [cronJob("a", "reports"), { kind: "ConfigMap", metadata: { name: "b" } }];
    const ran = await kubernetes(JSON.stringify({ kind: "List", items }));
    expect(ran.exitCode).toBe(0);
    expect(manifestsIn(ran.out)).toMatchObject([{ name: "a" }, { name: "a-weekdays" }]);
    expect(ran.out).toContain("# - it was in the namespace reports: apply it with -n reports");
    expect(ran.err).toContain("KUBERNETES START");
    expect(ran.err).toContain("All start times match.");
    expect(ran.err).toContain("warning: ConfigMap/b: only the values");
  });

  it("takes one of two objects with the same name, since a namespace is in no manifest", async () => {
    const items = [cronJob("a", "one"), cronJob("a", "two")];
    const ran = await kubernetes(JSON.stringify({ kind: "List", items }));
    expect(manifestsIn(ran.out)).toHaveLength(2);
    expect(ran.err).toContain("another object in the file has the same name");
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
