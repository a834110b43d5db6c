import { expect, it } from "vitest";
import { runEnvironment } from "../src/internal.ts";
import { at } from "./atlas.ts";

const attempt = { name: "report", attempt: 2, runId: "j1", taskId: "t2", namespace: "default" };

it("an attempt gets its run, its number and its task (J12)", () => {
  expect(runEnvironment(attempt)).toEqual({
    MESH_NAME: "report",
    MESH_NAMESPACE: "default",
    MESH_RUN_ID: "j1",
    MESH_TASK_ID: "t2",
    MESH_ATTEMPT: "2",
  });
});

it("a run that stands for missed ones gets the first one and their count (D8)", () => {
  const standsFor = { firstAt: at("03:00"), lastAt: at("08:00"), count: 6, countIsExact: true };
  expect(runEnvironment({ ...attempt, scheduledAt: at("09:00"), standsFor })).toMatchObject({
    MESH_SCHEDULED_AT: "2026-10-13T09:00:00Z",
    MESH_MISSED_SINCE: "2026-10-13T03:00:00Z",
    MESH_MISSED_COUNT: "6",
  });
});

it("work that is no Job gets what it has: a module, and no task or namespace (J12)", () => {
  const facts = {
    name: "kometa-sync",
    attempt: 1,
    runId: "n1.kometa.kometa-sync",
    module: "kometa",
  };
  expect(runEnvironment({ ...facts, scheduledAt: at("03:00") })).toEqual({
    MESH_NAME: "kometa-sync",
    MESH_ATTEMPT: "1",
    MESH_RUN_ID: "n1.kometa.kometa-sync",
    MESH_SCHEDULED_AT: "2026-10-13T03:00:00Z",
    MESH_MODULE: "kometa",
  });
  expect(runEnvironment({ name: "kometa-web", attempt: 1 })).toEqual({
    MESH_NAME: "kometa-web",
    MESH_ATTEMPT: "1",
  });
});
