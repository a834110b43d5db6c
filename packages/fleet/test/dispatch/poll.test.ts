import { expect, it, onTestFinished } from "vitest";
import { IMAGE, onlyTask, withHost } from "../support/harness.ts";

it.each([
  [{ status: "running" }, 0],
  [{ status: "stopped", exitCode: 0 }, 1],
  [{ status: "stopped", exitCode: 1 }, 1],
  [{ status: "failed", reason: "outOfMemory" }, 1],
] as const)(
  "the report %j wakes placement %i times, for the room it frees",
  async (report, count) => {
    const { mesh, fleet, host } = await withHost();
    await mesh.createJob("default", { kind: "Job", name: "one", image: IMAGE, backoffLimit: 0 });
    const taskId = await onlyTask(host);
    const topics: string[] = [];
    onTestFinished(fleet.scheduler.subscribe((topic) => topics.push(topic)));
    await host.report(taskId, report);
    expect(topics.filter((topic) => topic === "jobs")).toHaveLength(count);
  },
);
