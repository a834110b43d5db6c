import { describe, expect, it } from "vitest";
import { eventTypes, IMAGE, onlyTask, withHost } from "../support/harness.ts";

// A string cut in the middle of an emoji, and one from a program that prints binary data.
const ODD = ["cut \ud83d", "\udc00 cut", "a\0b"];

describe("a string that a database cannot store unchanged (S5)", () => {
  it.each(ODD)("in a node's problem stops no event after it: %j", async (message) => {
    const bench = await withHost();
    const problems = [{ module: "m", code: "c", message }];
    const status = { generation: 1, applied: true, current: false, problems };
    await bench.mesh.heartbeat({ node: "a", status });
    await bench.mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await bench.settle();
    expect(await eventTypes(bench)).toEqual(
      expect.arrayContaining(["node.problem", "job.created"]),
    );
  });

  it.each(ODD)("in a task's output and message keeps no Job from its end: %j", async (text) => {
    const { mesh, host, settle } = await withHost();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "failed", exitCode: 1, message: text }, text);
    expect((await mesh.job("default", "x")).state.job.status).toBe("failed");
    const [piece] = await mesh.output(taskId);
    expect(piece?.text).toBe(text.replace(/\0|\p{Surrogate}/u, "\ufffd"));
  });

  it("of 4096 characters and more bytes in a task's message is cut", async () => {
    const { mesh, host, settle } = await withHost();
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await settle();
    await host.report(await onlyTask(host), { status: "failed", message: "é".repeat(4096) });
    const { job, tasks } = (await mesh.job("default", "x")).state;
    expect([job.status, tasks[0]?.message]).toEqual(["failed", `${"é".repeat(2046)}...`]);
  });

  it.each(ODD)("in a container's run is taken: %j", async (text) => {
    const { mesh, host, clock } = await withHost();
    const at = clock.now();
    const record = { outcome: "failed", runId: "a.m.c", occurrenceAt: at, finishedAt: at } as const;
    const sent = { ...record, message: text, output: text };
    await host.send({ kind: "run", id: "r", at, module: "m", container: "c", record: sent });
    expect(await mesh.runs({ module: "m" })).toHaveLength(1);
  });

  it("in a path is an unknown name", async () => {
    const { app } = await withHost();
    for (const path of ["nodes/a%00", "modules/%00", "namespaces/default/jobs/x%00y"]) {
      const response = await app.inject({ url: `/v1/${path}`, headers: { host: "127.0.0.1" } });
      expect(response.statusCode, path).toBe(404);
    }
  });
});
