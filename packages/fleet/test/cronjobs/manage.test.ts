import type { CronJobManifest } from "@mesh/declaration";
import { describe, expect, it } from "vitest";
import {
  advanceWith,
  DAY,
  eventTypes,
  HOUR,
  IMAGE,
  MINUTE,
  NOON,
  SECOND,
  skipWith,
  startBench,
  temporaryFolder,
  withHost,
} from "../support/harness.ts";
import { created, decideAgain, late, minutely } from "../support/schedules.ts";

describe("what comes due is created (D2)", () => {
  it("evaluated in the zone, kept in UTC (C7, D10)", async () => {
    const bench = await startBench({ now: Date.UTC(2026, 9, 13, 6, 59) });
    const { mesh, advance } = bench;
    const timezone = "Europe/Belgrade";
    await mesh.createCronJob("default", { ...minutely, schedule: "0 9 * * *", timezone });
    const due = Date.UTC(2026, 9, 13, 7);
    expect((await mesh.cronJob("default", "report")).nextAt).toBe(due);
    await advance(MINUTE);
    await late(bench, HOUR);
    expect(await created(bench)).toEqual([due]);
    expect((await mesh.cronJob("default", "report")).schedule.lastScheduleAt).toBe(due);
    expect((await mesh.jobs("default")).map(({ state }) => state.job.spec.name)).toEqual([
      "report-202610130700",
    ]);
    expect((await mesh.jobs("default"))[0]?.origin).toMatchObject({
      scheduleName: "report",
      origin: "schedule",
      occurrenceAt: due,
    });
  });

  it("a late controller works off the backlog, every minute once (D11)", async () => {
    const bench = await startBench();
    await bench.mesh.createCronJob("default", { ...minutely, missedScheduleLimit: 2 });
    await bench.settle();
    await late(bench, 3 * MINUTE);
    const passes = [...(await bench.mesh.decisions("default", "report"))].reverse();
    expect(
      passes.map(({ decision }) =>
        decision.outcomes.map((o) => "at" in o && (o.at - NOON) / MINUTE),
      ),
    ).toEqual([[1, 2], [3]]);
    await late(bench, 7 * MINUTE + 30 * SECOND);
    expect(await created(bench)).toEqual(
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 10].map((m) => NOON + m * MINUTE),
    );
  });

  it("a server that was stopped is only late: each run exists once (S2)", async () => {
    const file = `${temporaryFolder()}/server.db`;
    const before = await startBench({ file });
    await before.mesh.createCronJob("default", minutely);
    await before.settle();
    await before.stop();
    const after = await startBench({ file, now: NOON + 3 * MINUTE });
    expect(await created(after)).toEqual([1, 2, 3].map((m) => NOON + m * MINUTE));
    expect(await after.mesh.jobs("default")).toHaveLength(3);
    await after.stop();
    const again = await startBench({ file, now: NOON + 3 * MINUTE });
    await decideAgain(again);
    expect(await again.mesh.jobs("default")).toHaveLength(3);
  });

  it("a clock that was an hour ahead silences no schedule, and runs nothing twice (D9)", async () => {
    const bench = await startBench();
    await bench.mesh.createCronJob("default", minutely);
    await bench.settle();
    await late(bench, HOUR);
    const early = await created(bench);
    expect(early).toHaveLength(60);
    bench.clock.step(-HOUR);
    await bench.advance(3 * MINUTE);
    // What the wrong clock had run is not run again, and what comes after it is.
    expect(await created(bench)).toEqual(early);
    await late(bench, 56 * MINUTE);
    await bench.advance(2 * MINUTE);
    expect(await created(bench)).toEqual([...early, NOON + 61 * MINUTE]);
    expect(await eventTypes(bench)).toContain("cronjob.clockAhead");
  });

  it("nor does one that was a year ahead: the next minute is run (D9)", async () => {
    const bench = await startBench();
    await bench.mesh.createCronJob("default", { ...minutely, missed: "Latest" });
    await bench.settle();
    await late(bench, 365 * DAY);
    bench.clock.step(-365 * DAY);
    await bench.advance(3 * MINUTE);
    const minutes = [1, 2, 3].map((m) => NOON + m * MINUTE);
    expect(await created(bench)).toEqual([...minutes, NOON + 365 * DAY]);
  });
});

describe("active runs (D3)", () => {
  it("those of this schedule that are pending or running, and no others", async () => {
    const bench = await withHost();
    const { mesh, host, settle } = bench;
    await mesh.createCronJob("default", { ...minutely, suspended: true });
    await mesh.createCronJob("default", { ...minutely, name: "other", suspended: true });
    for (const id of ["ok", "bad", "run", "gone"]) {
      await mesh.triggerCronJob("default", "report", { id });
    }
    await mesh.triggerCronJob("default", "other", { id: "x" });
    await settle();
    expect(await host.tasks()).toHaveLength(5);
    const task = async (name: string): Promise<string> =>
      (await mesh.job("default", name)).state.tasks[0]?.id as string;
    await host.report(await task("report-tok"), { status: "stopped", exitCode: 0 });
    await host.report(await task("report-tbad"), { status: "stopped", exitCode: 1 });
    await host.report(await task("report-trun"), { status: "running" });
    await mesh.cancelJob("default", "report-tgone");
    await host.report(await task("report-tgone"), { status: "removed" });
    // A pending one, which no node can take.
    await mesh.applyCronJob("default", {
      ...minutely,
      suspended: true,
      jobTemplate: { image: IMAGE, resources: { cpu: "900" } },
    });
    await mesh.triggerCronJob("default", "report", { id: "wait" });
    await settle();
    const { active } = await mesh.cronJob("default", "report");
    const ids = await Promise.all(
      ["report-trun", "report-twait"].map(async (n) => (await mesh.job("default", n)).state.job.id),
    );
    expect(active.map(({ id, status }) => [id, status]).sort()).toEqual(
      [
        [ids[0], "running"],
        [ids[1], "pending"],
      ].sort(),
    );
  });
});

