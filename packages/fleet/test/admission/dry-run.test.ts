import type { CronJobManifest, JobManifest, ModuleManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import { newJob } from "../../src/model/job-spec.ts";
import {
  eventTypes,
  HOUR,
  IMAGE,
  MINUTE,
  NOON,
  refusalOf,
  startBench,
} from "../support/harness.ts";
import { minutely } from "../support/schedules.ts";

const dryRun = true;
const job: JobManifest = { kind: "Job", name: "once", image: IMAGE };
const kometa: ModuleManifest = { kind: "Module", module: "kometa", version: 1, resources: [] };
const hourly: CronJobManifest = { ...minutely, schedule: "0 * * * *" };

describe("a dry run responds as an apply does, and changes nothing (S5, S6)", () => {
  it("of what is not there yet", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    const known = await eventTypes(bench);
    const results = [
      await mesh.applyJob("default", job, { dryRun }),
      await mesh.applyCronJob("default", hourly, { dryRun }),
      await mesh.applyModule(kometa, { dryRun }),
    ];
    expect(results.map(({ outcome }) => outcome)).toEqual(["created", "created", "created"]);
    expect(results[1]?.next).toEqual({ after: [1, 2, 3].map((n) => NOON + n * HOUR) });
    expect(await mesh.jobs("default")).toEqual([]);
    expect(await mesh.cronJobs("default")).toEqual([]);
    expect(await mesh.modules()).toEqual([]);
    expect(await eventTypes(bench)).toEqual(known);
  });

  it("of an edit: what was there, when it was due, and what it passes over (D2a)", async () => {
    const bench = await startBench();
    const { mesh, advance } = bench;
    await mesh.applyCronJob("default", { ...minutely, suspended: true });
    await advance(3 * MINUTE);
    const resumed = { ...hourly, suspended: false };
    const stored = await mesh.cronJob("default", "report");
    const tried = await mesh.applyCronJob("default", resumed, { dryRun });
    expect(tried).toMatchObject({
      outcome: "updated",
      before: { kind: "CronJob", schedule: "* * * * *", suspended: true },
      next: { before: [], after: [1, 2, 3].map((n) => NOON + n * HOUR) },
      passedOver: { firstAt: NOON + MINUTE, lastAt: NOON + 3 * MINUTE, count: 3 },
    });
    expect(await mesh.cronJob("default", "report")).toEqual(stored);
    expect(await mesh.runs({ schedule: "report" })).toEqual([]);
    expect(await mesh.applyCronJob("default", resumed)).toEqual(tried);
    expect(await mesh.runs({ schedule: "report" })).toHaveLength(1);
  });

  it("another spelling, and a default that is written out, change nothing", async () => {
    const { mesh } = await startBench();
    await mesh.applyCronJob("default", hourly);
    const respelled = { ...hourly, schedule: "*/60 * * * *" };
    expect((await mesh.applyCronJob("default", respelled)).outcome).toBe("unchanged");
    await mesh.applyJob("default", job);
    const filled = { ...job, backoffLimit: 0, resources: { cpu: "0.1", limits: { cpu: "none" } } };
    expect((await mesh.applyJob("default", filled)).outcome).toBe("unchanged");
  });

  it("it refuses what the apply would refuse", async () => {
    const { mesh, advance } = await startBench();
    await mesh.applyJob("default", job);
    const other: JobManifest = { ...job, backoffLimit: 1 };
    const codeOf = async (call: Promise<unknown>) => (await refusalOf(call)).error.code;
    expect(await codeOf(mesh.applyJob("default", other, { dryRun }))).toBe("job.active");
    expect(await codeOf(mesh.applyJob("team", other, { dryRun }))).toBe("namespace.unknown");
    await mesh.cancelJob("default", "once");
    await advance(MINUTE);
    expect(await codeOf(mesh.applyJob("default", other, { dryRun }))).toBe("job.differs");
    const replaced = await mesh.applyJob("default", other, { dryRun, replace: true });
    expect(replaced).toMatchObject({ outcome: "replaced", before: { backoffLimit: 0 } });
    expect((await mesh.job("default", "once")).state.job.spec.backoffLimit).toBe(0);
  });

  it("a secret that is not there is a warning: the Job is taken, and could not start", async () => {
    const { mesh } = await startBench();
    await mesh.setSecret("default", "token", { value: "x" });
    const secrets = [{ name: "token" }, { name: "tokens" }];
    const template = { image: IMAGE, secrets };
    const { warnings } = await mesh.applyCronJob("default", { ...hourly, jobTemplate: template });
    expect(warnings).toMatchObject([
      { code: "secret.missing", pointer: "/jobTemplate/secrets/1", severity: "warning" },
    ]);
  });
});

