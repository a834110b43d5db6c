import { join } from "node:path";
import type { TaskReport } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { holdRestoredJobs } from "../../src/nodes/restored-jobs.ts";
import {
  advanceWith,
  type Bench,
  DAY,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  onlyTask,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";

const EXPLAINED = expect.stringContaining("may have run since the backup");
const RETRY = { backoffLimit: 3, backoff: { kind: "Constant", delaySeconds: 30 } } as const;
/** What an agent reports for a task with `isLate` that it does not have. */
const REFUSED: TaskReport = { status: "failed", reason: "engineError", message: "was away" };

/** Restores the state that `prepare` leaves on the nodes a and b, and starts a server a week later. */
async function restored(prepare: (bench: Bench) => Promise<unknown>) {
  const file = join(temporaryFolder(), "mesh.db");
  const before = await startBench({ file });
  for (const node of ["a", "b"]) await hostOf(before, node).join();
  await prepare(before);
  await holdRestoredJobs(before.fleet);
  await before.stop();
  const bench = await startBench({ file, now: NOON + 7 * DAY - MINUTE });
  const [a, b] = [hostOf(bench, "a"), hostOf(bench, "b")];
  for (const host of [a, b]) await host.beat();
  return { ...bench, a, b, state: async () => (await bench.mesh.job("default", "j")).state };
}

const create = ({ mesh }: Bench, spec = {}) =>
  mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...RETRY, ...spec });

/** Creates a Job whose first attempt the node a takes, and reports on. */
const placed =
  (reports: readonly TaskReport[], spec = {}) =>
  async (bench: Bench) => {
    await create(bench, spec);
    const taskId = await onlyTask(hostOf(bench));
    for (const report of reports) await hostOf(bench).report(taskId, report);
  };

const running = placed([{ status: "running" }]);

describe("after a restore", () => {
  it.each([
    ["pending", create],
    ["waiting for a retry", placed([{ status: "stopped", exitCode: 1 }])],
  ])("a Job that was %s has failed, and can be rerun", async (_, prepare) => {
    const { a, mesh, state } = await restored(prepare);
    expect(await a.tasks()).toEqual([]);
    expect((await state()).tasks.at(-1)?.message).toEqual(EXPLAINED);
    expect((await state()).job.status).toBe("failed");
    await mesh.rerun("default", "j");
    expect((await a.tasks()).map(({ isLate }) => isLate)).toEqual([undefined]);
  });

  it("no run that waited for its turn starts", async () => {
    const { a, b, mesh } = await restored(async ({ mesh }) => {
      const cronJob = { name: "s", schedule: "0 0 1 1 *", jobTemplate: { image: IMAGE } };
      await mesh.createCronJob("default", {
        kind: "CronJob",
        concurrencyPolicy: "Queue",
        ...cronJob,
      });
      for (const id of ["1", "2", "3"]) await mesh.triggerCronJob("default", "s", { id });
    });
    expect([...(await a.tasks()), ...(await b.tasks())]).toEqual([]);
    const statuses = (await mesh.jobs("default")).map(({ state }) => state.job.status);
    expect(statuses).toEqual(["failed", "failed", "failed"]);
    await mesh.triggerCronJob("default", "s", { id: "4" });
    expect(await a.tasks()).toHaveLength(1);
  });

  it.each<[string, (bench: Bench) => Promise<void>, TaskReport]>([
    ["assigned", placed([]), REFUSED],
    ["running", running, REFUSED],
    [
      "timing out",
      placed([{ status: "running" }], { attemptDeadlineSeconds: 9 }),
      { status: "removed" },
    ],
  ])(
    "a Job that was %s is not begun or retried by an agent that lacks it",
    async (_, prepare, end) => {
      const bench = await restored(prepare);
      const [task] = await bench.a.tasks();
      expect(task?.isLate).toBe(true);
      await bench.a.report(task?.taskId as string, end);
      const { job, tasks } = await bench.state();
      expect([job.status, tasks.map(({ message }) => message)]).toEqual(["failed", [EXPLAINED]]);
    },
  );

  it("a Job whose node stays away is not retried on another", async () => {
    const bench = await restored(running);
    await advanceWith(bench, bench.b, 2 * MINUTE);
    expect(await bench.b.tasks()).toEqual([]);
    expect((await bench.state()).tasks).toMatchObject([{ failureReason: "nodeLost" }]);
  });

  it.each([
    [0, "succeeded"],
    [1, "pending"],
  ])(
    "an attempt that still runs, and exits with %i, leaves its Job %s",
    async (exitCode, status) => {
      const { a, state } = await restored(running);
      await a.report(await onlyTask(a), { status: "stopped", exitCode });
      expect((await state()).job.status).toBe(status);
    },
  );

  it.each([true, false])(
    "an attempt begun since the backup counts (named: %s)",
    async (isNamed) => {
      const { a, mesh, state } = await restored(create);
      const taskId = (await state()).tasks[0]?.id as string;
      if (isNamed) {
        const { tasks } = await mesh.poll({ node: "a", liveTasks: [taskId] });
        expect(tasks).toMatchObject([{ taskId, desiredStatus: "running", isLate: true }]);
      }
      await a.report(taskId, { status: "stopped", exitCode: 0 });
      expect(await state()).toMatchObject({
        job: { status: "succeeded" },
        tasks: [{ nodeId: "a" }],
      });
    },
  );
});