describe("Replace (D6)", () => {
  const replace: CronJobManifest = { ...minutely, concurrencyPolicy: "Replace" };

  it("asks for the removal of the active ones and creates the new one (J9)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", minutely);
    await mesh.triggerCronJob("default", "report", { id: "r1" });
    await mesh.triggerCronJob("default", "report", { id: "r2" });
    await mesh.applyCronJob("default", replace);
    await bench.settle();
    const runs = (await mesh.jobs("default")).map(({ state }) => state.job.id).reverse();
    for (const { taskId } of await host.tasks()) await host.report(taskId, { status: "running" });
    await advanceWith(bench, host, MINUTE);
    const [{ decision } = { decision: undefined }] = await mesh.decisions("default", "report");
    expect([...(decision?.stopRunIds ?? [])].sort()).toEqual([...runs].sort());
    expect(await created(bench)).toEqual([NOON + MINUTE]);
    for (const id of runs) {
      expect((await mesh.job("default", id)).state.job.deletedAt).toBe(NOON + MINUTE);
    }
  });
});

describe("Allow, Forbid and Replace", () => {
  type Policy = "Allow" | "Forbid" | "Replace";

  /** The reference: base, earliest due up to the limit, then the policy. */
  function seedPass(policy: Policy, active: number, due: readonly number[], limit: number) {
    let chosen = due.slice(0, limit > 0 ? limit : 100);
    let deleted = 0;
    if (policy === "Forbid" && active > 0) chosen = [];
    if (policy === "Replace" && chosen.length > 0) deleted = active;
    return { created: chosen, deleted, checkpoint: chosen.at(-1) };
  }

  const table = (["Allow", "Forbid", "Replace"] as const).flatMap((policy) =>
    [0, 1].flatMap((active) =>
      [0, 1, 3].flatMap((due) => [2, 100].map((limit) => ({ policy, active, due, limit }))),
    ),
  );

  it.each(table)(
    "$policy, $active active, $due due, limit $limit: equals the reference",
    async ({ policy, active, due, limit }) => {
      const bench = await startBench();
      const { mesh } = bench;
      const spec = { concurrencyPolicy: policy, missedScheduleLimit: limit };
      await mesh.createCronJob("default", { ...minutely, ...spec });
      if (active > 0) await mesh.triggerCronJob("default", "report", { id: "old" });
      await bench.settle();
      await late(bench, due * MINUTE + 30 * SECOND);
      const [first] = [...(await mesh.decisions("default", "report", { limit: 100 }))].reverse();
      const instants = Array.from({ length: due }, (_, i) => NOON + (i + 1) * MINUTE);
      const wanted = seedPass(policy, active, instants, limit);
      const outcomes = first?.decision.outcomes ?? [];
      expect(outcomes.flatMap((o) => (o.outcome === "create" ? [o.at] : []))).toEqual(
        wanted.created,
      );
      expect(first?.decision.stopRunIds ?? []).toHaveLength(wanted.deleted);
      expect(first?.decision.schedule.lastScheduleAt).toBe(wanted.checkpoint);
      // The store then matches the decision.
      const jobs = (await mesh.jobs("default")).map(({ state }) => state.job.spec.name);
      for (const at of wanted.created) {
        const stamp = new Date(at).toISOString().replace(/\D/g, "").slice(0, 12);
        if (policy !== "Replace" || limit === 100) expect(jobs).toContain(`report-${stamp}`);
      }
      expect(jobs.includes("report-told")).toBe(active > 0 && wanted.deleted === 0);
      if (wanted.created.length === 0) expect(jobs).toHaveLength(active);
    },
  );

  it("Forbid holds while a run is active, and its end wakes the schedule at once (D5, S2)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", { ...minutely, concurrencyPolicy: "Forbid" });
    await bench.advance(MINUTE);
    await host.beat();
    await skipWith(bench, host, 3 * MINUTE);
    expect(await created(bench)).toEqual([NOON + MINUTE]);
    const tasks = await host.tasks();
    expect(tasks.map(({ jobName }) => jobName)).toEqual(["report-202610131201"]);
    await host.report(tasks[0]?.taskId as string, { status: "stopped", exitCode: 0 });
    expect(await created(bench)).toEqual([1, 2, 3, 4].map((m) => NOON + m * MINUTE));
  });
});