describe("a name that is not there: what may be meant", () => {
  const helpOf = async (call: Promise<unknown>) => (await refusalOf(call)).error.help;

  it("a near name of every kind", async () => {
    const { mesh } = await startBench();
    await mesh.applyCronJob("default", { ...hourly, name: "backup" });
    await mesh.applyJob("default", { ...job, name: "import" });
    await mesh.applyModule(kometa);
    await mesh.setSecret("default", "token", { value: "x" });
    await mesh.createNamespace("team-a");
    expect(await helpOf(mesh.cronJob("default", "bakup"))).toBe("did you mean backup?");
    expect(await helpOf(mesh.decisions("default", "bakup"))).toBe("did you mean backup?");
    expect(await helpOf(mesh.job("default", "imprt"))).toBe("did you mean import?");
    expect(await helpOf(mesh.deleteModule("kometta"))).toBe("did you mean kometa?");
    expect(await helpOf(mesh.deleteSecret("default", "tokn"))).toBe("did you mean token?");
    expect(await helpOf(mesh.jobs("team-b"))).toMatch(/^did you mean team-a\? If not, create it/);
    expect(await helpOf(mesh.cronJob("default", "quite-another"))).toBeUndefined();
  });

  it("a name that begins with the given one, or contains it", async () => {
    const { mesh } = await startBench();
    for (let n = 100; n < 350; n += 1) await mesh.createNamespace(`a-${n}`);
    await mesh.createNamespace("the-shop-team");
    expect(await helpOf(mesh.jobs("shopteam"))).toMatch(/^did you mean the-shop-team\?/);
    await mesh.applyCronJob("default", { ...hourly, name: "db-dump-shop" });
    for (const typed of ["dbdump", "db-dump", "dump", "shop"]) {
      expect(await helpOf(mesh.cronJob("default", typed))).toBe("did you mean db-dump-shop?");
    }
  });

  it("the same name in another namespace, and none that is deleted", async () => {
    const { mesh } = await startBench();
    await mesh.createNamespace("team-a");
    await mesh.applyCronJob("team-a", { ...hourly, name: "backup" });
    const there = "it is in the namespace team-a: use --namespace team-a";
    expect(await helpOf(mesh.cronJob("default", "backup"))).toBe(there);
    await mesh.deleteCronJob("team-a", "backup");
    expect(await helpOf(mesh.cronJob("default", "backup"))).toBeUndefined();
    expect(await helpOf(mesh.cronJob("team-a", "bakup"))).toBeUndefined();
  });

  it("a near name is found among the runs of a schedule that has its name", async () => {
    const { mesh, fleet } = await startBench();
    await mesh.applyJob("default", { ...job, name: "backup" });
    const runs = Array.from({ length: 450 }, (_, n) => `backup-t${String(n).padStart(8, "0")}`);
    await Promise.all(
      runs.map((name) => fleet.scheduler.jobs.insert(newJob("default", { name, image: IMAGE }, 0))),
    );
    expect(await helpOf(mesh.job("default", "bakup"))).toBe("did you mean backup?");
  });
});
