import { expect, it } from "vitest";
import { assignment, reportsOf } from "../support/assignments.ts";
import type { Behaviour } from "../support/simulated-engine.ts";
import { createWorld } from "../support/world.ts";

async function cutOff(
  behaviour: Behaviour,
  tolerances: readonly (number | undefined)[],
  fields = {},
) {
  const lease = { leaseSeconds: 30, disconnectToleranceSeconds: 300 };
  const world = createWorld({ now: "09:00:00", behave: () => behaviour, ...lease });
  await world.start();
  world.server.setTasks(
    tolerances.map((disconnectToleranceSeconds, i) =>
      assignment({ taskId: `t${i + 1}`, disconnectToleranceSeconds, ...fields }),
    ),
  );
  await world.until("09:00:10");
  world.server.cut(true);
  return world;
}

it("a task that ends during an outage is reported as it ended (S4)", async () => {
  const world = await cutOff({ afterMs: 120_000, exitCode: 0 }, [undefined]);
  await world.until("09:04:00");
  world.server.cut(false);
  await world.until("09:04:03");
  expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
});

it.each([false, true])(
  "each task is gone when its tolerance ends (S4); restarted: %s",
  async (restarts) => {
    const world = await cutOff({ ignoresStop: true }, [undefined, 60, 600, 5]);
    const lastBeat = world.server.heartbeats.at(-1) ?? 0;
    if (restarts) {
      world.kill();
      await world.start();
    }
    await world.until("09:11:00");
    const seconds = world.engine.stretches.map(({ endedAt = 0 }) => (endedAt - lastBeat) / 1000);
    expect(seconds).toEqual([300, 60, 600, 30]);
  },
);

it("a running task takes the tolerance that the server sends later (S4)", async () => {
  const world = await cutOff({ ignoresStop: true }, [undefined]);
  world.server.setTasks([assignment({ disconnectToleranceSeconds: 60 })]);
  world.server.cut(false);
  await world.until("09:02:00");
  world.server.cut(true);
  await world.until("09:03:00");
  expect(world.engine.stretches[0]?.endedAt).toBeDefined();
});

it.each([false, true])(
  "an irreplaceable task outlasts any outage (S4); restarted: %s",
  async (restarts) => {
    const world = await cutOff({ afterMs: 3_600_000, exitCode: 0 }, [60], {
      isIrreplaceable: true,
    });
    if (restarts) {
      world.kill();
      await world.start();
    }
    await world.until("09:30:00");
    world.server.cut(false);
    await world.until("10:00:30");
    expect(reportsOf(world).at(-1)).toEqual({ status: "stopped", exitCode: 0 });
  },
);

it("a task is stopped once the server can replace it (S4)", async () => {
  const world = await cutOff({ ignoresStop: true }, [60], { isIrreplaceable: true });
  world.server.setTasks([assignment({ disconnectToleranceSeconds: 60 })]);
  world.server.cut(false);
  await world.until("09:02:00");
  world.server.cut(true);
  await world.until("09:03:00");
  expect(world.engine.stretches[0]?.endedAt).toBeDefined();
});
