import type { TaskAssignment } from "@mesh/protocol";
import { IMAGE, type World } from "./world.ts";

/** A task as the server lists it. */
export function assignment(more: Partial<TaskAssignment> = {}, work: object = {}): TaskAssignment {
  return {
    taskId: "t1",
    jobId: "j1",
    jobName: "atlas-report",
    namespace: "default",
    attempt: 1,
    desiredStatus: "running",
    work: {
      image: IMAGE,
      command: ["report"],
      cpuMillicores: 100,
      memoryBytes: 128 * 1024 * 1024,
      ...work,
    },
    ...more,
  };
}

/** The reports of a task that the server received, in order, each once. */
export function reportsOf(world: World, taskId = "t1") {
  return world.server
    .reports()
    .flatMap((one) => (one.kind === "task" && one.taskId === taskId ? [one.report] : []));
}
