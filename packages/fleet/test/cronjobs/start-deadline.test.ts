import { describe, expect, it } from "vitest";
import {
  advanceWith,
  type Bench,
  MINUTE,
  NOON,
  nodeRequest,
  onlyTask,
  SECOND,
  withHost,
} from "../support/harness.ts";
import { minutely } from "../support/schedules.ts";

const neverLate = { missed: "None", startingDeadlineSeconds: 60 } as const;
const once = { ...minutely, ...neverLate, schedule: "1 12 * * *" };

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

  it("fails with a reason, and its manifest is as it was written", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, 2 * MINUTE);
    const at = new Date(NOON + MINUTE).toISOString();
    expect((await mesh.why("default", "report", { at })).why).toContain(
      "failed after 0 attempts, because the deadline has passed: no node started it within 60 s",
    );
    const views = [await mesh.cronJob("default", "report"), await mesh.jobs("default")];
    expect(JSON.stringify(views)).not.toContain("startWithinSeconds");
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

  it.each([
    [4, true],
    [3, undefined],
  ])("that an agent of protocol %i fetches again is marked as late: %s", async (protocol, mark) => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.register({ ...nodeRequest(host.node), protocol });
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, MINUTE);
    const marks = async () => (await host.tasks()).map(({ isLate }) => isLate);
    expect(await marks()).toEqual([undefined]);
    await advanceWith(bench, host, MINUTE);
    expect(await marks()).toEqual([mark]);
  });

  it("also fails after a node was unable to start it", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createCronJob("default", once);
    await advanceWith(bench, host, MINUTE);
    const failure = { status: "failed", reason: "engineError", message: "no mount" } as const;
    await host.report(await onlyTask(host), failure);
    expect(await statuses(bench)).toEqual(["pending"]);
    await advanceWith(bench, host, MINUTE);
    expect(await statuses(bench)).toEqual(["failed"]);
    const at = new Date(NOON + MINUTE).toISOString();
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
