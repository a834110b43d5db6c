import { describe, expect, it } from "vitest";
import { createServerClock } from "../../src/server/server-clock.ts";
import { assignment } from "../support/assignments.ts";
import { createWorld, type World } from "../support/world.ts";

const HOUR = 3_600_000;
/** The server's clock has nothing to do with the node's. */
const START = 1_000_000;

/** A task that starts at `START`, and exits with 0 after 4 s. */
async function running(nextDeadlineAt?: number) {
  const world = createWorld({ behave: () => ({ afterMs: 4000, exitCode: 0 }) });
  world.server.tellTime(START, nextDeadlineAt);
  await world.start();
  world.server.setTasks([assignment()]);
  await world.clock.advance(1000);
  return world;
}

const reported = ({ server }: World) =>
  server
    .reports()
    .flatMap((one) => (one.kind === "task" ? [[one.report.status, one.serverTime]] : []));

const IN_TIME = [
  ["running", START],
  ["stopped", START + 4000],
];

describe.each([
  ["no step", 0, 0],
  ["a step forward during the run", HOUR, 0],
  ["a step back during the run", -HOUR, 0],
  ["a step forward after the run", 0, HOUR],
  ["a step back after the run", 0, -HOUR],
])("with %s of the wall clock, a report says when its task ended", (_, during, after) => {
  async function away({ clock }: World, ms: number) {
    clock.step(during);
    await clock.advance(10_000);
    clock.step(after);
    await clock.advance(ms);
  }

  it("after a cut link", async () => {
    const world = await running();
    world.server.cut(true);
    await away(world, 10_000);
    world.server.cut(false);
    await world.clock.advance(3000);
    expect(reported(world)).toEqual(IN_TIME);
  });

  it.each([10_000, 100_000])("after %i ms more without an agent or a server", async (ms) => {
    const world = await running();
    world.kill();
    world.server.cut(true);
    await away(world, ms);
    await world.start();
    world.server.cut(false);
    await world.clock.advance(3000);
    expect(reported(world)).toEqual(IN_TIME);
  });
});

it("a heartbeat names a task from its exit until the server has its end", async () => {
  const world = await running();
  const { server, clock } = world;
  server.deafen(true);
  await clock.advance(10_000);
  server.deafen(false);
  await clock.advance(5000);
  expect(
    server.heartbeatRequests.map((one) => [one.serverTime, one.endingTasks]).slice(-3),
  ).toEqual([
    [START, []],
    [START + 7500, ["t1"]],
    [START + 15_000, []],
  ]);
});

it("the first heartbeat after a restart names a task that has exited meanwhile", async () => {
  const world = await running();
  world.kill();
  await world.clock.advance(10_000);
  const before = world.server.heartbeatRequests.length;
  await world.start();
  expect(world.server.heartbeatRequests[before]?.endingTasks).toEqual(["t1"]);
});

it("a heartbeat is sent at a deadline, and when a task with a near one arrives", async () => {
  const { server, clock } = await running(START + 2500);
  await clock.advance(2000);
  server.setTasks([assignment(), assignment({ taskId: "t2", isDeadlineNear: true })]);
  await clock.advance(100);
  const times = server.heartbeatRequests.map(({ serverTime }) => serverTime);
  expect([...new Set(times)]).toEqual([START, START + 2500, START + 3000]);
});

it("a slow response does not move the server's clock back", async () => {
  const { clock } = createWorld();
  const serverClock = createServerClock(clock);
  serverClock.set(START, 0);
  await clock.advance(9000);
  serverClock.set(START + 1000, 1000);
  expect(serverClock.now()).toBe(START + 9000);
  serverClock.set(START - HOUR, 9000);
  expect(serverClock.now()).toBe(START - HOUR);
});

it("a task whose end the engine cannot confirm holds its deadline up for a minute", async () => {
  const world = await running();
  Object.assign(world.engine, { wasInterrupted: () => new Promise(() => {}) });
  const named = () => world.server.heartbeatRequests.at(-1)?.endingTasks;
  await world.clock.advance(55_000);
  expect(named()).toEqual(["t1"]);
  await world.clock.advance(20_000);
  expect(named()).toEqual([]);
});

it("an agent that was frozen vouches for no task until its next heartbeat", async () => {
  const world = createWorld({ behave: () => ({ afterMs: HOUR, exitCode: 0 }) });
  const { server, clock } = world;
  server.tellTime(START);
  await world.start();
  server.setTasks([assignment()]);
  await clock.advance(1000);
  // Time passes, and no timer fires.
  const { elapsed } = clock;
  clock.elapsed = () => elapsed() + 18_000;
  const before = server.heartbeatRequests.length;
  await clock.advance(8000);
  const named = server.heartbeatRequests.slice(before).map(({ endingTasks }) => endingTasks);
  expect(named).toEqual([["t1"], []]);
});
