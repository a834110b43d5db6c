import { afterAll, beforeAll, expect, it } from "vitest";
import { eventually, type LabNode, startWorld, type World, watchEngine } from "../src/index.ts";
import { onEngine, release, services, shell, untilReleased } from "./scenario.ts";

onEngine("an agent that was killed finds its tasks again", () => {
  let world: World;
  let node: LabNode;

  beforeAll(async () => {
    world = await startWorld(services);
    node = await world.addNode("ams");
  });

  afterAll(() => world?.stop());

  /** Applies a Job and waits until its only task runs; `line` runs after `releaseTask`. */
  async function start(name: string, line: string): Promise<string> {
    const command = shell(`${untilReleased}; ${line}`);
    await world.apply(`{ name: ${name}, image: "${world.image}", command: ${command} }`);
    return eventually("the running task", async () => {
      const { state } = await world.client.job("default", name);
      return state.job.status === "running" ? state.tasks[0]?.id : undefined;
    });
  }

  async function endOf(name: string) {
    return eventually("the end of the Job", async () => {
      const { state } = await world.client.job("default", name);
      return ["succeeded", "failed"].includes(state.job.status) ? state : undefined;
    });
  }

  const containerOf = async (taskId: string) =>
    (await world.containers({ "mesh.taskId": taskId }))[0];

  async function releaseTask(taskId: string): Promise<void> {
    await release(world, await eventually("the container", () => containerOf(taskId)));
  }

  it("one that exits 5 meanwhile is reported once, then removed (A7, A8)", async () => {
    const watch = await watchEngine(world.docker, { "mesh.kind": "task" });
    const taskId = await start("exits-5", "exit 5");
    await node.agent.kill();
    await releaseTask(taskId);
    await eventually("the exit of the container", async () => {
      const container = await containerOf(taskId);
      return container?.State.Status === "exited" ? true : undefined;
    });
    await node.agent.start();
    const { job, tasks } = await endOf("exits-5");
    expect(job).toMatchObject({ status: "failed", attempts: 1, lastExitCode: 5 });
    expect(tasks).toMatchObject([{ id: taskId, actualStatus: "stopped", exitCode: 5 }]);
    await eventually("the removal of the container", async () =>
      (await containerOf(taskId)) === undefined ? true : undefined,
    );
    const seen = () => watch.seen().filter((e) => e.labels["mesh.taskId"] === taskId);
    await eventually("the event of the removal", async () =>
      seen().find(({ action }) => action === "destroy"),
    );
    expect(seen().map(({ action }) => action)).toEqual(["create", "start", "die", "destroy"]);
    expect(await endingsTold("exits-5")).toBe(1);
    await watch.stop();
  });

  it("one that still runs is adopted, not started again (A7)", async () => {
    const watch = await watchEngine(world.docker, { "mesh.kind": "task" });
    const taskId = await start("still-runs", "exit 0");
    await node.agent.kill();
    await node.agent.start();
    // An agent takes new work only after it has recovered its tasks.
    const later = { kind: "Job", name: "later", image: world.image, command: ["true"] } as const;
    await world.client.createJob("default", later);
    await endOf("later");
    expect((await containerOf(taskId))?.State.Running).toBe(true);
    await releaseTask(taskId);
    const { job } = await endOf("still-runs");
    expect(job).toMatchObject({ status: "succeeded", attempts: 1 });
    const seen = () => watch.seen().filter(({ labels }) => labels["mesh.taskId"] === taskId);
    await eventually("the event of the exit", async () =>
      seen().find(({ action }) => action === "die"),
    );
    const starts = seen().filter(({ action }) => action === "start");
    expect(starts).toHaveLength(1);
    await watch.stop();
  });

  /** How often the server has reported that this Job failed: once for a report that came once. */
  async function endingsTold(name: string): Promise<number> {
    const events = await world.client.events({ after: 0, limit: 500 });
    return events.filter((e) => e.type === "job.failed" && e.subject.name === name).length;
  }
});
