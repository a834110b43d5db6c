import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { unschedulableReporter } from "../../src/placement/unschedulable.ts";
import {
  advanceWith,
  DAY,
  eventTypes,
  HOUR,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  onlyTask,
  SECOND,
  skipWith,
  startBench,
  temporaryFolder,
  untilWaiting,
  withHost,
} from "../support/harness.ts";
import { created, minutely } from "../support/schedules.ts";

describe("leases (S4)", () => {
  it("a node that is silent past its lease is lost, and its tasks are tried elsewhere", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await hostOf(bench, "b").join();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE, backoffLimit: 1 });
    await bench.settle();
    const [task] = await host.tasks();
    await host.report(task?.taskId as string, { status: "running" });
    await bench.advance(30 * SECOND - 1);
    expect((await mesh.node("a")).ready).toBe(true);
    await bench.advance(1);
    expect((await mesh.node("a")).ready).toBe(false);
    const { state } = await mesh.job("default", "x");
    expect(state.tasks.map(({ failureReason }) => failureReason)).toEqual(["nodeLost", undefined]);
    expect(state.job).toMatchObject({ status: "pending", attempts: 2 });
    const types = await eventTypes(bench);
    expect(types.indexOf("node.lost")).toBeGreaterThan(types.indexOf("job.retried"));
    // Healed: the late report is ignored, and the node is assigned only the new attempt.
    const lost = await mesh.job("default", "x");
    await host.report(task?.taskId as string, { status: "stopped", exitCode: 0 });
    expect((await mesh.job("default", "x")).state.tasks[0]).toEqual(lost.state.tasks[0]);
    await host.beat();
    expect((await mesh.node("a")).ready).toBe(true);
    expect((await host.tasks()).map(({ attempt }) => attempt)).toEqual([2]);
  });

  it("leases are checked before schedules: a dead run does not skip what is to be caught up", async () => {
    const file = join(temporaryFolder(), "state.db");
    const first = await withHost({ file });
    await hostOf(first, "b").join();
    await first.mesh.createCronJob("default", {
      ...minutely,
      concurrencyPolicy: "Skip",
      missed: "Latest",
    });
    await advanceWith(first, first.host, MINUTE);
    await first.host.report(await onlyTask(first.host), { status: "running" });
    await first.stop();
    const later = await startBench({ file, now: NOON + HOUR });
    // The node has a lease in which to report how the run ended.
    expect(await created(later)).toEqual([NOON + MINUTE]);
    await later.advance(35_000);
    expect(await created(later)).toEqual([NOON + MINUTE, NOON + HOUR]);
  });

  it("a heartbeat in time keeps the lease, for as long as it beats", async () => {
    const bench = await withHost();
    await skipWith(bench, bench.host, 10 * MINUTE);
    expect((await bench.mesh.node("a")).ready).toBe(true);
    expect(await eventTypes(bench)).toEqual(["node.joined", "node.current"]);
  });

  it.each([60 * MINUTE, -60 * MINUTE, 365 * DAY, -365 * DAY])(
    "a step of the wall clock by %i ms loses no node, and a silent one is lost in time",
    async (step) => {
      const bench = await withHost();
      bench.clock.step(step);
      await bench.settle();
      expect((await bench.mesh.node("a")).ready).toBe(true);
      await bench.advance(29 * SECOND);
      expect((await bench.mesh.node("a")).ready).toBe(true);
      await bench.advance(2 * SECOND);
      expect((await bench.mesh.node("a")).ready).toBe(false);
    },
  );
});

