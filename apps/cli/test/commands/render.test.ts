import { describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { mesh } from "../support/mesh.ts";

const render = (stdin: string, ...argv: string[]) =>
  mesh(["render", "--to", "kubernetes", "-", ...argv], { stdin });
const image = `docker.io/library/busybox@sha256:${"0123456789abcdef".repeat(4)}`;
const report = (schedule: string) =>
  `name: report\nschedule: "${schedule}"\njobTemplate: {image: "${image}"}\n`;

describe("mesh render --to kubernetes", () => {
  it("prints only objects, and beside them what differs", async () => {
    const job = `name: other\nimage: ${image}\nbackoffLimit: 1\n`;
    const ran = await render(`${report("0 9 * * 1-5")}---\n${job}`, "-n", "reports");
    expect(ran.exitCode).toBe(0);
    const objects = parseAllDocuments(ran.out).map((one) => one.toJS());
    expect(objects).toMatchObject([
      { kind: "CronJob", metadata: { name: "report", namespace: "reports" } },
      { kind: "Job", metadata: { name: "other", namespace: "reports" } },
    ]);
    expect(ran.err).toContain("note[kubernetes.history]: Kubernetes keeps only 3 successful");
    expect(ran.err).toContain("  at cronjob/report/schedule");
    expect(ran.err).toContain("  at job/other");
    expect(ran.err).not.toContain("warning");
  });

  it("prints nothing if one of them would mean something else there, unless it is accepted", async () => {
    const both = `${report("0 9 * * *")}---\n${report("0 9 13 * 5").replace("report", "friday")}`;
    const ran = await render(both);
    expect(ran).toMatchObject({ exitCode: 2, out: "" });
    expect(ran.err).toContain("  at cronjob/friday/schedule");
    expect(ran.err).toContain("help: --accept kubernetes.and-days uses the closest");
    const accepted = await render(both, "--accept", "kubernetes.and-days");
    expect(accepted.exitCode).toBe(0);
    expect(accepted.out.match(/^kind: CronJob$/gm)).toHaveLength(2);
  });

  it("takes what only the cluster knows of a module", async () => {
    const module = `module: kometa
version: 1
resources:
  - {type: directory, path: /var/lib/mesh/kometa}
  - type: container
    name: sync
    image: ${image}
    volumes: [{source: /var/lib/mesh/kometa, target: /data}]
`;
    const claim = ["--claim", "/var/lib/mesh/kometa=data"];
    expect((await render(module)).exitCode).toBe(2);
    const ran = await render(module, ...claim, "--user", "1000:1001");
    expect(ran.exitCode).toBe(0);
    expect(ran.out).toContain("claimName: data");
    expect(ran.out).toContain("runAsGroup: 1001");
    expect((await render(module, "--claim", "data")).err).toContain(
      '"data" is not DIRECTORY=CLAIM',
    );
    expect((await render(module, "--user", "joe")).err).toContain('"joe" is not UID:GID');
  });

  it("never runs a pod as the image's user", async () => {
    const ran = await render(report("0 3 * * *"));
    expect(ran.out).toContain("runAsUser: 65532");
    expect(ran.out).toContain("runAsNonRoot: true");
  });

  it("gives MESH_SCHEDULED_AT to a command that names its output after it", async () => {
    const command = ["sh", "-c", 'report > "/out/report-$MESH_SCHEDULED_AT.csv"'];
    const timing = { schedule: "0 3 * * *", missed: "Latest" };
    const ran = await render(
      JSON.stringify({ name: "report", ...timing, jobTemplate: { image, command } }),
    );
    expect(ran.exitCode).toBe(0);
    expect(ran.out).toContain("MESH_SCHEDULED_AT=");
  });

  it("reports every refusal at once, including a time that a clock change skips", async () => {
    const timing = { schedule: "30 2 * * *", timezone: "Europe/Belgrade", missed: "All" };
    const text = JSON.stringify({ name: "report", ...timing, jobTemplate: { image, user: "a" } });
    const refused = await render(text);
    expect(refused).toMatchObject({ exitCode: 2, out: "" });
    const flags = refused.err.match(/--accept \S+/g) ?? [];
    expect(flags.toSorted()).toEqual(
      ["account", "backlog", "daylight-saving"].map((code) => `--accept kubernetes.${code}`),
    );
    expect((await render(text, ...flags.join(" ").split(" "))).exitCode).toBe(0);
  });

  it("ignores an accepted code that it never reports", async () => {
    const plain = await render(report("0 9 * * *"));
    expect(await render(report("0 9 * * *"), "--accept", "kubernetes.immutable")).toEqual(plain);
  });

  it("asks for the system, and knows only Kubernetes", async () => {
    expect(await mesh(["render", "-"])).toMatchObject({ exitCode: 2, out: "" });
    expect((await mesh(["render", "--to", "nomad", "-"])).err).toContain("choices are kubernetes");
  });
});
