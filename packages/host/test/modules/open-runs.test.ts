import { describe, expect, it } from "vitest";
import { at, createWorld, moduleOf, outcomes, scheduled } from "../support/world.ts";

const occurrenceAt = at("12:10");
const run = {
  module: "kometa",
  container: "kometa-sync",
  runId: "n1.kometa.kometa-sync-202610131210",
  occurrenceAt,
  startedAt: occurrenceAt,
};

async function running() {
  const world = createWorld({ behave: () => ({ afterMs: 120_000, exitCode: 3 }) });
  await world.start();
  await world.declare(moduleOf("kometa", scheduled("10 12 * * *")));
  await world.until("12:10:05");
  return world;
}

describe("a run that the server believes active", () => {
  it("is left alone while it is", async () => {
    const world = await running();
    world.server.setOpenRuns([run]);
    await world.until("12:11:30");
    expect(outcomes(world, "kometa-sync")).toEqual([]);
  });

  it("has its real end reported once more after each restore", async () => {
    const world = await running();
    await world.until("12:13");
    for (const [time, openRuns] of [
      ["12:15", [run]],
      ["12:17", []],
      ["12:19", [run]],
    ] as const) {
      world.server.setOpenRuns([...openRuns]);
      await world.until(time);
    }
    const ends = world.server
      .reports()
      .filter((one) => one.kind === "run" && "finishedAt" in one.record);
    expect(ends).toMatchObject(Array(3).fill({ record: { runId: run.runId, exitCode: 3 } }));
  });

  it("fails for an unknown reason if the journal has nothing about it", async () => {
    const world = createWorld({ now: "12:20" });
    world.server.setOpenRuns([run]);
    await world.start();
    await world.until("12:22");
    expect(world.server.reports()).toMatchObject([
      { record: { runId: run.runId, outcome: "failed", reason: "unknown" } },
    ]);
  });
});
