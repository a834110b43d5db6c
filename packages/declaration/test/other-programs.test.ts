import { describe, expect, it } from "vitest";
import { parseManifestsYaml, parseManifestYaml } from "../src/yaml.ts";
import { IMAGE } from "./manifests.ts";

/** `pointer: help` of each error. */
function errors(text: string): readonly string[] {
  return parseManifestsYaml(text).diagnostics.flatMap(({ severity, pointer, help }) =>
    severity === "error" ? [`${pointer}: ${help}`] : [],
  );
}

const job = (more: string) => `name: a\nimage: ${IMAGE}\n${more}\n`;
const cronJob = (more: string) => `name: a\nschedule: "0 3 * * *"\n${more}\n`;
const template = `jobTemplate: {image: "${IMAGE}"}`;

describe("a number that is written as a string (R4)", () => {
  it.each([
    ["activeDeadlineSeconds: 1h", "write 3600"],
    ["activeDeadlineSeconds: 1m30s", "write 90"],
    ["attemptDeadlineSeconds: 5 min", "write 300"],
    ["attemptDeadlineSeconds: PT1H", "write 3600"],
    ["ttlSecondsAfterFinished: 7 days", "write 604800"],
    ['ttlSecondsAfterFinished: "90"', "write 90"],
    ['ttlSecondsAfterFinished: "1e3"', "write 1000"],
    ["activeDeadlineSeconds: 1.5", "write 2"],
    ['backoffLimit: "3"', "write 3"],
    ["backoffLimit: 3x", "write a whole number without quotes or unit, such as 3"],
    [
      "activeDeadlineSeconds: soon",
      "write a whole number without quotes or unit, such as 3600 for an hour",
    ],
    [
      "activeDeadlineSeconds: 0s",
      "write a whole number without quotes or unit, such as 3600 for an hour",
    ],
    ['backoff: {kind: Constant, delaySeconds: "500ms"}', "write 0.5"],
  ])("%s: %s", (line, help) => {
    expect(errors(job(line)).map((error) => error.replace(/^\S+ /, ""))).toEqual([help]);
  });

  it("of a CronJob gets the same help, and the message names its unit", () => {
    const { diagnostics } = parseManifestYaml(cronJob(`startingDeadlineSeconds: 5m\n${template}`));
    expect(diagnostics).toMatchObject([
      { message: "startingDeadlineSeconds must be a whole number of seconds", help: "write 300" },
    ]);
  });

  it("is accepted if YAML reads a whole number", () => {
    expect(errors(job("activeDeadlineSeconds: 90.0\nttlSecondsAfterFinished: 1e3"))).toEqual([]);
  });
});

it.each([
  ["command: echo hello", 'write a list of arguments, such as ["sh", "-c", "echo hello"]'],
  ["environment: [PORT=8080]", 'write a map, such as {PORT: "8080"}'],
  ["backoff: 30s", "write {kind: Constant, delaySeconds: 10}"],
  ["secrets: token", "write a list of {name, key, file, env}; only name is required"],
])("%s: the help shows how the field is written (R4)", (line, help) => {
  expect(errors(job(line))).toEqual([`/${line.split(":")[0]}: ${help}`]);
});

describe("a field in the wrong part of a CronJob (R4)", () => {
  it("is to be moved, and a jobTemplate that is missing for that reason is no second error", () => {
    expect(errors(cronJob(`image: ${IMAGE}`))).toEqual(["/image: move it under jobTemplate"]);
    expect(errors(cronJob(`env: {A: b}\ncommand: [a]\n${template}`))).toEqual([
      "/env: move them under jobTemplate; for env, write environment",
    ]);
    expect(errors(cronJob(""))).toEqual([expect.stringContaining("/jobTemplate: add jobTemplate")]);
  });

  it("is to be moved out of jobTemplate", () => {
    const inside = `jobTemplate: {image: "${IMAGE}", concurrencyPolicy: Forbid}`;
    expect(errors(cronJob(inside))).toEqual([
      "/jobTemplate/concurrencyPolicy: move it out of jobTemplate, beside it",
    ]);
  });

  it("makes a Job a CronJob", () => {
    const help = "write a CronJob: name and schedule at the top, and the rest under jobTemplate";
    expect(errors(job('kind: Job\nschedule: "0 3 * * *"'))).toEqual([`/schedule: ${help}`]);
    expect(errors(job("timezone: UTC"))).toEqual([`/timezone: ${help}`]);
  });

  it("leaves another unknown field its own help", () => {
    expect(errors(cronJob(`suspend: true\n${template}`))).toEqual(["/suspend: write suspended"]);
  });
});

describe("a file of another program (R4)", () => {
  const kubernetes = "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: a}\nspec: {}\n";

  it.each([
    ["Kubernetes", kubernetes, "kubernetes"],
    ["Kubernetes, several documents", `${kubernetes}---\n${kubernetes}`, "kubernetes"],
    ["compose", 'version: "3.8"\nservices:\n  web: {image: x}\n', "compose"],
    ["compose with a name", "name: shop\nservices: {web: {image: x}}\n", "compose"],
    ["a crontab", "MAILTO=a@example.com\n*/5 * * * * backup\n@daily tidy: up\n", "crontab"],
    ["a crontab of one line", "0 3 * * 1-5 /usr/bin/backup", "crontab"],
  ])("%s is one error that names the command to convert it", (_, text, kind) => {
    const { manifests, diagnostics } = parseManifestsYaml(text);
    expect(manifests).toEqual([]);
    expect(diagnostics).toMatchObject([{ code: "manifest.foreign", severity: "error" }]);
    expect(diagnostics[0]?.help).toContain(`mesh import ${kind} FILE`);
    expect(diagnostics[0]?.range).toBeDefined();
  });

  it("is not what a manifest with one of its fields is, nor an expression alone", () => {
    expect(errors(job("apiVersion: v1"))).toEqual([
      expect.stringContaining("/apiVersion: this is"),
    ]);
    expect(parseManifestYaml("0 3 * * *").diagnostics).toMatchObject([{ code: "shape.type" }]);
  });
});

describe("errors of shape and of meaning (R4)", () => {
  it("come together if the rest is whole", () => {
    const text = 'name: A\nschedule: "0 24 * * *"\nsuspend: true\n';
    const codes = parseManifestYaml(`${text}${template}\n`).diagnostics.map(({ code }) => code);
    expect(codes).toEqual(["name.invalid", "cron.range", "shape.unknown-key"]);
  });

  it("are not invented where the wrong value was", () => {
    const rule = "{action: Fail, onExitCodes: 3}";
    expect(errors(job(`failurePolicy: {rules: [${rule}]}`))).toHaveLength(1);
  });
});

it("the help for @reboot names the alternative (R4)", () => {
  expect(errors(`name: a\nschedule: "@reboot"\n${template}\n`)).toEqual([
    expect.stringContaining("/schedule: in a module, a container without schedule starts"),
  ]);
});
