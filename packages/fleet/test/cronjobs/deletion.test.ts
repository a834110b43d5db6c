import { describe, expect, it } from "vitest";
import {
  type Bench,
  hostOf,
  IMAGE,
  MINUTE,
  onlyTask,
  startBench,
  withHost,
} from "../support/harness.ts";

const purge = (fields: object = {}, template: object = {}) =>
  ({
    kind: "CronJob",
    name: "purge",
    schedule: "* * * * *",
    ...fields,
    jobTemplate: { image: IMAGE, backoffLimit: 5, ...template },
  }) as const;
const OWNED = { owner: "git" };
const FAILURE = { status: "stopped", exitCode: 1 } as const;

async function statuses({ mesh }: Bench): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const { state } of await mesh.jobs("default", { limit: 1000 })) {
    counts[state.job.status] = (counts[state.job.status] ?? 0) + 1;
  }
  return counts;
}

describe.each([
  ["deleted", ({ mesh }: Bench) => mesh.deleteCronJob("default", "purge")],
  [
    "pruned",
    async ({ mesh }: Bench) => (await mesh.prune("default", { ...OWNED, keep: [] })).deletions[0],
  ],
])("a CronJob that is %s", (_, remove) => {
  it("cancels 120 runs that wait for a node and 150 that wait for their turn, also in a pause", async () => {
    const bench = await startBench();
    await bench.mesh.applyCronJob("default", purge({ missedScheduleLimit: 200 }), OWNED);
    bench.clock.pass(151.5 * MINUTE);
    await bench.advance(0);
    for (let i = 0; i < 119; i += 1) await bench.mesh.triggerCronJob("default", "purge");
    await bench.mesh.suspendAll();
    expect(await remove(bench)).toEqual({ kind: "CronJob", name: "purge", cancelledRuns: 270 });
    expect(await statuses(bench)).toEqual({ cancelled: 270 });
    await bench.mesh.resumeAll();
    const host = hostOf(bench);
    await host.join();
    expect(await host.tasks()).toEqual([]);
  }, 60_000);

  it.each([
    ["is assigned", undefined],
    ["waits for a retry", FAILURE],
  ])("cancels a run that %s", async (_, report) => {
    const bench = await withHost();
    const backoff = { kind: "Constant", delaySeconds: 5 };
    await bench.mesh.applyCronJob("default", purge({}, { backoff }), OWNED);
    await bench.mesh.triggerCronJob("default", "purge");
    const taskId = await onlyTask(bench.host);
    if (report) await bench.host.report(taskId, report);
    expect(await remove(bench)).toMatchObject({ cancelledRuns: 1 });
    await bench.advance(10_000);
    const wanted = (await bench.host.tasks()).map(({ desiredStatus }) => desiredStatus);
    expect([wanted, await statuses(bench)]).toEqual([report ? [] : ["removed"], { cancelled: 1 }]);
  });

  it.each([
    [0, "succeeded"],
    [1, "cancelled"],
  ])(
    "lets a run that has started exit with %i, and does not retry it",
    async (exitCode, status) => {
      const bench = await withHost();
      await bench.mesh.applyCronJob("default", purge(), OWNED);
      await bench.mesh.triggerCronJob("default", "purge");
      const taskId = await onlyTask(bench.host);
      await bench.host.report(taskId, { status: "running" });
      expect(await remove(bench)).toMatchObject({ activeRuns: [{ status: "running" }] });
      await bench.advance(10_000);
      expect(await bench.host.tasks()).toMatchObject([{ desiredStatus: "running" }]);
      await bench.host.report(taskId, { status: "stopped", exitCode });
      expect([await bench.host.tasks(), await statuses(bench)]).toEqual([[], { [status]: 1 }]);
    },
  );
});
