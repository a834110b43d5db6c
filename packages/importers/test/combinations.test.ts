import { execFileSync } from "node:child_process";
import type { CronJobManifest } from "@mesh/declaration";
import { expect, it } from "vitest";
import { importCompose, importKubernetes, withStoredNames } from "../src/index.ts";
import { composeFile, cronJob, fromCrontab, manifestsOf } from "./sources.ts";

const on = (key: string, value: string) => [{ key, operator: "equals", value } as const];
const lines = (text: string, options: object = { placement: on("host", "a") }) =>
  manifestsOf(fromCrontab(text, options)) as CronJobManifest[];

it("an emptyDir is not emptied if another volume is mounted in it", () => {
  const volumes = [{ name: "a" }, { name: "b", persistentVolumeClaim: { claimName: "data" } }];
  const volumeMounts = [
    { name: "a", mountPath: "/work" },
    { name: "b", mountPath: "/work/data" },
  ];
  const container = { command: ["tidy"], volumeMounts };
  const source = cronJob({ spec: { concurrencyPolicy: "Forbid" }, pod: { volumes }, container });
  expect(manifestsOf(importKubernetes([source], { volumes: { data: "empty" } }))).toEqual([]);
});

it("a value that doubles with each variable is refused", () => {
  const doubling = Array.from({ length: 40 }, () => ({ name: "A", value: "$(A)$(A)" }));
  const [entry] = importKubernetes([
    cronJob({ container: { env: [{ name: "A", value: "a" }, ...doubling] } }),
  ]);
  expect(entry?.faults[0]?.message).toContain("over 131072 characters");
});

it("a lock that another user's line shares gets no policy", () => {
  const text = "@daily root flock -n /var/lock/a x\n@daily www-data flock -n /var/lock/a y";
  expect(lines(text, { image: "tools:1", user: "root" })).toEqual([]);
});

it.each([
  { placement: on("mesh/engine", "docker") },
  { placement: on("mesh/engine", "raw-exec"), image: "tools:1" },
])("a line is left out for the wrong engine: %j", (options) => {
  expect(lines("@daily tidy", options)).toEqual([]);
});

it("a line is named after its program, and not after its password", () => {
  expect(lines("@daily PGPASSWORD=s3cret pg_dump db")[0]?.name).toMatch(/^pg-dump-db-a-/);
});

it("lines that differ in a password keep their secrets when a time is edited", () => {
  const secrets = (hour: number) =>
    lines(`0 ${hour} * * * sync --token=first\n0 2 * * * sync --token=second`).map(
      (one) => one.jobTemplate.secrets,
    );
  expect(secrets(3)).toEqual(secrets(1));
});

it("a line with a setting does not replace the same line without it", () => {
  const second = lines("DB=shop\n@daily backup");
  expect(withStoredNames(second, lines("@daily backup"), () => true).manifests).toEqual(second);
});

it("a password in a command for Docker needs no entrypoint", () => {
  const file = { ...composeFile({ labels: { command: "sync --password=s3cret" } }), name: "a" };
  const { entries } = importCompose(file, { placement: on("host", "a"), viaDocker: true });
  expect(manifestsOf(entries)).toMatchObject([
    { jobTemplate: { secrets: [{ env: "SECRET_PASSWORD" }] } },
  ]);
});

it("a password in a script behind docker exec is replaced before Docker runs", () => {
  const labels = { command: "sh -c 'mysqldump -h db -ps3cret shop'" };
  const options = { placement: on("host", "a"), viaDocker: true };
  const { entries } = importCompose({ ...composeFile({ labels }), name: "a" }, options);
  const [{ jobTemplate }] = manifestsOf(entries) as [CronJobManifest];
  const script = jobTemplate.entrypoint?.[2]?.replace("exec docker", "printf '[%s]'") ?? "";
  const printed = execFileSync("/bin/sh", ["-c", script], { env: { SECRET_PASSWORD: "new" } });
  expect(String(printed)).toContain("[sh][-c][mysqldump -h db -pnew shop]");
});

it.each([
  ['["tini","--"]', ["tini", "--", "migrate"]],
  ["[tini --]", ["tini", "--", "migrate"]],
  ["null", ["migrate"]],
])("--entrypoint takes %s, as Docker prints it", (given, command) => {
  const source = cronJob({ container: { args: ["migrate"], workingDir: "/app" } });
  const entries = importKubernetes([source], { entrypoints: { "app:1": given } });
  expect(manifestsOf(entries)).toMatchObject([{ jobTemplate: { command } }]);
});

it("a pod's password is to be set in its namespace", () => {
  const container = { env: [{ name: "DB_PASSWORD", value: "s3cret" }] };
  const [entry] = importKubernetes([cronJob({ metadata: { namespace: "shop" }, container })]);
  expect(entry?.steps.join()).toContain("mesh secret set tidy DB_PASSWORD -n shop");
});

it.each(["nginx -s reload", "kill -HUP 1", "curl http://0.0.0.0:3000/"])(
  "%s needs its machine",
  (command) => {
    expect(lines(`@daily ${command}`, { image: "tools:1", userColumn: false })).toEqual([]);
  },
);
