import { createSchedule, decideSchedule } from "@mesh/concurrency";
import { nextOccurrence, parseCron } from "@mesh/cron";
import { createJob } from "@mesh/jobs";
import { describe, expect, it } from "vitest";
import {
  containerKind,
  type Diagnostic,
  type JobManifest,
  type JobTemplate,
  type Manifest,
  parseQuantity,
  safeParseManifest,
  scheduleFromManifest,
} from "../src/index.ts";
import { parseManifestYaml } from "../src/yaml.ts";
import { readCase } from "./case-files.ts";
import { asModule, container, DIRECTORY, IMAGE, moduleOf } from "./manifests.ts";

/** Codes and pointers of what is wrong; empty when the manifest is taken. */
function problems(value: unknown): readonly string[] {
  return diagnostics(value).map(({ code, pointer }) => `${code} ${pointer}`);
}

function diagnostics(value: unknown): readonly Diagnostic[] {
  const parsed = safeParseManifest(value);
  return parsed.ok ? [] : parsed.diagnostics;
}

function parsed(value: unknown): Manifest {
  const result = safeParseManifest(value);
  if (!result.ok) throw new Error(JSON.stringify(result.diagnostics));
  return result.value;
}

function good(file: string): Manifest {
  const { manifest } = parseManifestYaml(readCase(`manifests-good/${file}`));
  if (manifest === undefined) throw new Error(`${file} does not parse`);
  return manifest;
}

const JOB = { name: "atlas-report", image: IMAGE };
const CRON_JOB = { name: "report", schedule: "0 9 * * *", jobTemplate: { image: IMAGE } };
const SCHEDULE_AT = "/resources/0/schedule";

