import { LinkError } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { pause } from "../../src/runtime/clock.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import { createWorld, moduleOf, service, type World } from "../support/world.ts";

async function worldWith(options: Parameters<typeof createWorld>[0] = {}): Promise<World> {
  const world = createWorld({ now: "09:00:00", behave: () => ({}), ...options });
  await world.start();
  return world;
}

const t1 = assignment();
const t2 = assignment({ taskId: "t2" });
const startedTasks = (world: World) =>
  world.engine.stretches.map(({ spec }) => spec.environment.MESH_TASK_ID);
const running = (world: World) =>
  world.engine.stretches
    .filter(({ endedAt }) => endedAt === undefined)
    .map(({ spec }) => spec.environment.MESH_TASK_ID);

describe("a response to a poll", () => {
  it("that is not whole adds and stops what it names, and leaves all others alone", async () => {
    const world = await worldWith();
    world.server.setTasks([t1]);
    await world.until("09:00:01");
    world.server.setTasks([t1, t2]);
    await world.until("09:00:02");
    expect(world.server.responses.at(-1)).toMatchObject({ isWhole: false, tasks: [t2] });
    expect(running(world)).toEqual(["t1", "t2"]);
    world.server.setTasks([t1, { ...t2, desiredStatus: "removed" }]);
    await world.until("09:00:03");
    expect(running(world)).toEqual(["t1"]);
    expect(reportsOf(world, "t2").at(-1)).toEqual({ status: "removed" });
    expect(world.journal.task("t1")).toMatchObject({ phase: "running" });
  });

  it("that is lost is made up for at the next poll", async () => {
    const world = await worldWith();
    world.server.onNextResponse(() => Promise.reject(new LinkError("http://server", "hang up")));
    world.server.setTasks([t1]);
    await world.until("09:00:05");
    expect(world.server.responses.map(({ isWhole }) => isWhole)).toEqual([true, false, true]);
    expect(startedTasks(world)).toEqual(["t1"]);
  });

  it("is whole after a restart of the agent, which starts nothing twice", async () => {
    const world = await worldWith();
    world.server.setTasks([t1]);
    await world.until("09:00:05");
    world.kill();
    world.server.setTasks([t1, t2]);
    await world.start();
    await world.until("09:00:10");
    expect(world.server.responses.at(-1)).toMatchObject({ isWhole: true, tasks: [t1, t2] });
    expect(startedTasks(world)).toEqual(["t1", "t2"]);
  });

  it("is whole every minute or so, and ends tasks that the server has no more", async () => {
    const world = await worldWith();
    world.server.setTasks([t1, t2]);
    await world.until("09:00:05");
    world.server.setTasks([t1]);
    await world.until("09:00:30");
    expect(running(world)).toEqual(["t1", "t2"]);
    await world.until("09:01:30");
    expect(running(world)).toEqual(["t1"]);
  });

  it("that came without a lease is asked for again, and its task starts once there is one", async () => {
    const world = await worldWith({ leaseSeconds: 30 });
    const { client } = world.server;
    const { heartbeat } = client;
    const away = () => Promise.reject(new LinkError("http://server", "no response"));
    Object.assign(client, { heartbeat: away });
    await world.until("09:01:00");
    world.server.setTasks([t1]);
    await world.until("09:01:05");
    expect(startedTasks(world)).toEqual([]);
    Object.assign(client, { heartbeat });
    await world.until("09:01:40");
    expect(startedTasks(world)).toEqual(["t1"]);
  });

  it("names a task that is to stop once: the next poll says that it is stopping", async () => {
    const world = await worldWith({ behave: () => ({ ignoresStop: true }) });
    world.server.setTasks([t1]);
    await world.until("09:00:01");
    const before = world.server.responses.length;
    world.server.setTasks([{ ...t1, desiredStatus: "removed" }]);
    await world.until("09:00:09");
    expect(world.server.responses).toHaveLength(before + 1);
    await world.until("09:00:20");
    expect(reportsOf(world).at(-1)).toEqual({ status: "removed" });
  });

  it("does not bring a declaration again that the host refused", async () => {
    const world = await worldWith();
    await world.declare(moduleOf("kometa", service("kometa-web", { command: ["a\0"] })));
    await world.until("09:00:30");
    expect(world.server.lastStatus()?.problems).toHaveLength(1);
    const sent = world.server.responses.filter(({ declaration }) => declaration !== undefined);
    expect(sent).toHaveLength(1);
  });
});

describe("a task that has ended", () => {
  it("is forgotten soon after the server knows it, without a full response", async () => {
    const world = await worldWith({ behave: () => ({ afterMs: 1000 }) });
    world.server.setTasks([t1]);
    await world.until("09:00:03");
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
    world.server.setTasks([t1, t2]);
    await world.until("09:00:04");
    world.server.setTasks([t1, t2, assignment({ taskId: "t3" })]);
    await world.until("09:00:05");
    expect(world.server.responses.filter(({ isWhole }) => isWhole)).toHaveLength(1);
    expect(world.journal.task("t1")).toBeUndefined();
  });

  it("does not start again when a response is late that still lists it as running", async () => {
    const world = await worldWith({ behave: () => ({ afterMs: 1000 }) });
    world.server.setTasks([t1]);
    await world.until("09:00:00.500");
    // Written now, and on its way until the end of the task has long been acknowledged.
    world.server.onNextResponse(async () => {
      await pause(world.clock, 5000, new AbortController().signal);
      return { isWhole: true, tasks: [t1, t2] };
    });
    world.server.setTasks([t1, t2]);
    await world.until("09:00:03");
    expect(world.journal.task("t1")).toMatchObject({ endAcknowledged: true });
    await world.until("09:01:00");
    expect(startedTasks(world)).toEqual(["t1", "t2"]);
  });
});
