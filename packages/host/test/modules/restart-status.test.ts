import { describe, expect, it } from "vitest";
import { createWorld, moduleOf, runOnce, service, type World } from "../support/world.ts";

describe.each([true, false])("a restarted agent (engine available: %s)", (isAvailable) => {
  /** The values of `current` that the new agent reports in its first minute. */
  async function restart(world: World) {
    world.kill();
    world.engine.setAvailable(isAvailable);
    const earlier = world.server.statuses.length;
    await world.start();
    await world.clock.advance(60_000);
    return [...new Set(world.server.statuses.slice(earlier).map(({ status }) => status.current))];
  }

  it.each([
    ["has succeeded", true, { afterMs: 1000, exitCode: 0 }],
    ["keeps failing", false, { afterMs: 1000, exitCode: 1 }],
    ["is still running", false, {}],
  ])("whose step %s reports current: %s (A5)", async (_, isCurrent, behaviour) => {
    const world = createWorld({ behave: () => behaviour });
    await world.start();
    await world.declare(moduleOf("shop", runOnce()));
    await world.clock.advance(10_000);
    expect(await restart(world)).toEqual([isCurrent]);
  });

  it("is not current if a module that was once applied has failed since", async () => {
    let behaviour = {};
    const world = createWorld({ behave: () => behaviour });
    await world.start();
    await world.declare(moduleOf("shop", service()));
    world.kill();
    world.engine.restart();
    behaviour = { refused: "no such command" };
    await world.start();
    await world.clock.advance(10_000);
    expect(await restart(world)).toEqual([false]);
  });
});