describe("a container with a schedule", () => {
  it("is a plain container with that very text (R1, R2, C1)", () => {
    const result = safeParseManifest(moduleOf(container({ schedule: "0 3 * * *" })));
    expect(result).toMatchObject({ ok: true, warnings: [] });
    const [resource] = asModule(parsed(moduleOf(container({ schedule: "0 3 * * *" })))).resources;
    expect(resource).toEqual({ ...container(), schedule: "0 3 * * *" });
  });

  it("its schedule is one string and nothing else (R2, R4)", () => {
    const refused = (schedule: unknown) => problems(moduleOf(container({ schedule })));
    expect(refused(["0 3 * * *"])).toEqual([`shape.type ${SCHEDULE_AT}`]);
    expect(refused("")).toEqual([`shape.empty ${SCHEDULE_AT}`]);
    for (const other of [{ cron: "0 3 * * *" }, 3, null, true]) {
      expect(refused(other)).toEqual([`shape.type ${SCHEDULE_AT}`]);
    }
  });

  it.each(["", ":latest", ":1.2.3"])("%j is no digest, scheduled or not (R1)", (tag) => {
    const image = `ghcr.io/acme/kometa${tag}`;
    for (const fields of [{ image }, { image, schedule: "0 3 * * *" }]) {
      expect(problems(moduleOf(container(fields)))).toEqual([
        "image.not-pinned /resources/0/image",
      ]);
    }
  });

  it("an account of another is not the module's (R3)", () => {
    expect(problems({ ...moduleOf(container()), account: "postgres" })).toEqual([
      "account.not-scoped /account",
    ]);
    expect(problems({ ...moduleOf(container()), account: "kometa" })).toEqual([]);
  });

  it("no resource type runs a host command or a timer (R2, R7)", () => {
    for (const type of ["command", "exec", "run", "timer"]) {
      expect(problems(moduleOf({ type, name: "x" }))).toEqual(["bound.shape /resources/0/type"]);
    }
    // A word that nobody thought of is refused as well: the known types are a closed list.
    for (const type of ["shell", "script", "host-command", "Container"]) {
      expect(problems(moduleOf({ type, name: "x" }))).toEqual(["shape.enum /resources/0/type"]);
    }
  });

  it("no file can be a host's timer or crontab (R7, R8)", () => {
    const refused = (path: string) => problems(moduleOf({ type: "file", path, content: "" }));
    for (const path of [
      "/etc/cron.d/x",
      "/etc/crontab",
      "/var/spool/cron/crontabs/root",
      "/etc/systemd/system/x.timer",
      "/usr/lib/systemd/system/x.timer",
    ]) {
      expect(refused(path)).toEqual(["path.outside-root /resources/0/path"]);
    }
    expect(refused("/etc/mesh/kometa/../../cron.d/x")).toEqual([
      "path.traversal /resources/0/path",
    ]);
  });

  it("lifecycle hooks are refused each with its pointer, none dropped (R4, R7)", () => {
    const words = ["hooks", "pre-start", "post-start", "pre-remove", "on-schedule"];
    const later = ["on-build", "on-publish"];
    const fields = Object.fromEntries([...words, ...later].map((word) => [word, "sh -c x"]));
    const expected = (prefix: string) => [
      ...words.map((word) => `bound.option ${prefix}/${word}`),
      ...later.map((word) => `shape.unknown-key ${prefix}/${word}`),
    ];
    expect(problems(moduleOf(container(fields)))).toEqual(expected("/resources/0"));
    expect(problems({ ...moduleOf(container()), ...fields })).toEqual(expected(""));
  });

  it("scheduled work has no resource type of its own (R1, R4)", () => {
    for (const type of ["schedule", "cron", "scheduled", "job"]) {
      const [problem, ...others] = diagnostics(moduleOf({ type, name: "x" }));
      expect(problem).toMatchObject({ code: "shape.enum", pointer: "/resources/0/type" });
      expect([...(problem?.allowed ?? [])].sort()).toEqual(["container", "directory", "file"]);
      expect(others).toEqual([]);
    }
  });

  it("a container has words for its work, and none for the host's (R1, R7)", () => {
    const source = "/var/lib/mesh/kometa";
    const own = container({
      command: ["sync"],
      environment: { TZ: "UTC" },
      volumes: [{ source, target: "/data" }],
    });
    expect(asModule(parsed(moduleOf(DIRECTORY, own))).resources).toEqual([DIRECTORY, own]);
    for (const word of ["entrypoint", "user", "privileged", "network", "devices"]) {
      expect(problems(moduleOf(container({ [word]: "x" })))).toEqual([
        `bound.option /resources/0/${word}`,
      ]);
    }
  });

  it("what is no cron expression is refused and no manifest comes back (R2, R4)", () => {
    const refused = (schedule: string) => diagnostics(moduleOf(container({ schedule })));
    expect(refused("0 24 * * *")).toMatchObject([{ code: "cron.range", pointer: SCHEDULE_AT }]);
    expect(refused("@daily")).toMatchObject([{ code: "cron.macro", pointer: SCHEDULE_AT }]);
    const [six, ...others] = refused("0 0 3 * * *");
    expect(six).toMatchObject({ code: "cron.fields", pointer: SCHEDULE_AT });
    expect(`${six?.message} ${six?.found}`).toContain("6");
    expect(others).toEqual([]);
  });

  it("run-once and schedule together are refused (R1)", () => {
    const both = container({ "run-once": true, schedule: "0 3 * * *" });
    expect(problems(moduleOf(both))).toEqual([`run.exclusive ${SCHEDULE_AT}`]);
  });

  it("a container runs in exactly one of three ways (R1, R7)", () => {
    const kind = (fields: object) => {
      const [resource] = asModule(parsed(moduleOf(container(fields)))).resources;
      return resource?.type === "container" && containerKind(resource);
    };
    expect(kind({ "run-once": false, schedule: "0 3 * * *" })).toBe("scheduled");
    expect(kind({ "run-once": true })).toBe("runOnce");
    expect(kind({ "run-once": false })).toBe("service");
    expect(kind({})).toBe("service");
    expect(problems(moduleOf(container({ restart: "always", schedule: "0 3 * * *" })))).toEqual([
      "bound.option /resources/0/restart",
    ]);
  });

  it("both day fields: a warning, and both must match (R2, C3)", () => {
    const result = safeParseManifest(moduleOf(container({ schedule: "0 0 13 * 5" })));
    expect(result).toMatchObject({ ok: true, warnings: [{ code: "cron.both-day-fields" }] });
    const next = nextOccurrence(parseCron("0 0 13 * 5"), new Date("2026-10-01T00:00:00Z"));
    expect(next?.toISOString()).toBe("2026-11-13T00:00:00.000Z");
  });
});

/** For each field of a Job's work a value that is wrong, and its diagnostic. */
const WRONG_WORK: Readonly<Record<keyof JobTemplate, readonly [unknown, string, string]>> = {
  image: ["busy box", "image.whitespace", "/image"],
  waitForBackground: ["yes", "shape.type", "/waitForBackground"],
  imagePullPolicy: ["Daily", "shape.enum", "/imagePullPolicy"],
  entrypoint: ["sh", "shape.type", "/entrypoint"],
  disconnectToleranceSeconds: [0, "limit.range", "/disconnectToleranceSeconds"],
  command: ["sh", "shape.type", "/command"],
  environment: [{ "A=B": "x" }, "env.name", "/environment/A=B"],
  resources: [{ cpu: "2 cores" }, "quantity.syntax", "/resources/cpu"],
  secrets: [[{ name: ".." }], "name.invalid", "/secrets/0/name"],
  placement: [[{ key: "zone", operator: "in", value: "a" }], "shape.enum", "/placement/0/operator"],
  volumeClaims: [[{ claim: "a", target: "a" }], "path.relative", "/volumeClaims/0/target"],
  hostFolders: [[{ name: "/srv", target: "/a" }], "name.invalid", "/hostFolders/0/name"],
  networks: [["a", "a"], "name.duplicate", "/networks/1"],
  user: ["1000", "name.invalid", "/user"],
  backoffLimit: [-1, "limit.range", "/backoffLimit"],
  backoff: [{ kind: "Linear" }, "shape.enum", "/backoff/kind"],
  activeDeadlineSeconds: [0, "limit.range", "/activeDeadlineSeconds"],
  attemptDeadlineSeconds: [0, "limit.range", "/attemptDeadlineSeconds"],
  ttlSecondsAfterFinished: [-1, "limit.range", "/ttlSecondsAfterFinished"],
  failurePolicy: [{ rules: [{ action: "Fail" }] }, "shape.missing", "/failurePolicy/rules/0"],
};

