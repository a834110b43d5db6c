// One stop is one SIGTERM, and then SIGKILL when its grace period ends.

import { expect, it } from "vitest";
import { assignment, reportsOf } from "../support/assignments.ts";
import { at, createWorld, moduleOf, outcomes, scheduled, type World } from "../support/world.ts";

const countTerms = ({ engine }: World): number =>
  engine.calls.filter(({ kind }) => kind === "stop").length;

/** A task that ignores SIGTERM, and was cancelled at 09:00:05 with two minutes of grace. */
async function cancelledTask(): Promise<World> {
  const world = createWorld({
    now: "09:00:00",
    behave: () => ({ ignoresStop: true }),
    settings: { stopGraceSeconds: 120 },
    leaseSeconds: 30,
  });
  await world.start();
  world.server.setTasks([assignment()]);
  await world.until("09:00:05");
  world.server.setTasks([assignment({ desiredStatus: "removed" })]);
  await world.until("09:00:06");
  return world;
}

/** An engine forgets a stop whose caller is gone, as raw-exec does. */
async function restart(world: World): Promise<void> {
  world.kill();
  world.engine.forgetStops();
  await world.start();
}

it.each([false, true])("a cancelled task gets one SIGTERM; restarted: %s", async (restarts) => {
  const world = await cancelledTask();
  await world.until("09:00:40");
  if (restarts) await restart(world);
  await world.until("09:04:00");
  expect(countTerms(world)).toBe(1);
  expect(world.engine.stretches[0]?.endedAt).toBe(at("09:02:05"));
  expect(reportsOf(world).at(-1)).toEqual({ status: "removed" });
});

it("a lost lease shortens the grace period without a second SIGTERM", async () => {
  const world = await cancelledTask();
  world.server.cut(true);
  const lastBeat = world.server.heartbeats.at(-1) ?? 0;
  await world.until("09:04:00");
  expect(countTerms(world)).toBe(1);
  expect(world.engine.stretches[0]?.endedAt).toBe(lastBeat + 30_000);
});

it("a task is stopped although its stop cannot be recorded", async () => {
  const world = createWorld({ now: "09:00:00", behave: () => ({}) });
  await world.start();
  world.server.setTasks([assignment()]);
  await world.until("09:00:05");
  const { putTask } = world.journal;
  world.journal.putTask = (task) => {
    if (task.stop !== undefined) throw new Error("the disk is full");
    putTask(task);
  };
  world.server.setTasks([assignment({ desiredStatus: "removed" })]);
  await world.until("09:00:06");
  expect(world.engine.stretches[0]?.endedAt).toBe(at("09:00:05"));
});

it("a module's run that is past its limit gets one SIGTERM across a restart", async () => {
  const world = createWorld({
    now: "08:59:30",
    behave: () => ({ ignoresStop: true }),
    settings: { stopGraceSeconds: 120, maxRunSeconds: 10 },
  });
  await world.start();
  await world.declare(moduleOf("kometa", scheduled("0 * * * *")));
  await world.until("09:00:40");
  await restart(world);
  await world.until("09:04:00");
  expect(countTerms(world)).toBe(1);
  expect(world.engine.stretches[0]?.endedAt).toBe(at("09:02:10"));
  expect(outcomes(world, "kometa-sync")).toEqual(["09:00 failed 137"]);
});