describe("placement (S3)", () => {
  it("a task without room waits, with the reason reported once, and is placed when room is there", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const big = { kind: "Job", image: IMAGE, resources: { cpu: "3" } } as const;
    await mesh.createJob("default", { ...big, name: "first" });
    await mesh.createJob("default", { ...big, name: "second" });
    await bench.settle();
    expect((await host.tasks()).map(({ jobName }) => jobName)).toEqual(["first"]);
    const [waiting] = await mesh.tasks("default");
    expect(waiting?.message).toBe("1 node: 1 lacks cpu");
    await advanceWith(bench, host, MINUTE);
    // As another server on the same database does.
    await unschedulableReporter(bench.fleet)();
    const types = await eventTypes(bench);
    expect(types.filter((type) => type === "attempt.waiting")).toHaveLength(1);
    const [task] = await host.tasks();
    await host.report(task?.taskId as string, { status: "stopped", exitCode: 0 });
    expect((await host.tasks()).map(({ jobName }) => jobName)).toEqual(["second"]);
    expect((await mesh.tasks("default")).every(({ message }) => message === undefined)).toBe(true);
  });

  it("what waits does not hold up what fits, however much of it there is", async () => {
    const bench = await startBench();
    const { mesh } = bench;
    const huge = { kind: "Job", image: IMAGE, resources: { cpu: "900" } } as const;
    for (let i = 0; i < 210; i += 1) await mesh.createJob("default", { ...huge, name: `big-${i}` });
    await mesh.createJob("default", { kind: "Job", name: "small", image: IMAGE });
    const host = hostOf(bench);
    await host.join();
    expect((await host.tasks()).map(({ jobName }) => jobName)).toEqual(["small"]);
  });
});

describe("a step of the wall clock says nothing about the nodes (S4)", () => {
  const steps = [-365 * DAY, -HOUR, HOUR, 365 * DAY];

  it.each(steps)("%d ms: a node that beats on is not lost when another joins", async (step) => {
    const bench = await withHost();
    bench.clock.step(step);
    for (let beat = 0; beat < 4; beat += 1) {
      await bench.host.beat();
      await bench.advance(10 * SECOND);
    }
    await bench.host.beat();
    await hostOf(bench, "b").join();
    expect((await bench.mesh.node("a")).ready).toBe(true);
  });

  it.each(steps)("%d ms: a node that falls silent is lost after its lease", async (step) => {
    const bench = await withHost();
    bench.clock.step(step);
    await bench.advance(25 * SECOND);
    expect((await bench.mesh.node("a")).ready).toBe(true);
    await bench.advance(10 * SECOND);
    expect((await bench.mesh.node("a")).ready).toBe(false);
  });

  it.each(steps)("%d ms: so is one that beat once more and died", async (step) => {
    const bench = await withHost();
    bench.clock.step(step);
    await bench.host.beat();
    await bench.advance(25 * SECOND);
    expect((await bench.mesh.node("a")).ready).toBe(true);
    await bench.advance(15 * SECOND);
    expect((await bench.mesh.node("a")).ready).toBe(false);
  });
});

describe("cordoned nodes", () => {
  it("a node that is cordoned while it waits for work gets none, and gets it when uncordoned", async () => {
    const bench = await withHost();
    const { mesh } = bench;
    const { generation } = (await mesh.poll({ node: "a" })).declaration ?? {};
    const poll = () => mesh.poll({ node: "a", generation, isCurrent: true });
    const waiting = poll();
    await untilWaiting(bench.fleet);
    await mesh.cordonNode("a", true);
    expect((await waiting).tasks).toEqual([]);
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    const again = poll();
    await untilWaiting(bench.fleet);
    await bench.settle();
    const [task] = await mesh.tasks("default");
    expect(task?.message).toBe("every node is cordoned: a");
    await mesh.cordonNode("a", false);
    expect((await again).tasks).toEqual([]);
    expect(await mesh.nodeTasks("a")).toEqual([]);
    const last = poll();
    await untilWaiting(bench.fleet);
    await bench.settle();
    expect((await last).tasks).toHaveLength(1);
    expect((await mesh.nodeTasks("a")).map(({ jobName }) => jobName)).toEqual(["x"]);
    expect(await eventTypes(bench)).toEqual(
      expect.arrayContaining(["node.cordoned", "node.uncordoned"]),
    );
  });

  it("are not what work waits for that has no room there either", async () => {
    const bench = await withHost();
    const others = ["b", "c"].map((node) => hostOf(bench, node));
    for (const other of others) await other.join();
    await bench.mesh.cordonNode("b", true);
    const big = { kind: "Job", name: "big", image: IMAGE, resources: { memory: "64Gi" } } as const;
    await bench.mesh.createJob("default", big);
    await bench.settle();
    const [task] = await bench.mesh.tasks("default");
    expect(task?.message).toBe("3 nodes: 3 lack memory");
  });
});
