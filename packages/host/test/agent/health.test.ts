import { describe, expect, it } from "vitest";
import { diskCheck } from "../../src/agent/health.ts";
import { EngineError } from "../../src/engine/errors.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import { createWorld, type World } from "../support/world.ts";

const HANDED_BACK = [{ status: "failed", reason: "engineError" }];

async function started(options: Parameters<typeof createWorld>[0] = {}) {
  const world = createWorld({ now: "09:00:00", ...options });
  await world.start();
  return world;
}

const unhealthy = (world: World) => world.server.lastStatus()?.unhealthy;

/** Holds these calls of the engine until the returned function is called. */
function freeze({ engine }: World, ...calls: ("list" | "create" | "start" | "inspect")[]) {
  const { promise: thawed, resolve: thaw } = Promise.withResolvers<void>();
  for (const name of calls) {
    const call = engine[name] as (argument: unknown) => Promise<unknown>;
    Object.assign(engine, { [name]: (argument: unknown) => thawed.then(() => call(argument)) });
  }
  return thaw;
}

describe("a stopped engine", () => {
  it("is reported within seconds, and so is its return", async () => {
    const world = await started();
    world.engine.setAvailable(false);
    await world.until("09:00:04");
    expect(unhealthy(world)).toMatch(/^simulated is not available/);
    world.engine.setAvailable(true);
    await world.until("09:00:07");
    expect(unhealthy(world)).toBeUndefined();
    world.server.setTasks([assignment()]);
    await world.until("09:00:10");
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  });

  it("is reported at once when a start meets it", async () => {
    const world = await started();
    world.engine.setAvailable(false);
    world.server.setTasks([assignment()]);
    await world.until("09:00:01");
    expect(reportsOf(world)).toMatchObject(HANDED_BACK);
    expect(unhealthy(world)).toBeDefined();
  });
});

describe("a frozen engine", () => {
  it.each(["create", "inspect"] as const)("loses the task that waits for %s", async (call) => {
    const world = await started();
    const thaw = freeze(world, "list", call);
    world.server.setTasks([assignment()]);
    await world.until("09:00:14");
    expect(unhealthy(world)).toBe("simulated does not respond in 10 s");
    expect(reportsOf(world)).toMatchObject(HANDED_BACK);
    thaw();
    await world.until("09:00:30");
    expect([unhealthy(world), world.engine.stretches, world.engine.containers.size]).toEqual([
      undefined,
      [],
      0,
    ]);
  });

  it("keeps a task whose start it has been asked for", async () => {
    const world = await started();
    const thaw = freeze(world, "list", "start");
    world.server.setTasks([assignment()]);
    await world.until("09:00:30");
    expect(reportsOf(world)).toEqual([]);
    thaw();
    await world.until("09:00:35");
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  });
});

describe("an engine that refuses a start", () => {
  async function refusing(probeStart: () => Promise<void>) {
    const world = createWorld({ now: "09:00:00" });
    const start = () => Promise.reject(new EngineError("refused", "no runtime"));
    Object.assign(world.engine, { start, probeStart });
    await world.start();
    world.server.setTasks([assignment()]);
    await world.until("09:00:01");
    expect(reportsOf(world)).toMatchObject(HANDED_BACK);
    return world;
  }

  it("is unhealthy until a probe starts, and is probed less and less often", async () => {
    let [probes, isBroken] = [0, true];
    const world = await refusing(async () => {
      probes += 1;
      if (isBroken) throw new Error("no runtime");
    });
    expect(unhealthy(world)).toBe("simulated cannot start containers: no runtime");
    await world.until("09:02:00");
    expect([probes, unhealthy(world)]).toEqual([8, expect.any(String)]);
    isBroken = false;
    await world.until("09:05:00");
    expect([probes, unhealthy(world)]).toEqual([9, undefined]);
  });

  it("is probed even if its message blames the Job", async () => {
    const world = createWorld({ now: "09:00:00" });
    const start = () => Promise.reject(new EngineError("neverStarted", "cannot mount"));
    Object.assign(world.engine, { start, probeStart: start });
    await world.start();
    world.server.setTasks([assignment()]);
    await world.until("09:00:01");
    expect(unhealthy(world)).toBe("simulated cannot start containers: cannot mount");
  });

  it("stays healthy if it starts the probe", async () => {
    expect(unhealthy(await refusing(async () => undefined))).toBeUndefined();
  });
});

it("a run that reaches its node too late is handed back, unless it has begun", async () => {
  const world = await started();
  const [begun, late] = [assignment({ taskId: "begun" }), assignment({ taskId: "late" })];
  world.server.setTasks([begun]);
  await world.until("09:00:01");
  world.server.setTasks([begun, late].map((task) => ({ ...task, isLate: true })));
  await world.until("09:00:02");
  expect(reportsOf(world, "late")).toMatchObject(HANDED_BACK);
  expect(reportsOf(world, "begun")).not.toContainEqual(expect.objectContaining(HANDED_BACK[0]));
});

describe("a full disk", () => {
  it("is predicted for a write that does not fit", () => {
    const check = diskCheck([import.meta.dirname]);
    expect([check(false, 1), check(false, 2 ** 60)]).toEqual([
      undefined,
      expect.stringContaining("is full"),
    ]);
  });

  it("starts no task, and lets a running one finish", async () => {
    let problem: string | undefined;
    const behave = () => ({ afterMs: 10_000, exitCode: 0 });
    const world = await started({ checkDisks: () => problem, behave });
    world.server.setTasks([assignment()]);
    await world.until("09:00:01");
    problem = "the disk is full";
    await world.until("09:00:05");
    world.server.setTasks([assignment(), assignment({ taskId: "t2" })]);
    await world.until("09:00:15");
    expect(unhealthy(world)).toBe(problem);
    expect(reportsOf(world, "t2")).toMatchObject([{ ...HANDED_BACK[0], message: problem }]);
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  });

  it.each([
    ["write /var/lib/docker/tmp/layer: no space left on device", "engineError"],
    ["manifest unknown", "neverStarted"],
  ])("a pull that fails with %j is %s", async (message, reason) => {
    const world = await started({ pullFailure: () => message });
    world.server.setTasks([assignment()]);
    await world.until("09:00:05");
    expect(reportsOf(world)).toMatchObject([{ reason }]);
  });
});