describe("Jobs", () => {
  it("a Job's eight names arrive with their values (J1, R5)", () => {
    expect(good("job-all.yaml")).toEqual({
      kind: "Job",
      name: "report",
      image:
        "docker.io/library/busybox@sha256:" +
        "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
      command: ["sh", "-c", "echo hi"],
      backoffLimit: 2,
      resources: { cpu: "0.5", memory: "1Gi" },
      secrets: [{ name: "token", key: "value" }],
      placement: [{ key: "zone", operator: "equals", value: "ams" }],
      volumeClaims: [{ claim: "data", target: "/data", readOnly: true }],
    });
  });

  it("other spellings are refused and the right one is named (R4, R5)", () => {
    const right = {
      backoff_limit: "backoffLimit",
      secret_refs: "secrets",
      placement_constraints: "placement",
      volume_claims: "volumeClaims",
    };
    for (const [wrong, name] of Object.entries(right)) {
      expect(diagnostics({ ...JOB, [wrong]: 1 })).toMatchObject([
        { code: "shape.unknown-key", pointer: `/${wrong}`, help: `write ${name}` },
      ]);
    }
  });

  it("a Kubernetes Job is refused, with its nesting (R4, R5)", () => {
    const object = { apiVersion: "batch/v1", kind: "Job", metadata: { name: "a" }, spec: {} };
    expect(problems(object)).toEqual(["manifest.foreign /apiVersion"]);
    const nested = { ...CRON_JOB, jobTemplate: { image: IMAGE, spec: {} } };
    expect(problems(nested)).toEqual(["shape.unknown-key /jobTemplate/spec"]);
  });

  it("every field of the spec is validated (J2, R4)", () => {
    expect(problems({ name: "atlas-report" })).toEqual(["shape.missing /image"]);
    expect(problems({ ...JOB, name: "Atlas" })).toEqual(["name.invalid /name"]);
    for (const [field, [value, code, pointer]] of Object.entries(WRONG_WORK)) {
      expect(problems({ ...JOB, [field]: value })).toEqual([`${code} ${pointer}`]);
    }
  });

  it("what a manifest leaves out is filled in when the Job is created (J1)", () => {
    const resources = (fields: object) => {
      const { kind: _, ...spec } = parsed({ ...JOB, ...fields }) as JobManifest;
      const { state } = createJob(spec, { jobId: "j1", namespace: "default", now: 0 });
      return state?.job.spec.resources;
    };
    expect(resources({})).toEqual({
      cpu: "100m",
      memory: "128Mi",
      limits: { cpu: "none", memory: "none" },
    });
    expect(resources({ resources: { cpu: "500m" } })).toEqual({
      cpu: "500m",
      memory: "128Mi",
      limits: { memory: "none" },
    });
  });

  it("quantities are strings or numbers, and one field sets request and limit (J1)", () => {
    expect(parseQuantity("100m", "cpu").millicores).toBe(100);
    expect(parseQuantity("1Mi", "memory").bytes).toBe(1_048_576);
    expect(problems({ ...JOB, resources: { cpu: true, memory: [] } })).toEqual([
      "quantity.type /resources/cpu",
      "quantity.type /resources/memory",
    ]);
    expect(problems({ ...JOB, resources: { requests: {}, limits: {} } })).toEqual([
      "shape.unknown-key /resources/requests",
    ]);
  });

  it("unknown fields are refused with the nearest name and place (R4)", () => {
    expect(diagnostics({ ...CRON_JOB, missedschedulelimit: 2 })).toMatchObject([
      { pointer: "/missedschedulelimit", help: "write missedScheduleLimit" },
    ]);
    const text = `name: report\nimage: ${IMAGE}\nretries: 1\n`;
    const { manifest, diagnostics: found } = parseManifestYaml(text);
    expect(manifest).toBeUndefined();
    expect(found).toMatchObject([
      {
        code: "shape.unknown-key",
        pointer: "/retries",
        help: "write backoffLimit",
        range: { start: { line: 3, column: 1 } },
      },
    ]);
    // At any depth, not at the top alone.
    const deep = { ...CRON_JOB, jobTemplate: { image: IMAGE, resources: { gpu: "1" } } };
    expect(problems(deep)).toEqual(["shape.unknown-key /jobTemplate/resources/gpu"]);
  });
});

