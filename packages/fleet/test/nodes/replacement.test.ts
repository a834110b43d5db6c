import { join } from "node:path";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  eventTypes,
  HOUR,
  hostOf,
  IMAGE,
  MINUTE,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
  temporaryFolder,
  untilWaiting,
} from "../support/harness.ts";

const settings = { disconnectToleranceSeconds: 300 };
const RETRY = { backoffLimit: 1 };
const ON_A = { placement: [{ key: "host", operator: "equals", value: "a" }] } as const;

/** Starts a task on the node a, beside these other nodes. With `policy`, it is a scheduled run. */
async function running(spec: object, others: string[], policy?: string, file?: string) {
  const bench = await startBench({ settings, ...(file && { file }) });
  const { mesh } = bench;
  const a = hostOf(bench, "a", { host: "a" });
  for (const host of [a, ...others.map((name) => hostOf(bench, name))]) await host.join();
  const jobTemplate = { image: IMAGE, ...spec };
  if (policy === undefined)
    await mesh.createJob("default", { kind: "Job", name: "j", ...jobTemplate });
  else {
    const cronJob = { name: "s", schedule: "0 3 * * *", concurrencyPolicy: policy, jobTemplate };
    await mesh.createCronJob("default", { kind: "CronJob", ...cronJob } as never);
    await mesh.triggerCronJob("default", "s", { id: "t" });
  }
  const [task] = await a.tasks();
  if (task === undefined) throw new Error("no task");
  await a.report(task.taskId, { status: "running" });
  const state = async (on: Bench = bench) => (await on.mesh.job("default", task.jobId)).state;
  return { ...bench, a, task, state, status: async () => (await state()).job.status };
}

describe("an agent keeps a task in an outage (S4)", () => {
  const claim = { volumeClaims: [{ claim: "data", target: "/data" }] };
  const failsIfLost = { failurePolicy: { rules: [{ action: "Fail", onReasons: ["nodeLost"] }] } };
  it.each<[string, boolean, object, string[], string?]>([
    ["without retries", true, {}, ["b"]],
    ["with a retry", false, RETRY, ["b"]],
    ["with a retry, on the only node", true, RETRY, []],
    ["with a retry that is placed on its node", true, { ...RETRY, ...ON_A }, ["b"]],
    ["with a retry and a volume claim", true, { ...RETRY, ...claim }, ["b"]],
    ["whose loss is final", true, { ...RETRY, ...failsIfLost }, ["b"]],
    [
      "whose timeout is not",
      false,
      { ...RETRY, ...failsIfLost, attemptDeadlineSeconds: 60 },
      ["b"],
    ],
    ["of a schedule under Allow", true, {}, ["b"], "Allow"],
    ["of a schedule under Forbid", false, {}, ["b"], "Forbid"],
    ["of a schedule under Forbid that is placed on its node", true, ON_A, ["b"], "Forbid"],
  ])("%s: %s", async (_, isIrreplaceable, spec, others, policy) => {
    expect((await running(spec, others, policy)).task.isIrreplaceable === true).toBe(
      isIrreplaceable,
    );
  });

  it("once its schedule is deleted", async () => {
    const { mesh, a } = await running({}, ["b"], "Forbid");
    await mesh.deleteCronJob("default", "s");
    expect(await a.tasks()).toMatchObject([{ isIrreplaceable: true }]);
  });
});

describe("a task whose successor could run only on its lost node (S4)", () => {
  it.each([
    ["a retry", RETRY, undefined],
    ["the next run", {}, "Forbid"],
  ])("runs on instead of %s", async (_, spec, policy) => {
    const { a, task, advance, state, mesh } = await running(spec, [], policy);
    await advance(20 * MINUTE);
    expect((await mesh.tasks("default"))[0]?.message).toContain("node a sends no heartbeat");
    await a.beat();
    expect(await a.tasks()).toMatchObject([{ taskId: task.taskId, desiredStatus: "running" }]);
    await a.report(task.taskId, { status: "stopped", exitCode: 0 });
    expect(await state()).toMatchObject({ job: { status: "succeeded" }, tasks: [{}] });
  });

  it("is not retried on a node that joins unknown to its agent, until it is removed", async () => {
    const bench = await running(RETRY, []);
    const b = hostOf(bench, "b");
    await bench.advance(SECOND);
    await b.join();
    await bench.advance(10 * MINUTE);
    await b.beat();
    expect(await b.tasks()).toEqual([]);
    await bench.mesh.removeNode("a");
    expect(await b.tasks()).toMatchObject([{ attempt: 2 }]);
  });

  it("is retried on a node that its agent has confirmed", async () => {
    const bench = await running(RETRY, []);
    const { mesh, fleet, advance } = bench;
    const b = hostOf(bench, "b");
    const before = await mesh.poll({ node: "a" });
    await advance(SECOND);
    const { nodesVersion } = before;
    const waiting = mesh.poll({ node: "a", generation: 1, isCurrent: true, nodesVersion });
    await untilWaiting(fleet);
    await b.join();
    expect((await waiting).nodesVersion).toBe(bench.clock.now());
    const after = await mesh.poll({ node: "a", nodesVersion });
    expect(after.tasks.map(({ isIrreplaceable }) => isIrreplaceable)).toEqual([undefined]);
    await mesh.poll({ node: "a", nodesVersion: after.nodesVersion });
    await advance(300 * SECOND);
    await b.beat();
    expect(await b.tasks()).toMatchObject([{ attempt: 2 }]);
  });

  it("is retried when a new agent without its journal takes the node over", async () => {
    const { mesh, advance } = await running(RETRY, []);
    await advance(300 * SECOND);
    await mesh.register({ ...nodeRequest("a"), agentId: "new", startedTasks: [] });
    expect((await mesh.poll({ node: "a", agentId: "new" })).tasks).toMatchObject([{ attempt: 2 }]);
  });

  it("fails at its deadline", async () => {
    const { advance, state } = await running({ ...RETRY, activeDeadlineSeconds: 900 }, []);
    await advance(16 * MINUTE);
    expect((await state()).job).toMatchObject({ status: "failed", reason: "deadlineExceeded" });
  });
});

