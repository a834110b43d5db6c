import { describe, expect, it } from "vitest";
import { listProblems } from "../../src/problems/list.ts";
import { eventTypes, hostOf, IMAGE, onlyTask, SECOND, startBench } from "../support/harness.ts";

const STOPPED = "docker is not available";
const NOT_STARTED = { status: "failed", reason: "engineError", message: STOPPED } as const;

async function twoNodes(spec: object = {}) {
  const bench = await startBench();
  const [a, b] = [hostOf(bench, "a"), hostOf(bench, "b")];
  for (const host of [a, b]) await host.join();
  await bench.mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec });
  const breakNode = async (node: string) => {
    const status = { generation: 1, applied: true, current: true, problems: [] };
    await bench.mesh.heartbeat({ node, status: { ...status, unhealthy: STOPPED } });
    await bench.settle();
  };
  const job = async () => (await bench.mesh.job("default", "j")).state.job;
  return { ...bench, bench, a, b, breakNode, job };
}

describe("an unhealthy node", () => {
  it("gets no task until it reports that it has recovered", async () => {
    const { a, breakNode, mesh, bench } = await twoNodes();
    await breakNode("a");
    await a.join();
    expect(await a.tasks()).toEqual([]);
    expect(await mesh.node("a")).toMatchObject({ ready: false, status: { unhealthy: STOPPED } });
    await a.beat();
    expect(await a.tasks()).toHaveLength(1);
    expect((await mesh.node("a")).ready).toBe(true);
    const events = (await eventTypes(bench)).filter((type) => type.endsWith("healthy"));
    expect(events).toEqual(["node.unhealthy", "node.healthy"]);
  });

  it("keeps the task that it runs", async () => {
    const { a, breakNode, advance, job } = await twoNodes();
    await a.report(await onlyTask(a), { status: "running" });
    for (let i = 0; i < 4; i += 1) await breakNode("a").then(() => advance(20 * SECOND));
    expect(await job()).toMatchObject({ status: "running", attempts: 1 });
  });

  it("is named in status and metrics, since its first report", async () => {
    const { breakNode, fleet, clock, app } = await twoNodes();
    const firstAt = new Date(clock.now()).toISOString();
    await breakNode("a");
    clock.pass(5 * SECOND);
    await breakNode("a");
    expect(await listProblems(fleet)).toMatchObject([
      { kind: "node", condition: "unhealthy", node: "a", message: STOPPED, firstAt },
    ]);
    const { body } = await app.inject({ url: "/metrics", headers: { host: "127.0.0.1" } });
    expect(body).toContain('mesh_problems{kind="unhealthy",namespace="",name="a"} 1');
    expect(body).toContain('mesh_nodes{state="unhealthy"} 1');
  });
});

describe("a start that fails because of the node", () => {
  it("costs no retry, and the next attempt runs elsewhere", async () => {
    const { a, b, job } = await twoNodes();
    await a.report(await onlyTask(a), NOT_STARTED);
    expect(await a.tasks()).toEqual([]);
    await b.report(await onlyTask(b), { status: "stopped", exitCode: 0 });
    expect(await job()).toMatchObject({ status: "succeeded", attempts: 1 });
  });

  it("counts if the task had started", async () => {
    const { a, job } = await twoNodes();
    const taskId = await onlyTask(a);
    await a.report(taskId, { status: "running" });
    await a.report(taskId, NOT_STARTED);
    expect((await job()).status).toBe("failed");
  });
});

describe("a retry returns to the node on which it failed", () => {
  const failOnA = async (spec: object = {}) => {
    const world = await twoNodes({ backoffLimit: 1, ...spec });
    await world.a.report(await onlyTask(world.a), { status: "stopped", exitCode: 1 });
    return world;
  };

  it("after the other node has not asked for work in time", async () => {
    const { a, advance } = await failOnA();
    await advance(SECOND);
    expect(await a.tasks()).toEqual([]);
    await advance(SECOND);
    expect(await a.tasks()).toHaveLength(1);
  });

  it("at once if the other node is unhealthy", async () => {
    const { a, breakNode } = await failOnA();
    await breakNode("b");
    expect(await a.tasks()).toHaveLength(1);
  });

  it("at once if its claim is there", async () => {
    const { a } = await failOnA({ volumeClaims: [{ claim: "data", target: "/data" }] });
    expect(await a.tasks()).toHaveLength(1);
  });
});
