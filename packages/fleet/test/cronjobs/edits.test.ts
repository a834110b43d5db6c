import { describe, expect, it } from "vitest";
import { HOUR, IMAGE, MINUTE, NOON, refusalOf, startBench } from "../support/harness.ts";
import { created, late, minutely } from "../support/schedules.ts";

describe("edits are not retroactive (D2a)", () => {
  it("an edit that resumes passes over the suspension, as one recorded interval", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    await mesh.createCronJob("default", { ...minutely, suspended: true });
    await bench.advance(3 * MINUTE);
    const hourly = { ...minutely, schedule: "0 * * * *", suspended: false };
    expect((await mesh.applyCronJob("default", hourly)).outcome).toBe("updated");
    expect(await mesh.runs({ schedule: "report" })).toMatchObject([
      {
        outcome: "expire",
        reason: "suspended",
        firstAt: NOON + MINUTE,
        lastAt: NOON + 3 * MINUTE,
        count: 3,
        countIsExact: true,
      },
    ]);
    await bench.advance(HOUR);
    expect(await created(bench)).toEqual([NOON + HOUR]);
  });

  it("applying the same content changes nothing, and another template is no edit of the timing", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    expect((await mesh.applyCronJob("default", minutely)).outcome).toBe("created");
    await bench.settle();
    const before = await mesh.cronJob("default", "report");
    expect((await mesh.applyCronJob("default", { ...minutely })).outcome).toBe("unchanged");
    expect(await mesh.cronJob("default", "report")).toEqual(before);
    const template = { image: IMAGE, command: ["true"] };
    const other = { ...minutely, jobTemplate: template };
    expect((await mesh.applyCronJob("default", other)).outcome).toBe("updated");
    await bench.advance(MINUTE);
    expect((await mesh.jobs("default"))[0]?.state.job.spec.command).toEqual(["true"]);
  });

  it("a file that does not say `suspended` leaves a pause alone, and `false` ends it", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    await mesh.applyCronJob("default", minutely);
    await mesh.suspendCronJob("default", "report");
    expect((await mesh.applyCronJob("default", minutely)).outcome).toBe("unchanged");
    await bench.advance(2 * MINUTE);
    expect(await created(bench)).toEqual([]);
    const resumed = await mesh.applyCronJob("default", { ...minutely, suspended: false });
    expect(resumed.outcome).toBe("updated");
    await bench.advance(MINUTE);
    expect(await created(bench)).toEqual([NOON + 3 * MINUTE]);
  });

  it("suspended, nothing comes due; resumed, the gap is passed over unless kept", async () => {
    for (const catchUp of [false, true]) {
      const bench = await startBench();
      const { mesh } = bench;
      await mesh.createCronJob("default", minutely);
      await mesh.suspendCronJob("default", "report");
      await mesh.suspendCronJob("default", "report");
      await bench.advance(3 * MINUTE);
      expect(await mesh.jobs("default")).toEqual([]);
      const view = await mesh.resumeCronJob("default", "report", { catchUp });
      expect(view.schedule.spec.suspended).toBe(false);
      await bench.settle();
      expect(await created(bench)).toHaveLength(catchUp ? 3 : 0);
      await bench.advance(MINUTE);
      expect(await created(bench)).toHaveLength(catchUp ? 4 : 1);
    }
  });

  it("a schedule made anew under an old name is another one: its runs and ledger are its own", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    await mesh.createCronJob("default", minutely);
    await bench.advance(MINUTE);
    const first = await mesh.cronJob("default", "report");
    await mesh.deleteCronJob("default", "report");
    await late(bench, 60 * MINUTE);
    await mesh.createCronJob("default", minutely);
    await bench.advance(MINUTE);
    const second = await mesh.cronJob("default", "report");
    expect(second.schedule.uid).not.toBe(first.schedule.uid);
    expect(second.active).toHaveLength(1);
    expect(await created(bench)).toHaveLength(2);
  });
});

describe("triggered runs (D10)", () => {
  it("a run is created at once, whatever the policy; the same id creates no second one", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    await mesh.createCronJob("default", { ...minutely, concurrencyPolicy: "Forbid" });
    await mesh.triggerCronJob("default", "report", { id: "now" });
    const view = await mesh.triggerCronJob("default", "report", { id: "now" });
    expect(view.active).toHaveLength(1);
    await mesh.triggerCronJob("default", "report");
    const names = (await mesh.jobs("default")).map(({ state }) => state.job.spec.name);
    expect(names).toHaveLength(2);
    expect(names).toContain("report-tnow");
    // It counts as active afterwards.
    await bench.advance(MINUTE);
    expect(await created(bench)).toEqual([]);
    const [run] = await mesh.runs({ schedule: "report" });
    expect(run).toMatchObject({ outcome: "create", reason: "triggered" });
    const bad = await refusalOf(mesh.triggerCronJob("default", "report", { id: "Too-Long-An-Id" }));
    expect([bad.status, bad.error.code]).toEqual([400, "trigger.id"]);
  });
});

it("a stored template keeps its limit of 0 until its backoff is applied without one", async () => {
  const bench = await startBench();
  const { mesh } = bench;
  const jobTemplate = { image: IMAGE, backoff: { kind: "Constant", delaySeconds: 5 } } as const;
  const apply = async (limit: { backoffLimit?: number }) => {
    const manifest = { ...minutely, jobTemplate: { ...jobTemplate, ...limit } };
    const { outcome } = await mesh.applyCronJob("default", manifest);
    return [outcome, (await mesh.cronJob("default", "report")).jobTemplate.backoffLimit];
  };
  expect(await apply({ backoffLimit: 0 })).toEqual(["created", 0]);
  expect(await apply({})).toEqual(["updated", 3]);
  expect(await apply({})).toEqual(["unchanged", 3]);
  await bench.advance(MINUTE);
  expect((await mesh.jobs("default"))[0]?.state.job.spec.backoffLimit).toBe(3);
});
