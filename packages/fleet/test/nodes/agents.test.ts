import type { RegisterRequest } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import type { FleetSettings } from "../../src/model/settings.ts";
import { listProblems } from "../../src/problems/list.ts";
import {
  type Bench,
  IMAGE,
  MINUTE,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
  untilWaiting,
} from "../support/harness.ts";

const status = { generation: 1, applied: true, current: true, problems: [] };

/** An agent of node `a`. Without an id, it leaves a node as an outdated agent did. */
function agentOf({ mesh, clock }: Bench, agentId?: string) {
  const sender = { node: "a", agentId };
  const version = agentId === undefined ? {} : { startedTasks: [] };
  const register = (more: Partial<RegisterRequest> = {}) =>
    mesh.register({ ...nodeRequest("a"), ...sender, ...version, ...more });
  return {
    register,
    isAccepted: (more?: Partial<RegisterRequest>) =>
      register(more).then(
        () => true,
        ({ error }) => {
          expect(error.code).toBe("node.in-use");
          return false;
        },
      ),
    beat: () => mesh.heartbeat({ ...sender, status }),
    poll: (more = {}) => mesh.poll({ ...sender, ...more }),
    print: (of: string) =>
      mesh.sendOutput({ ...sender, pieces: [{ of, number: 0, at: clock.now(), text: "hi" }] }),
    report: (taskId: string, report: { status: "running" | "failed" }) =>
      mesh.report({
        ...sender,
        reports: [{ kind: "task", id: report.status, at: clock.now(), taskId, report }],
      }),
  };
}

async function withRun(firstId: string | undefined, settings: Partial<FleetSettings> = {}) {
  const bench = await startBench({ settings });
  const first = agentOf(bench, firstId);
  await first.register();
  await bench.mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE });
  const taskId = (await first.poll()).tasks[0]?.taskId as string;
  await first.report(taskId, { status: "running" });
  const job = async () => (await bench.mesh.job("default", "j")).state.job;
  const conditions = async () => (await listProblems(bench.fleet)).map((one) => one.condition);
  return { bench, first, taskId, job, conditions };
}

