import { describe, expect, it } from "vitest";
import { importCrontab, importKubernetes, maskEntrySecrets } from "../src/index.ts";
import {
  composeFile,
  cronJob,
  fromCompose,
  importOptions,
  manifestsOf,
  reportOf,
} from "./sources.ts";

const unlimited = { cpu: "none", memory: "none" };
const unreserved = { cpu: "1m", memory: "1Mi", limits: unlimited };

describe("a crontab", () => {
  const crontab = (command: string, more = {}) =>
    importCrontab(`0 4 * * * ${command}`, { ...importOptions, timeZone: "UTC", ...more });

  it.each([
    ["postgres vacuumdb -a", "", "vacuumdb -a"],
    ["shop /srv/tidy", "/repo/cron.d/shop", "/srv/tidy"],
    ["shop /srv/tidy\n# m h dom mon dow user command", "", "/srv/tidy"],
    ["run-parts /etc/periodic", "/etc/crontabs/root", "run-parts /etc/periodic"],
  ])("%j in %j runs %j without limits", (line, path, script) => {
    expect(manifestsOf(crontab(line, { path }))).toMatchObject([
      { jobTemplate: { command: ["/bin/sh", "-c", script], resources: unreserved } },
    ]);
  });

  it("leaves waiting to the agent, and only sets the environment", () => {
    const options = { image: "tools:1", imageGiven: true, user: "joe" };
    const entrypoint = ["/bin/sh", "-c", 'export SHELL="$0"; umask 022\nexec "$0" "$@"\n'];
    const environment = { LOGNAME: "joe", USER: "joe" };
    expect(manifestsOf(crontab("tidy", options))).toMatchObject([
      { jobTemplate: { entrypoint, environment, waitForBackground: true } },
    ]);
  });

  it("warns of a possible user unless the caller has decided", () => {
    expect(reportOf(crontab("shop /srv/tidy"))).toContain("--system");
    expect(reportOf(crontab("shop /srv/tidy", { userColumn: false }))).not.toContain("--system");
    expect(reportOf(crontab("php /srv/tidy"))).not.toContain("--system");
    expect(reportOf(crontab("/srv/tidy all", { userColumn: true }))).toContain("has no user");
  });

  it.each([
    "bash -lc 'cd /srv && A=b bundle exec tidy'",
    "/usr/bin/flock -n /tmp/a -c 'cd /srv; ./tidy.sh'",
    "su - shop -c 'cd /srv && poetry run python tidy.py'",
  ])("%s is named after its work", (line) => {
    expect(manifestsOf(crontab(line))).toMatchObject([{ name: "tidy" }]);
  });

  it("is not named after a redirection", () => {
    const line = "cd /srv >/dev/null 2>&1 && tidy";
    expect(manifestsOf(crontab(line))).toMatchObject([{ name: "tidy" }]);
  });
});

describe("a compose file", () => {
  it.each([
    [{}, { entrypoint: [], command: ["tidy"], resources: unreserved }],
    [{ mem_reservation: "1g" }, { resources: { ...unreserved, memory: "1Gi" } }],
    [
      { mem_limit: "64m", cpus: 4 },
      { resources: { cpu: "1m", memory: "1Mi", limits: { cpu: "4", memory: "64Mi" } } },
    ],
    [
      { volumes: ["/Caddyfile:/etc/Caddyfile", "/data:/etc/conf.d", "data:/srv/a.b/"] },
      {
        hostFolders: [{ name: "data", target: "/etc/conf.d" }],
        volumeClaims: [{ claim: "data", target: "/srv/a.b" }],
      },
    ],
  ])("converts a service with %j", (service, jobTemplate) => {
    expect(manifestsOf(fromCompose(composeFile({ service })))).toMatchObject([{ jobTemplate }]);
  });

  it.each([
    { labels: ["ofelia.job-exec.a.schedule=@daily", "ofelia.job-exec.a.command=a"] },
    { deploy: { replicas: 0 } },
  ])("suspends the job of a service with %j", (service) => {
    expect(manifestsOf(fromCompose(composeFile({ service })))).toMatchObject([{ suspended: true }]);
  });

  it.each([
    [{ daemon: { env_file: ".env" } }, "--tz"],
    [{ daemon: { environment: ["TZ"] } }, "--tz"],
    [{ daemon: { environment: ["TZ=Mars/Base"] } }, "not a known time zone"],
    [{ daemon: { volumes: ["./a:/etc/ofelia/config.ini"] } }, "config.ini"],
    [{ labels: { "no-overlap": "$ONCE" } }, "docker compose config"],
    [{ labels: { "no-overlap": "maybe" } }, "true or false"],
    [{ type: "job-compose" }, "cannot be imported"],
  ])("reports %j", (parts, text) => {
    expect(reportOf(fromCompose(composeFile(parts)))).toContain(text);
  });
});

describe("a Kubernetes file", () => {
  it("resolves ConfigMaps of the same namespace, with env over envFrom", () => {
    const configMap = (namespace: string) => ({
      kind: "ConfigMap",
      metadata: { name: "site", namespace },
      data: { A: namespace, B: "b" },
    });
    const container = {
      envFrom: [{ prefix: "S_", configMapRef: { name: "site" } }],
      env: [{ name: "S_B", valueFrom: { configMapKeyRef: { name: "site", key: "A" } } }],
      args: ["$(S_A)"],
    };
    const job = cronJob({ metadata: { namespace: "own" }, container });
    expect(
      manifestsOf(importKubernetes([job, configMap("own"), configMap("other")])),
    ).toMatchObject([
      { jobTemplate: { environment: { S_A: "own", S_B: "own" }, command: ["own"] } },
    ]);
  });

  it("never gives a changed name that another object has", () => {
    const jobs = ["a.b", "a-b"].map((name) => cronJob({ metadata: { name } }));
    expect(manifestsOf(importKubernetes(jobs))).toMatchObject([{ name: "a-b-2" }, { name: "a-b" }]);
  });

  it("mounts one claim at two paths", () => {
    const pod = { volumes: [{ name: "v", persistentVolumeClaim: { claimName: "a" } }] };
    const volumeMounts = ["/a//b/", "./c"].map((mountPath) => ({ name: "v", mountPath }));
    expect(
      manifestsOf(importKubernetes([cronJob({ pod, container: { volumeMounts } })])),
    ).toMatchObject([{ jobTemplate: { volumeClaims: [{ target: "/a/b" }, { target: "/c" }] } }]);
  });

  it.each([
    { spec: { suspend: "maybe" } },
    { job: { suspend: true } },
    { container: { args: "a" } },
  ])("refuses %j instead of running something else", (parts) => {
    expect(importKubernetes([cronJob(parts)])).toMatchObject([{ manifests: [], faults: [{}] }]);
  });

  it("keeps advice readable when a password is one of its words", () => {
    const container = { env: [{ name: "PASSWORD", value: "root" }] };
    const entries = importKubernetes([cronJob({ container })]).map(maskEntrySecrets);
    expect(reportOf(entries)).toContain("not as root");
  });
});
