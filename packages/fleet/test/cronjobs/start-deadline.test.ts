import { describe, expect, it } from "vitest";
import { listProblems } from "../../src/problems/list.ts";
import {
  advanceWith,
  type Bench,
  hostOf,
  MINUTE,
  NOON,
  onlyTask,
  SECOND,
  startBench,
  withHost,
} from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";
import { minutely } from "../support/schedules.ts";

const neverLate = { missed: "None", startingDeadlineSeconds: 60 } as const;
const once = { ...minutely, ...neverLate, schedule: "1 12 * * *" };
const at = new Date(NOON + MINUTE).toISOString();

async function statuses({ mesh }: Bench): Promise<string[]> {
  return (await mesh.jobs("default")).map(({ state }) => state.job.status).sort();
}

describe("a run that no node has taken", () => {
  it.each([
    [neverLate, 1],
    [{}, 4],
    [{ missed: "None" }, 4],
    [{ startingDeadlineSeconds: 60 }, 4],
  ] as const)("with %j, %i of 4 start after an outage", async (policy, count) => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", { ...minutely, ...policy });
    await advanceWith(bench, host, 4 * MINUTE + 10 * SECOND);
    expect(await host.tasks()).toHaveLength(count);
  });

  it("is recorded as not run, and its manifest is as it was written", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, 2 * MINUTE);
    expect((await mesh.why("default", "report", { at })).why).toContain(
      "it did not run, because no node started it within 60 s",
    );
    const [run] = await mesh.runs({ only: "missed" });
    expect(run).toMatchObject({ outcome: "expire", reason: "deadline", lastAt: NOON + MINUTE });
    expect(run).not.toHaveProperty("jobStatus");
    expect(await mesh.runs({ only: "failed" })).toEqual([]);
    expect(await listProblems(bench.fleet, { isFresh: true })).toMatchObject([
      { kind: "missed", schedule: "report", message: "no node started it within 60 s" },
    ]);
    const views = [await mesh.cronJob("default", "report"), await mesh.jobs("default")];
    expect(JSON.stringify(views)).not.toContain("startWithinSeconds");
  });

  it.each([{ ttlSecondsAfterFinished: 0 }, { ttlSecondsAfterFinished: 30 }])(
    "stays recorded so after its Job is deleted, with %j",
    async (ttl) => {
      const bench = await withHost();
      const { mesh, host } = bench;
      const jobTemplate = { ...once.jobTemplate, ...ttl };
      await mesh.createCronJob("default", { ...once, jobTemplate });
      await advanceWith(bench, host, 10 * MINUTE);
      expect(await statuses(bench)).toEqual([]);
      expect(await mesh.runs({})).toMatchObject([{ outcome: "expire", reason: "deadline" }]);
      expect((await mesh.why("default", "report", { at })).why).toContain(
        "it did not run, because no node started it in time",
      );
    },
  );

  it("is notified once as missed, and the next success is no recovery", async () => {
    const inbox = await openInbox();
    const bench = await startBench({
      notify: [{ url: inbox.url, on: ["failed", "missed", "recovered"], headers: {} }],
    });
    const host = hostOf(bench);
    await host.join();
    await bench.mesh.createCronJob("default", { ...once, schedule: "1,9 12 * * *" });
    await advanceWith(bench, host, 9 * MINUTE);
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    await advanceWith(bench, host, 10 * MINUTE);
    expect(inbox.got).toMatchObject([
      { type: "missed", occurrence: at, reason: "no node started it within 60 s" },
    ]);
  });

  it("is not decided again after the clock is set back", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", { ...once, schedule: "20 12 * * *" });
    await advanceWith(bench, host, 25 * MINUTE);
    const before = await mesh.runs({});
    bench.clock.step(-20 * MINUTE);
    await advanceWith(bench, host, 25 * MINUTE);
    expect(before).toHaveLength(1);
    expect(await mesh.runs({})).toEqual(before);
  });

  it("can be backfilled", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, 3 * MINUTE);
    await mesh.backfill("default", "report", { from: at, to: at, only: "missed" });
    await advanceWith(bench, host, 3 * MINUTE);
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    expect(await statuses(bench)).toEqual(["cancelled", "succeeded"]);
    expect(await listProblems(bench.fleet, { isFresh: true })).toEqual([]);
  });

  it("is no longer listed among the missed ones after a rerun", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", { ...once, schedule: "1-3 12 * * *" });
    await advanceWith(bench, host, 5 * MINUTE);
    await mesh.rerun("default", "report-202610131201");
    expect(await listProblems(bench.fleet, { isFresh: true })).toMatchObject([
      { kind: "missed", count: 2, firstAt: new Date(NOON + 2 * MINUTE).toISOString() },
    ]);
  });

  it("is recorded as cancelled if somebody cancels it in time", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, MINUTE);
    const [job] = await mesh.jobs("default");
    await mesh.cancelJob("default", job?.state.job.spec.name as string);
    await advanceWith(bench, host, 2 * MINUTE);
    expect(await mesh.runs({})).toMatchObject([{ outcome: "create", jobStatus: "cancelled" }]);
  });

  it("is not cut short once a node has it, nor is its retry", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const jobTemplate = { ...once.jobTemplate, backoffLimit: 1 };
    await mesh.createCronJob("default", { ...once, jobTemplate });
    await advanceWith(bench, host, MINUTE);
    const taskId = await onlyTask(host);
    await advanceWith(bench, host, 2 * MINUTE);
    await host.report(taskId, { status: "running" });
    await advanceWith(bench, host, 2 * MINUTE);
    expect(await statuses(bench)).toEqual(["running"]);
    await host.report(taskId, { status: "failed", exitCode: 1 });
    await advanceWith(bench, host, 2 * MINUTE);
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    expect(await statuses(bench)).toEqual(["succeeded"]);
  });

  it("that an agent fetches again is marked as late", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, MINUTE);
    const marks = async () => (await host.tasks()).map(({ isLate }) => isLate);
    expect(await marks()).toEqual([undefined]);
    await advanceWith(bench, host, MINUTE);
    expect(await marks()).toEqual([true]);
  });

  it("is also dropped after a node was unable to start it", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, MINUTE);
    const failure = { status: "failed", reason: "engineError", message: "no mount" } as const;
    await host.report(await onlyTask(host), failure);
    expect(await statuses(bench)).toEqual(["pending"]);
    await advanceWith(bench, host, MINUTE);
    expect(await statuses(bench)).toEqual(["cancelled"]);
    expect((await mesh.why("default", "report", { at })).why).toContain("reported: no mount");
  });

  it("keeps waiting if somebody asked for it", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", { ...once, schedule: "0 0 * * *" });
    await mesh.triggerCronJob("default", "report");
    await advanceWith(bench, host, 2 * MINUTE);
    expect(await host.tasks()).toHaveLength(1);
  });
});