describe("a second agent of a node", () => {
  it.each([
    ["first", "second"],
    ["first", undefined],
    [undefined, "second"],
  ])("gets nothing and changes nothing (ids %s and %s)", async (firstId, secondId) => {
    const { bench, first, taskId, job } = await withRun(firstId);
    const second = agentOf(bench, secondId);
    const knowsRun =
      secondId === undefined || firstId === undefined ? {} : { startedTasks: [taskId] };
    expect(await second.isAccepted({ labels: { zone: "other" }, ...knowsRun })).toBe(false);
    const calls = [
      second.beat,
      second.poll,
      () => second.print(taskId),
      () => second.report(taskId, { status: "failed" }),
    ];
    for (const call of calls) expect((await refusalOf(call())).error.code).toBe("node.other-agent");
    expect(await job()).toMatchObject({ status: "running" });
    expect((await bench.mesh.node("a")).labels).toEqual({});
    expect((await first.poll()).tasks).toMatchObject([{ taskId }]);
  });

  it("is a problem from the first agent's next heartbeat until it gives up", async () => {
    const { bench, first, conditions } = await withRun("first");
    await agentOf(bench, "second").isAccepted();
    expect(await conditions()).toEqual([]);
    await bench.advance(7 * SECOND);
    await first.beat();
    expect(await listProblems(bench.fleet)).toMatchObject([
      {
        kind: "node",
        condition: "duplicated",
        node: "a",
        message: expect.stringContaining("a second agent from 127.0.0.1 uses its name"),
      },
    ]);
    await bench.advance(10 * SECOND);
    expect(await conditions()).toEqual([]);
  });

  it("takes over only when the first is lost and has no task left", async () => {
    const { bench, first, taskId, job } = await withRun("first", {
      disconnectToleranceSeconds: 120,
    });
    const clone = agentOf(bench, "second");
    await clone.isAccepted();
    await bench.advance(SECOND);
    await first.beat();
    await bench.advance(119 * SECOND);
    expect(await clone.isAccepted({ startedTasks: [taskId] })).toBe(false);
    await bench.advance(2 * SECOND);
    expect(await job()).toMatchObject({ status: "failed" });
    expect(await clone.isAccepted()).toBe(true);
    expect((await clone.poll()).tasks).toEqual([]);
    expect(await first.isAccepted({ startedTasks: [taskId] })).toBe(false);
  });

  it("does not take over an idle node that is only unreachable", async () => {
    const bench = await startBench({ settings: { disconnectToleranceSeconds: 120 } });
    const [first, clone] = [agentOf(bench, "first"), agentOf(bench, "second")];
    await first.register();
    await clone.isAccepted();
    await bench.advance(SECOND);
    await first.beat();
    await bench.advance(MINUTE);
    expect(await clone.isAccepted()).toBe(false);
  });

  it("does not take over because the server was away", async () => {
    const bench = await startBench();
    const [first, clone] = [agentOf(bench, "first"), agentOf(bench, "second")];
    await first.register();
    bench.clock.step(10 * MINUTE);
    expect(await clone.isAccepted()).toBe(false);
    await bench.advance(2 * SECOND);
    expect(await clone.isAccepted()).toBe(false);
    await first.beat();
    bench.clock.step(10 * MINUTE);
    expect(await clone.isAccepted()).toBe(false);
  });

  it("waits for a run that it does not know, and is a problem meanwhile", async () => {
    const { bench, conditions } = await withRun("first", { disconnectToleranceSeconds: 120 });
    const second = agentOf(bench, "second");
    for (let i = 0; i < 11; i += 1) {
      await bench.advance(10 * SECOND);
      expect(await second.isAccepted()).toBe(false);
    }
    expect(await conditions()).toEqual(["unreachable", "duplicated"]);
    expect((await listProblems(bench.fleet))[1]?.message).toMatch(/^a new agent .* count as lost/);
    await bench.advance(11 * SECOND);
    expect(await second.isAccepted()).toBe(true);
  });

  it("loses to the first when both register a new node at once", async () => {
    const bench = await startBench();
    const accepted = await Promise.all(
      ["x", "y", "z"].map((id) => agentOf(bench, id).isAccepted()),
    );
    expect(accepted.filter(Boolean)).toHaveLength(1);
  });
});

describe("the same agent", () => {
  it("continues at once after a restart", async () => {
    const { first, taskId } = await withRun("first");
    expect(await first.isAccepted({ startedTasks: [taskId] })).toBe(true);
    expect((await first.poll()).tasks).toMatchObject([{ taskId }]);
  });

  it("continues at once after an upgrade, if its journal has the node's runs", async () => {
    const { bench, taskId } = await withRun(undefined);
    const upgraded = agentOf(bench, "first");
    expect(await upgraded.isAccepted()).toBe(false);
    expect(await upgraded.isAccepted({ startedTasks: [taskId] })).toBe(true);
    const copy = agentOf(bench, "second");
    expect(await copy.isAccepted({ startedTasks: [taskId] })).toBe(false);
  });

  it("reports its runs 15 s after a reboot, without a problem", async () => {
    const { bench, taskId, conditions, job } = await withRun("first", { leaseSeconds: 600 });
    const agent = agentOf(bench, "rebooted");
    const history = { startedTasks: [taskId] };
    for (const seconds of [2, 12]) {
      await bench.advance(seconds * SECOND);
      expect(await agent.isAccepted(history)).toBe(false);
      expect(await conditions()).toEqual([]);
    }
    await bench.advance(SECOND);
    expect(await agent.isAccepted(history)).toBe(true);
    await agent.beat();
    expect(await conditions()).toEqual([]);
    await agent.report(taskId, { status: "failed" });
    expect(await job()).toMatchObject({ status: "failed" });
  });

  it("ends the waiting poll of its predecessor", async () => {
    const bench = await startBench();
    const first = agentOf(bench, "first");
    await first.register();
    const waiting = refusalOf(first.poll({ isCurrent: true, generation: 1 }));
    await untilWaiting(bench.fleet);
    await agentOf(bench, "rebooted").isAccepted();
    bench.clock.pass(15 * SECOND);
    await agentOf(bench, "rebooted").register();
    expect((await waiting).error.code).toBe("node.other-agent");
  });
});