describe("CronJobs", () => {
  it("a CronJob's fields arrive unchanged; others are refused (D1, R5)", () => {
    expect(good("cronjob-all.yaml")).toEqual({
      kind: "CronJob",
      name: "report",
      schedule: "0 9 * * 1-5",
      timezone: "Europe/Belgrade",
      concurrencyPolicy: "Replace",
      suspended: true,
      missedScheduleLimit: 10,
      jobTemplate: {
        image:
          "docker.io/library/busybox@sha256:" +
          "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
        command: ["sh", "-c", "echo report"],
        resources: { cpu: "100m", memory: "16Mi" },
      },
    });
    expect(diagnostics({ ...CRON_JOB, suspend: true, timeZone: "UTC" })).toMatchObject([
      { code: "shape.unknown-key", pointer: "/suspend", help: "write suspended" },
      { code: "shape.unknown-key", pointer: "/timeZone", help: "write timezone" },
    ]);
  });

  it("the zone defaults to UTC and the policy to Allow (D1)", () => {
    const manifest = parsed(CRON_JOB);
    if (manifest.kind !== "CronJob") throw new Error("a CronJob was written");
    const { schedule } = scheduleFromManifest(manifest);
    const createdAt = Date.parse("2026-10-13T08:00:00Z");
    const now = Date.parse("2026-10-13T09:00:00Z");
    const state = createSchedule(schedule, { uid: "u1", now: createdAt });
    const active = [{ id: "j0", status: "running" }] as const;
    const { outcomes, stopRunIds } = decideSchedule(state, active, { now });
    expect(outcomes).toMatchObject([{ outcome: "create", at: now }]);
    expect(stopRunIds).toEqual([]);
  });

  it("unknown policies are refused, with the list of those allowed (D1, R4)", () => {
    for (const concurrencyPolicy of ["allow", "Never"]) {
      const [problem, ...others] = diagnostics({ ...CRON_JOB, concurrencyPolicy });
      expect(problem).toMatchObject({ code: "shape.enum", pointer: "/concurrencyPolicy" });
      expect(problem?.allowed).toEqual([
        "Allow",
        "Forbid",
        "Replace",
        "Skip",
        "Queue",
        "Supersede",
      ]);
      expect(others).toEqual([]);
    }
  });

  it("every field of the template is validated too (D1, R4)", () => {
    const refused = (jobTemplate: object) => problems({ ...CRON_JOB, jobTemplate });
    expect(refused({})).toEqual(["shape.missing /jobTemplate/image"]);
    for (const [field, [value, code, pointer]] of Object.entries(WRONG_WORK)) {
      expect(refused({ image: IMAGE, [field]: value })).toEqual([`${code} /jobTemplate${pointer}`]);
    }
  });

  it("a CronJob with an unpinned image and little memory parses with warnings (R5)", () => {
    const { manifest, diagnostics: found } = parseManifestYaml(
      readCase("manifests-good/cronjob-with-warnings.yaml"),
    );
    expect(found.map(({ code, severity }) => `${severity} ${code}`)).toEqual([
      "warning image.not-pinned",
      "warning quantity.memory-below-6Mi",
    ]);
    expect(manifest).toEqual({
      kind: "CronJob",
      name: "atlas-report-schedule",
      schedule: "0 9 * * 1-5",
      timezone: "UTC",
      concurrencyPolicy: "Forbid",
      jobTemplate: {
        image: "busybox:1.36",
        // A backslash and an n: two characters, which the shell's printf reads.
        command: ["sh", "-c", "printf 'atlas report\\n'"],
        resources: { cpu: "100m", memory: "1Mi" },
      },
    });
  });

  it("the template has no name: runs are named after the schedule (D10)", () => {
    const named = { ...CRON_JOB, jobTemplate: { image: IMAGE, name: "mine" } };
    expect(problems(named)).toEqual(["shape.unknown-key /jobTemplate/name"]);
    const manifest = parsed(CRON_JOB);
    if (manifest.kind !== "CronJob") throw new Error("a CronJob was written");
    const { schedule, jobTemplate } = scheduleFromManifest(manifest);
    expect(schedule).toEqual({ name: "report", schedule: "0 9 * * *" });
    expect(jobTemplate).toEqual({ image: IMAGE });
  });
});
