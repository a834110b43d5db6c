import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { mesh, temporaryFolder } from "../support/mesh.ts";

const folder = temporaryFolder();
afterAll(folder.remove);

/** What a user writes for each placeholder. Of several choices, it is the last. */
const ANSWERS: Readonly<Record<string, string>> = {
  name: "joe",
  user: "joe",
  value: "1",
  path: "/srv/data",
  "uid:gid": "1000:1000",
  zone: "Asia/Tokyo",
  image: "tools:1",
  program: "/entrypoint.sh",
};

// The objects that a user saves from the cluster when the import asks for them.
for (const kind of ["ConfigMap", "Secret"]) {
  const object = { kind, metadata: { name: "site" }, data: { REGION: "bm9ydGg=" } };
  writeFileSync(join(folder.path, `${kind.toLowerCase()}-site.yaml`), JSON.stringify(object));
}

/** The options of the last help line, filled in, and split as a shell does. */
function adviceIn(err: string): readonly string[] {
  const [, advice = ""] = /^help: run the command again with ([^;\n]+)/m.exec(err) ?? [];
  const filled = advice.replace(/<(.+?)>/g, (_, key) => ANSWERS[key] ?? key.split("|").at(-1));
  return (filled.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ""));
}

function compose({ type = "exec", labels = {}, service = {}, daemon = {}, top = {} }): string {
  const own = Object.entries({ schedule: "0 0 4 * * *", command: "tidy", ...labels });
  const all = own.map(([key, value]) => `ofelia.job-${type}.tidy.${key}=${value}`);
  const app = { image: "app:1", labels: ["ofelia.enabled=true", ...all], ...service };
  const services = { ofelia: { image: "mcuadros/ofelia", ...daemon }, app };
  return JSON.stringify({ name: "shop", services, ...top });
}

const ini = (type: string, settings: string) =>
  `[job-${type} "tidy"]\nschedule = 0 4 * * *\ncommand = tidy\n${settings}`;

function kubernetes(container: object, ...volumes: readonly object[]): string {
  const pod = {
    volumes: volumes.map((volume, at) => ({ name: `v${at}`, ...volume })),
    containers: [
      {
        image: "app:1",
        volumeMounts: volumes.map((_, at) => ({ name: `v${at}`, mountPath: `/v${at}` })),
        ...container,
      },
    ],
  };
  const spec = { schedule: "0 4 * * *", jobTemplate: { spec: { template: { spec: pod } } } };
  return JSON.stringify({ kind: "CronJob", metadata: { name: "tidy" }, spec });
}

const variable = (valueFrom: object) => ({ env: [{ name: "A", valueFrom }], args: ["$(A)"] });
const IMAGE = "crontab --image a:1";

describe("the options that an import asks for are enough", () => {
  it.each([
    ["crontab", "no machine", "@daily /opt/tidy"],
    ["crontab", "a possible user, and a %", "@daily shop /srv/bin/dump $(date +%F)"],
    ["crontab --on host=a", "two backslashes", String.raw`@daily sed -i 's/\\./-/' /srv/a`],
    ["crontab --on host=a --agent-user --system", "no user", "@daily /srv/tidy all"],
    ["crontab --on host=a --run-as 7:8", "two users", "@daily root /a\n@daily joe /b"],
    [IMAGE, "host paths", "@daily tar czf /var/backups/a.tgz /srv/a >>/var/log/a.log"],
    [IMAGE, "nested host paths", "@daily cp /srv/a/b/c.db /srv/a/c.db"],
    [IMAGE, "a relative path", "@daily ./tidy >log"],
    [IMAGE, "two homes", "@daily root ./tidy\n@daily www-data ./resize"],
    [IMAGE, "a shared lock", "@daily flock /var/lock/a x\n@hourly flock /var/lock/a y"],
    [`${IMAGE} --folder /srv/a:ro`, "a file beside a folder", "@daily tar czf /srv/a.tgz /srv/a"],
    ["compose", "no project", compose({ top: { name: undefined } })],
    ["compose", "no zone", compose({ daemon: { volumes: ["/etc/localtime:/etc/localtime"] } })],
    ["compose", "no version", compose({ labels: { schedule: "0 4 * * *" } })],
    ["compose", "a local server", compose({ labels: { command: "pg_dump shop" } })],
    ["compose", "a relative volume", compose({ service: { volumes: ["./data:/data"] } })],
    [
      "compose",
      "a relative volume under the fork",
      compose({ service: { volumes: ["./data:/data"] }, daemon: { image: "netresearch/ofelia" } }),
    ],
    [
      "compose",
      "a started container with a folder",
      compose({ type: "run", labels: { container: "app" }, service: { volumes: ["/srv/a:/a"] } }),
    ],
    [
      "compose",
      "a local server, and no project",
      compose({ labels: { command: "pg_dump shop" }, top: { name: undefined } }),
    ],
    ["ofelia", "no zone or version", ini("run", "image = a:1")],
    ["ofelia", "an unknown container", ini("exec", "container = db")],
    ["ofelia --accept new-container", "a local job", ini("local", "")],
    ["ofelia", "a relative volume", ini("run", "image = a:1\nvolume = ./data:/data")],
    ["ofelia", "the volumes of a container", ini("run", "image = a:1\nvolumes-from = db")],
    ["ofelia", "a directory", ini("run", "image = a:1\ndir = /srv")],
    ["kubernetes", "a claim", kubernetes({}, { persistentVolumeClaim: { claimName: "a" } })],
    ["kubernetes", "a hostPath", kubernetes({}, { hostPath: { path: "/srv/a" } })],
    ["kubernetes", "an emptyDir", kubernetes({}, { emptyDir: {} })],
    ["kubernetes", "a mounted ConfigMap", kubernetes({}, { configMap: { name: "site" } })],
    ["kubernetes", "a ConfigMap", kubernetes({ envFrom: [{ configMapRef: { name: "site" } }] })],
    ["kubernetes", "a Secret", kubernetes({ envFrom: [{ secretRef: { name: "site" } }] })],
    [
      "kubernetes",
      "$(NAME) of envFrom",
      kubernetes({ envFrom: [{ secretRef: { name: "site" } }], command: ["a", "$(REGION)"] }),
    ],
    ["kubernetes", "a pod's field", kubernetes(variable({ fieldRef: { fieldPath: "a.b" } }))],
    ["kubernetes", "$(NAME) of a secret", kubernetes(variable({ secretKeyRef: { name: "a" } }))],
    ["kubernetes", "a workingDir", kubernetes({ workingDir: "/srv" })],
  ])("for mesh import %s with %s", async (command, _, stdin) => {
    const argv = ["import", ...command.split(" "), "-"];
    const given = { stdin, workingDirectory: folder.path };
    const first = await mesh(argv, given);
    expect([first.exitCode, first.out]).toEqual([2, ""]);
    const advice = adviceIn(first.err);
    expect(advice, first.err).not.toEqual([]);
    const second = await mesh([...argv, ...advice], given);
    expect(second.exitCode, `${advice.join(" ")}\n${second.err}`).toBe(0);
  });
});
