import { AGENT_PROTOCOL, type RegisterRequest } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { updateNode } from "../../src/nodes/registry.ts";
import {
  type Bench,
  eventTypes,
  hostOf,
  IMAGE,
  NOON,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
} from "../support/harness.ts";
import { send } from "../support/routes.ts";

const status = { generation: 1, applied: true, current: true, problems: [] };
const sender = { node: "a", agentId: "first" };
const outdated = { code: "agent.outdated", message: expect.stringContaining("upgrade the agent") };

const register = ({ mesh }: Bench, more: Partial<RegisterRequest> = {}) =>
  mesh.register({ ...nodeRequest("a"), ...sender, ...more });

const jobOf = async ({ mesh }: Bench, name: string) => (await mesh.job("default", name)).state.job;

function reportSuccess({ mesh }: Bench, taskId: string) {
  const report = { status: "stopped", exitCode: 0 } as const;
  return mesh.report({ ...sender, reports: [{ kind: "task", id: "r", at: NOON, taskId, report }] });
}

/** Node `a`, as a server of an earlier release stored it with this version and a task. */
async function storedNode(protocol: number) {
  const bench = await startBench({ settings: { disconnectToleranceSeconds: 60 } });
  await register(bench);
  await bench.mesh.createJob("default", { kind: "Job", name: "placed", image: IMAGE });
  const [task] = (await bench.mesh.poll(sender)).tasks;
  await updateNode(bench.fleet, "a", { protocol });
  return { bench, taskId: task?.taskId ?? expect.fail("no task") };
}

/** Repeats the refused registration, as an agent does. */
async function keepTrying(bench: Bench, seconds: number, more: Partial<RegisterRequest>) {
  for (let left = seconds; left > 0; left -= 10) {
    expect(await refusalOf(register(bench, more))).toMatchObject({ status: 409, error: outdated });
    await bench.advance(10 * SECOND);
  }
}

describe("an outdated agent", () => {
  it.each([undefined, 2, 7])("of protocol %s cannot register a node", async (protocol) => {
    const bench = await startBench();
    await keepTrying(bench, 10, { protocol });
    expect(await bench.mesh.nodes()).toEqual([]);
  });

  it("is refused on each route with a 404, which makes it keep its reports", async () => {
    const { bench, taskId } = await storedNode(6);
    const { mesh } = bench;
    await mesh.createJob("default", { kind: "Job", name: "waiting", image: IMAGE });
    const calls = [
      () => mesh.heartbeat({ ...sender, status }),
      () => mesh.poll(sender),
      () => mesh.poll({ ...sender, isCurrent: true }),
      () => reportSuccess(bench, taskId),
      () => mesh.sendOutput({ ...sender, pieces: [{ of: taskId, number: 0, at: 0, text: "x" }] }),
    ];
    for (const call of calls) {
      expect(await refusalOf(call())).toMatchObject({ status: 404, error: outdated });
    }
    const first = await send(bench, "POST /v1/agent/poll", { body: { node: "a", revision: "r" } });
    expect([first.statusCode, first.json()]).toMatchObject([404, { error: outdated }]);
    const other = hostOf(bench, "b");
    await other.join();
    expect(await other.tasks()).toMatchObject([{ jobName: "waiting", attempt: 1 }]);
  });

  it.each([
    ["was stored with its version", 6],
    ["had a current agent before a downgrade", AGENT_PROTOCOL],
  ])("is the visible cause, and loses no task, on a node that %s", async (_, stored) => {
    const { bench, taskId } = await storedNode(stored);
    const { mesh } = bench;
    await keepTrying(bench, 300, { protocol: 6 });
    const { message } = outdated;
    expect(await mesh.attention()).toMatchObject([{ node: "a", condition: "unhealthy", message }]);
    expect(await mesh.node("a")).toMatchObject({ ready: false, status: { unhealthy: message } });
    const events = (await eventTypes(bench)).filter((type) => type.startsWith("node."));
    expect(events).toEqual(["node.joined", "node.unhealthy"]);
    expect((await refusalOf(mesh.heartbeat({ ...sender, status }))).error).toMatchObject(outdated);

    await register(bench);
    await mesh.heartbeat({ ...sender, status });
    await reportSuccess(bench, taskId);
    expect(await jobOf(bench, "placed")).toMatchObject({ status: "succeeded", taskIds: [taskId] });
    expect(await mesh.attention()).toEqual([]);
  });

  it("holds its tasks only while it runs", async () => {
    const { bench } = await storedNode(6);
    await keepTrying(bench, 120, { protocol: 6 });
    await bench.advance(60 * SECOND);
    expect((await jobOf(bench, "placed")).status).toBe("failed");
  });

  it.each(["clone", undefined])(
    "with the id %s leaves a current agent's node alone",
    async (id) => {
      const { bench, taskId } = await storedNode(AGENT_PROTOCOL);
      await keepTrying(bench, 20, { protocol: 4, agentId: id });
      expect(await bench.mesh.attention()).toEqual([]);
      expect((await bench.mesh.poll(sender)).tasks).toMatchObject([{ taskId }]);
    },
  );

  it("gets the steps with secrets that its declaration lacked, once it is upgraded", async () => {
    const { bench } = await storedNode(5);
    const { mesh, fleet } = bench;
    const secrets = [{ name: "tracker", env: "TOKEN" }];
    const seed = { type: "container", name: "seed", image: IMAGE, "run-once": true } as const;
    const resources = [{ ...seed, secrets }];
    await mesh.applyModule({ kind: "Module", module: "shop", version: 1, resources });
    await mesh.assignModule("shop", "a");
    const { generation } = await mesh.node("a");
    const declaration = JSON.stringify({ node: "a", generation, modules: [] });
    await updateNode(fleet, "a", { declaration });
    await register(bench);
    expect(await mesh.poll({ ...sender, generation })).toMatchObject({
      declaration: { generation: generation + 1, modules: [{ module: "shop" }] },
      stepSecrets: { secrets: [{ name: "tracker" }] },
    });
  });
});
