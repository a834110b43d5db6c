import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Manifest } from "@mesh/declaration";
import { runEnvironment } from "@mesh/jobs/internal";
import { describe, expect, it, onTestFinished } from "vitest";
import { at, container, cronJob, errorsOf, IMAGE, job, module, podOf, said } from "./manifests.ts";

interface Container {
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env: readonly { name: string; value?: string; valueFrom?: object }[];
}

const PRINT = 'echo "$MESH_SCHEDULED_AT"';
const SCHEDULED_AT = Date.parse("2026-10-13T09:05Z");
const JOB_NAME = `report-${SCHEDULED_AT / 60_000}`;
const FACTS = { name: "report", attempt: 1 };
const PRINTED = `${runEnvironment({ ...FACTS, scheduledAt: SCHEDULED_AT }).MESH_SCHEDULED_AT}\n`;

const scheduled = (template: object, fields: object = {}) =>
  cronJob({ jobTemplate: { image: IMAGE, ...template }, ...fields });
const step = (fields: object) => container({ schedule: "0 3 * * *", ...fields });
const containerOf = (manifest: Manifest) => at(podOf(manifest), "containers", 0) as Container;

/** The value of each `MESH_` variable of the pod, or the field that it comes from. */
function variablesOf(manifest: Manifest): Record<string, unknown> {
  const own = containerOf(manifest).env.filter(({ name }) => name.startsWith("MESH_"));
  return Object.fromEntries(
    own.map(({ name, value, valueFrom }) => [
      name,
      value ?? at(valueFrom, "fieldRef", "fieldPath"),
    ]),
  );
}

/** The command line of the pod's process, after the expansion by Kubernetes. */
function wordsOf(manifest: Manifest): readonly string[] {
  const { command = [], args = [] } = containerOf(manifest);
  const expanded = (found: string) => (found === "$$" ? "$" : "expanded");
  return [...command, ...args].map((word) => word.replace(/\$\$|\$\(MESH_RUN_ID\)/g, expanded));
}

function run(manifest: Manifest, variables: object = {}) {
  const [program = "", ...args] = wordsOf(manifest);
  const env = { PATH: process.env.PATH, TZ: "JST-9", MESH_RUN_ID: JOB_NAME, ...variables };
  return spawnSync(program, args, { env, encoding: "utf8" });
}

function pathOf(program: string): string {
  return spawnSync("sh", ["-c", `command -v ${program}`], { encoding: "utf8" }).stdout?.trim();
}

describe("a pod's variables", () => {
  const JOB = { ...FACTS, runId: "a", taskId: "a", namespace: "a" };
  const MODULE = { ...FACTS, module: "a" };
  const JOB_NAME_FIELD = "metadata.labels['batch.kubernetes.io/job-name']";

  it.each([
    ["a Job", job(), JOB],
    ["a CronJob", cronJob(), JOB],
    ["a service", module(container()), MODULE],
    ["a run-once step", module(container({ "run-once": true })), { ...MODULE, runId: "a" }],
    ["a scheduled step", module(step({})), { ...MODULE, runId: "a" }],
  ])("are those of %s in Mesh", (_, manifest, facts) => {
    const expected = Object.keys(runEnvironment(facts));
    expect(Object.keys(variablesOf(manifest)).sort()).toEqual(expected.sort());
  });

  it("include each documented one that a command names, or the export is refused", () => {
    const page = new URL("../../../docs/reference/configuration.md", import.meta.url);
    const [, table = ""] = readFileSync(page, "utf8").split("## Container environment");
    // A container in Mesh has neither of these in a CronJob's run.
    const absent = ["MESH_MODULE", "MESH_ROOT"];
    const names = new Set(table.split("\n#")[0]?.match(/MESH_[A-Z_]+/g));
    expect(names.size).toBeGreaterThan(10);
    for (const name of [...names].filter((one) => !absent.includes(one))) {
      const manifest = scheduled({ command: ["report", name], secrets: [{ name: "a" }] });
      expect(errorsOf(manifest).length > 0 || name in variablesOf(manifest), name).toBe(true);
    }
  });

  it("name the Job of a CronJob's run, not the CronJob", () => {
    expect(variablesOf(cronJob()).MESH_NAME).toBe(JOB_NAME_FIELD);
    expect(variablesOf(job()).MESH_NAME).toBe("report");
  });

  it("tell a Job from an earlier one with the same name", () => {
    expect(variablesOf(job()).MESH_RUN_ID).toContain("batch.kubernetes.io/controller-uid");
    expect(variablesOf(cronJob()).MESH_RUN_ID).toBe(JOB_NAME_FIELD);
  });
});

describe("MESH_ATTEMPT", () => {
  const command = ["sh", "-c", "echo $MESH_ATTEMPT"];
  const rules = [{ action: "Ignore", onReasons: ["nodeLost"] }];

  it.each([{}, { failurePolicy: { rules, maxIgnored: 0 } }])("is 1 with %j", (fields) => {
    expect(variablesOf(job({ command, ...fields })).MESH_ATTEMPT).toBe("1");
  });

  it.each([
    { backoffLimit: 1 },
    { backoff: { kind: "Constant", delaySeconds: 1 } },
    { failurePolicy: { rules } },
  ])("is refused with %j, but only if the manifest names it", (fields) => {
    const manifest = job({ command, ...fields });
    expect(errorsOf(manifest)).toEqual(["error kubernetes.environment /command"]);
    expect(podOf(manifest, { accept: ["kubernetes.environment"] })).toBeDefined();
    expect(variablesOf(job(fields))).not.toHaveProperty("MESH_ATTEMPT");
    expect(said(job(fields))).toContain("does not set MESH_ATTEMPT");
  });
});