describe.each([undefined, "Allow"])("a Job that failed with its node, policy %s (S4)", (policy) => {
  async function lost() {
    const file = join(temporaryFolder(), "state.db");
    const bench = await running({}, ["b"], policy, file);
    const before = await bench.state();
    await bench.advance(300 * SECOND);
    expect(await bench.status()).toBe("failed");
    return { ...bench, before, file };
  }

  it("runs again as before when its agent still has the task, also after a restart", async () => {
    const { task, before, state, stop, file, clock } = await lost();
    await stop();
    clock.pass(HOUR);
    const next = await startBench({ file, clock, settings });
    const { tasks } = await next.mesh.poll({ node: "a", liveTasks: [task.taskId] });
    expect([tasks, await state(next)]).toEqual([[task], before]);
    await next.mesh.cancelJob("default", task.jobId);
    expect(await hostOf(next).tasks()).toMatchObject([{ desiredStatus: "removed" }]);
  });

  it.each([
    [0, "succeeded"],
    [3, "failed"],
  ])("takes the exit code %i that arrives late", async (exitCode, status) => {
    const { a, task, state, mesh } = await lost();
    await a.report(task.taskId, { status: "stopped", exitCode });
    expect((await state()).job).toMatchObject({ status, lastExitCode: exitCode });
    if (policy) expect(await mesh.runs({ schedule: "s" })).toMatchObject([{ jobStatus: status }]);
  });

  it("is rerun only once its node is removed", async () => {
    const { task, mesh } = await lost();
    const { error } = await refusalOf(mesh.rerun("default", task.jobId));
    expect(error.code).toBe("job.maybe-running");
    await mesh.removeNode("a");
    expect((await mesh.rerun("default", task.jobId)).jobId).not.toBe(task.jobId);
  });

  it("stays failed if its agent has stopped it, or another node names it", async () => {
    const { a, task, mesh, state } = await lost();
    const failed = await state();
    await a.report(task.taskId, { status: "failed", reason: "nodeLost" });
    await mesh.poll({ node: "b", liveTasks: [task.taskId] });
    expect(await state()).toEqual(failed);
  });
});

it("a lost Job stays failed once a new Job has its name (S4)", async () => {
  const { mesh, task, advance, state } = await running({}, []);
  await advance(300 * SECOND);
  await mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE });
  const { tasks } = await mesh.poll({ node: "a", liveTasks: [task.taskId] });
  expect([tasks, (await state()).job.status]).toEqual([[], "failed"]);
});

it("a standby node that reboots during the outage still takes the retry (S4)", async () => {
  const bench = await running(RETRY, ["b"]);
  await bench.advance(MINUTE);
  const { capacity, ...request } = nodeRequest("b");
  await bench.mesh.register({
    ...request,
    engine: { ...request.engine, version: "2" },
    capacity: { ...capacity, memoryBytes: capacity.memoryBytes - 4096 },
  });
  await bench.advance(4 * MINUTE);
  expect((await bench.state()).tasks).toMatchObject([{ failureReason: "nodeLost" }, {}]);
});

it("a node that joins after the clock was set back is new to the other agents (S4)", async () => {
  const bench = await running(RETRY, []);
  const { nodesVersion = Infinity } = await bench.mesh.poll({ node: "a" });
  bench.clock.step(-HOUR);
  await hostOf(bench, "b").join();
  expect((await bench.mesh.poll({ node: "a" })).nodesVersion).toBeGreaterThan(nodesVersion);
});

it("an event names a task that is stopped because the server lacks its Job (S4)", async () => {
  const bench = await running({}, []);
  await bench.mesh.poll({ node: "a", liveTasks: [bench.task.taskId, "default.gone.abc-1"] });
  await bench.settle();
  expect((await eventTypes(bench)).filter((type) => type === "node.task-unknown")).toHaveLength(1);
});
