import { describe, expect, it } from "vitest";
import { hostOf, IMAGE, onlyTask, withHost } from "../support/harness.ts";

describe("a Job that another server has changed since this one gave it to a node (S1)", () => {
  it("ends by the report of its retry", async () => {
    const { fleet, mesh, host, settle } = await withHost();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE, backoffLimit: 1 });
    await settle();
    const first = await onlyTask(host);
    const atHand = [...fleet.placed];
    expect(atHand).toHaveLength(1);
    await host.report(first, { status: "stopped", exitCode: 1 });
    const second = await onlyTask(host);
    expect(second).not.toBe(first);
    // As if another server had taken that report, and given the retry to the node.
    for (const [key, job] of atHand) fleet.placed.set(key, job);
    await host.report(second, { status: "stopped", exitCode: 0 });
    const { job } = (await mesh.job("default", "x")).state;
    expect([job.status, job.attempts]).toEqual(["succeeded", 2]);
  });

  it("ends by the report of the node that got it in the end", async () => {
    const bench = await withHost();
    const { fleet, mesh, host, settle } = bench;
    const other = hostOf(bench, "b");
    await other.join();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await settle();
    const taskId = await onlyTask(host);
    // As if this server had offered it to another node, which had gone by then.
    for (const [key, job] of fleet.placed) fleet.placed.set(key, { ...job, worker: "b" });
    await host.report(taskId, { status: "stopped", exitCode: 0 });
    expect((await mesh.job("default", "x")).state.job.status).toBe("succeeded");
  });
});