it.each(["MESH_MISSED_SINCE", "MESH_MISSED_COUNT"])("%s is refused where Mesh sets it", (name) => {
  const template = { environment: { ARGUMENT: `$${name}` } };
  expect(errorsOf(scheduled(template))).toEqual([
    "error kubernetes.environment /jobTemplate/environment/ARGUMENT",
  ]);
  expect(errorsOf(scheduled(template, { missed: "None" }))).toEqual([]);
  expect(errorsOf(job(template))).toEqual([]);
});

describe("MESH_SCHEDULED_AT", () => {
  for (const shell of ["dash", "bash", "busybox"]) {
    describe.skipIf(!pathOf(shell))(`under ${shell}`, () => {
      const manifest = scheduled({ command: ["sh", "-eu", "-c", PRINT] });
      const runUnder = (variables: object) => {
        const PATH = mkdtempSync(join(tmpdir(), "mesh-shell-"));
        onTestFinished(() => rmSync(PATH, { recursive: true }));
        symlinkSync(pathOf(shell), join(PATH, "sh"));
        symlinkSync(pathOf(shell === "busybox" ? shell : "date"), join(PATH, "date"));
        return run(manifest, { PATH, ...variables });
      };

      it("comes from the Job's name, in the format of Mesh", () => {
        expect(runUnder({})).toMatchObject({ status: 0, stdout: PRINTED, stderr: "" });
        expect(runUnder({ MESH_SCHEDULED_AT: "from the image" }).stdout).toBe(PRINTED);
      });

      it.each(["manual", "report-1", "report-20261013", "report-1791882300", `${JOB_NAME}-again`])(
        "fails the Job %s before its command",
        (MESH_RUN_ID) => {
          const { status, stdout, stderr } = runUnder({ MESH_RUN_ID });
          expect({ failed: status !== 0, stdout }).toEqual({ failed: true, stdout: "" });
          expect(stderr).toContain("does not end in its scheduled time");
        },
      );

      it("can be given to a Job that is created by hand", () => {
        expect(runUnder({ MESH_RUN_ID: "manual", MESH_SCHEDULED_AT: "a" }).stdout).toBe("a\n");
      });
    });
  }

  it.each([
    { command: ["/bin/sh", "-c", `#!/bin/sh\n${PRINT}`] },
    { command: ["sh", "-ec", "printenv $1", "sh", "MESH_SCHEDULED_AT"] },
    { command: ["bash", "-euo", "pipefail", "-c", "--", PRINT] },
    { command: ["/usr/bin/env", "sh", "-c", PRINT] },
    { entrypoint: ["sh", "-c"], command: [PRINT] },
    { entrypoint: ["sh", "-c", PRINT] },
    { entrypoint: [], command: ["sh", "-c", PRINT] },
    { entrypoint: ["nice"], command: ["sh", "-c", PRINT] },
    { entrypoint: ["/bin/sh", "-c", 'umask 022\nexec "$0" "$@"\n'], command: ["sh", "-c", PRINT] },
    { command: ["sh", "-c", 'exec "$0" "$@"', "printenv", "MESH_SCHEDULED_AT"] },
  ])("reaches %j", (template) => {
    expect(run(scheduled(template))).toMatchObject({ status: 0, stdout: PRINTED });
  });

  it("fails the Job if the image has no date", () => {
    const ran = run(scheduled({ command: ["/bin/sh", "-c", PRINT] }), { PATH: "/nonexistent" });
    expect(ran).toMatchObject({ status: 127, stdout: "" });
  });

  it.each([
    [{ command: ["printenv", "MESH_SCHEDULED_AT"] }, "command"],
    [{ command: ["python3", "-c", "print(environ['MESH_SCHEDULED_AT'])"] }, "command"],
    [{ command: ["sh", "script", "-c", PRINT] }, "command"],
    [{ entrypoint: ["log", "MESH_SCHEDULED_AT"], command: ["sh", "-c", "true"] }, "entrypoint"],
    [{ environment: { OUT: "$MESH_SCHEDULED_AT" } }, "environment/OUT"],
  ])("is refused for %j", (template, field) => {
    const manifest = scheduled(template);
    expect(errorsOf(manifest)).toEqual([`error kubernetes.environment /jobTemplate/${field}`]);
    expect(said(manifest)).toContain(`[sh, -c, 'exec "$0" "$@"', PROGRAM`);
  });

  it("is derived for a scheduled step whose mounted file names it", () => {
    const path = "/etc/mesh/kometa";
    const withStep = (fields: object) =>
      module(
        { type: "directory", path },
        { type: "file", path: `${path}/run.sh`, content: PRINT },
        step(fields),
      );
    const volumes = [{ source: path, target: "/opt", readOnly: true }];
    expect(run(withStep({ volumes, command: ["sh", "-c", "env"] })).stdout).toContain(PRINTED);
    expect(errorsOf(withStep({ volumes, command: ["/opt/run.sh"] }))).toEqual([
      "error kubernetes.environment /resources/1/content",
    ]);
    expect(errorsOf(withStep({ command: ["other"] }))).toEqual([]);
  });

  it("leaves a command alone that does not need it, or already derives it", () => {
    const command = ["sh", "-c", PRINT];
    expect(wordsOf(job({ command }))).toEqual(command);
    expect(wordsOf(module(container({ command })))).toEqual(command);
    const other = ["sh", "-c", "echo $MESH_SCHEDULED_AT_LOCAL"];
    expect(wordsOf(scheduled({ command: other }))).toEqual(other);
    const derived = wordsOf(scheduled({ command }));
    expect(wordsOf(scheduled({ command: derived }))).toEqual(derived);
  });
});
