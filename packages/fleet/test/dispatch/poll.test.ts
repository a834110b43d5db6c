import { expect, it, onTestFinished } from "vitest";
import { hostOf, IMAGE, onlyTask, startBench, withHost } from "../support/harness.ts";

it("an agent of the first release gets all that its node should have, when that changes", async () => {
  const bench = await startBench();
  const host = hostOf(bench);
  await host.join();
  const poll = async (known: object) => {
    const payload = { node: "a", ...known };
    const headers = { host: "127.0.0.1" };
    const url = "/v1/agent/poll";
    return (await bench.app.inject({ method: "POST", url, headers, payload })).json();
  };
  const job = (name: string) => ({ kind: "Job", name, image: IMAGE }) as const;
  await bench.mesh.createJob("default", job("one"));
  const first = await poll({});
  expect(Object.keys(first).sort()).toEqual(["declaration", "revision", "tasks"]);
  expect(first.tasks).toMatchObject([{ jobName: "one", desiredStatus: "running" }]);
  const known = { revision: first.revision, generation: first.declaration.generation };
  const pending = poll(known);
  await bench.mesh.createJob("default", job("two"));
  const next = await pending;
  expect(next.tasks.map(({ jobName }: { jobName: string }) => jobName)).toEqual(["one", "two"]);
  expect(next.revision).not.toBe(first.revision);
  expect(next).not.toHaveProperty("declaration");
  await host.report(first.tasks[0].taskId, { status: "stopped", exitCode: 0 });
  expect((await poll({ ...known, revision: next.revision })).tasks).toHaveLength(1);
});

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
