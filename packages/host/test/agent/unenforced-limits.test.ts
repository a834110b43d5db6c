import { UNENFORCED_LABEL } from "@mesh/protocol";
import { expect, it } from "vitest";
import { unenforcedLimitsIn } from "../../src/engine/docker/detect.ts";
import type { LimitKind } from "../../src/engine/engine.ts";
import { assignment } from "../support/assignments.ts";
import { createWorld, IMAGE, moduleOf, service } from "../support/world.ts";

/** A host whose engine cannot enforce `state.unenforced`, and the label of each registration. */
async function started(unenforced: LimitKind[], options: Parameters<typeof createWorld>[0] = {}) {
  const world = createWorld({ now: "09:00:00", ...options });
  const state = { unenforced };
  Object.assign(world.engine, { unenforcedLimits: async () => state.unenforced });
  const labels: (string | undefined)[] = [];
  const { register } = world.server.client;
  world.server.client.register = (request) => {
    labels.push(request.labels[UNENFORCED_LABEL]);
    return register(request);
  };
  await world.start();
  await world.until("09:00:05");
  return { world, state, labels };
}

it.each([
  [{ CpuCfsQuota: true, MemoryLimit: true, PidsLimit: true }, []],
  [{ CpuCfsQuota: true, MemoryLimit: false, PidsLimit: true }, ["memory"]],
  [{ CpuCfsQuota: false, MemoryLimit: true, PidsLimit: false }, ["cpu", "pids"]],
  [{}, []],
])("Docker with %j cannot enforce %j", (info, expected) => {
  expect(unenforcedLimitsIn(info)).toEqual(expected);
});

it("the node stays healthy, and registers again whenever the limits change", async () => {
  const { world, state, labels } = await started(["cpu", "memory"]);
  expect(world.server.lastStatus()?.unhealthy).toBeUndefined();
  state.unenforced = ["cpu"];
  world.engine.setAvailable(false);
  await world.until("09:00:10");
  world.engine.setAvailable(true);
  await world.until("09:00:15");
  expect(labels.at(-1)).toBe("cpu");
  state.unenforced = [];
  await world.until("09:05:00");
  expect(labels).toEqual([undefined, "cpu,memory", "cpu", undefined]);
});

it("work that is already here runs without the cpu limit that the engine would refuse", async () => {
  const { world } = await started(["cpu"], { behave: () => ({ afterMs: 60_000, exitCode: 0 }) });
  world.server.setTasks([assignment()]);
  await world.declare(
    moduleOf("app", { type: "container", name: "web", image: IMAGE, resources: { cpu: "500m" } }),
  );
  await world.until("09:00:10");
  const limits = world.engine.stretches.map(({ spec }) => spec.cpuMillicores);
  expect(limits).toEqual(["none", "none"]);
});

it("a maximum of the host that the engine cannot enforce makes the node unhealthy (R7)", async () => {
  const defaults = { cpuMillicores: 500, memoryBytes: "none", pids: 256 } as const;
  const { world, state } = await started(["cpu"], { settings: { defaults } });
  expect(world.server.lastStatus()?.unhealthy).toMatch(/cannot enforce bound.maximum.cpu; /);
  await world.declare(moduleOf("app", service()));
  expect(world.engine.stretches.map(({ spec }) => spec.cpuMillicores)).toEqual([500]);
  state.unenforced = ["memory"];
  await world.until("09:01:10");
  expect(world.server.lastStatus()?.unhealthy).toBeUndefined();
});
