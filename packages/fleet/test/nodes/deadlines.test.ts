import { join } from "node:path";
import type { TaskReport } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  eventTypes,
  HOUR,
  IMAGE,
  NOON,
  nodeRequest,
  SECOND,
  startBench,
  temporaryFolder,
} from "../support/harness.ts";

const at = (seconds: number) => NOON + seconds * SECOND;
const STARTED = { status: "running" } as const;
const DONE = { status: "stopped", exitCode: 0 } as const;
const status = { generation: 1, applied: true, current: true, problems: [] };

function agentOf({ mesh, settle }: Bench, taskId: string) {
  return {
    async beat(seconds: number, isEnding = false) {
      const endingTasks = isEnding ? [taskId] : [];
      const lease = await mesh.heartbeat({
        node: "a",
        status,
        serverTime: at(seconds),
        endingTasks,
      });
      await settle();
      return lease;
    },
    /** The node's own wall clock is an hour behind. */
    async report(...reports: [TaskReport, seconds?: number][]) {
      await mesh.report({
        node: "a",
        reports: reports.map(([report, seconds]) => ({
          kind: "task",
          id: report.status,
          at: NOON - HOUR,
          taskId,
          report,
          ...(seconds !== undefined && { serverTime: at(seconds) }),
        })),
      });
      await settle();
    },
    async outcome() {
      const { job, tasks } = (await mesh.job("default", "j")).state;
      if (job.status === "succeeded")
        return `succeeded at ${(Number(job.completedAt) - NOON) / 1000}`;
      const isStopping = tasks[0]?.desiredStatus === "removed";
      return isStopping ? "late" : (tasks[0]?.failureReason ?? job.status);
    },
  };
}

describe.each(["activeDeadlineSeconds", "attemptDeadlineSeconds"])("with %s: 15,", (field) => {
  async function assigned({ file = ":memory:", seconds = 15 } = {}) {
    const bench = await startBench({ file, settings: { disconnectToleranceSeconds: 60 } });
    await bench.mesh.register(nodeRequest("a"));
    const job = {
      kind: "Job",
      name: "j",
      image: IMAGE,
      backoffLimit: 1,
      [field]: seconds,
    } as const;
    await bench.mesh.createJob("default", job);
    const [task] = (await bench.mesh.poll({ node: "a" })).tasks;
    const taskId = task?.taskId as string;
    return { ...bench, ...agentOf(bench, taskId), task, taskId };
  }

  describe.each([
    [4, "succeeded at 4"],
    [14.9, "succeeded at 14.9"],
    [15, "late"],
  ])("a run of %d s has %s", (seconds, outcome) => {
    it("after an outage of the server", async () => {
      const file = join(temporaryFolder(), "state.db");
      const first = await assigned({ file });
      await first.report([STARTED, 0]);
      await first.stop();
      first.clock.pass(HOUR);
      const second = await startBench({ file, clock: first.clock });
      const agent = agentOf(second, first.taskId);
      await agent.beat(3600, true);
      await agent.report([DONE, seconds]);
      expect(await agent.outcome()).toBe(outcome);
      expect((await eventTypes(second)).includes("job.succeeded")).toBe(outcome !== "late");
    });

    it("after a cut link, which also delayed its start and a heartbeat", async () => {
      const bench = await assigned();
      await bench.advance(59 * SECOND);
      await bench.beat(1);
      await bench.report([STARTED, 0], [DONE, seconds]);
      expect(await bench.outcome()).toBe(outcome);
    });
  });

  it("a connected node is asked for a heartbeat at the deadline, which stops the run", async () => {
    const bench = await assigned();
    await bench.report([STARTED, 0]);
    await bench.advance(10 * SECOND);
    expect(await bench.beat(10)).toMatchObject({ serverTime: at(10), nextDeadlineAt: at(15) });
    await bench.advance(5 * SECOND);
    expect([(await bench.beat(15)).nextDeadlineAt, await bench.outcome()]).toEqual([
      undefined,
      "late",
    ]);
  });

  it("an assignment asks for a heartbeat only if its deadline is near", async () => {
    const flags = [(await assigned({ seconds: 5 })).task, (await assigned({ seconds: 60 })).task];
    expect(flags.map((task) => task?.isDeadlineNear)).toEqual([true, undefined]);
  });

  it("a silent node's run is late once its tolerance has passed", async () => {
    const bench = await assigned();
    await bench.report([STARTED, 0]);
    await bench.advance(60 * SECOND - 1);
    expect(await bench.outcome()).toBe("running");
    await bench.advance(1);
    expect(await bench.outcome()).toBe("late");
  });

  it("a task that its node fetches after the Job's deadline is not begun", async () => {
    const bench = await assigned();
    await bench.advance(25 * SECOND);
    const [task] = (await bench.mesh.poll({ node: "a" })).tasks;
    expect(task?.isLate).toBe(field === "activeDeadlineSeconds" || undefined);
  });

  it("a new agent's report without a time counts from its arrival", async () => {
    const bench = await assigned();
    await bench.report([STARTED]);
    await bench.advance(25 * SECOND);
    await bench.report([DONE]);
    expect(await bench.outcome()).toBe("late");
  });

  it("a report cannot end a run in the future", async () => {
    const bench = await assigned();
    await bench.advance(2 * SECOND);
    await bench.report([STARTED, 0], [DONE, 100]);
    expect(await bench.outcome()).toBe("succeeded at 2");
  });
});
