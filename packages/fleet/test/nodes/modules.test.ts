import type { ModuleManifest } from "@mesh/declaration";
import type { Report } from "@mesh/protocol";
import { describe, expect, it, vi } from "vitest";
import { listNodes } from "../../src/nodes/registry.ts";
import {
  type Bench,
  createVirtualClock,
  DAY,
  DIGEST,
  eventTypes,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  nodeRequest,
  refusalOf,
  SECOND,
  startBench,
  temporaryFolder,
  untilWaiting,
  withHost,
} from "../support/harness.ts";

const image = `ghcr.io/acme/kometa@${DIGEST}`;
const kometa: ModuleManifest = {
  kind: "Module",
  module: "kometa",
  version: 1,
  resources: [
    { type: "directory", path: "/var/lib/mesh/kometa" },
    { type: "container", name: "kometa-sync", image, schedule: "00  3 * * 0-6" },
  ],
};
const other: ModuleManifest = { ...kometa, module: "other", resources: [] };

const run = (id: string, record: (Report & { kind: "run" })["record"]): Report => ({
  kind: "run",
  id,
  at: NOON,
  module: "kometa",
  container: "kometa-sync",
  record,
});

describe("modules and declarations (R3)", () => {
  it("the schedule reaches the node as it is written", async () => {
    const { mesh } = await withHost();
    await mesh.applyModule(kometa);
    const { nodes } = await mesh.assignModule("kometa", "a");
    expect(nodes).toEqual(["a"]);
    const { declaration } = await mesh.poll({ node: "a" });
    expect(declaration).toMatchObject({ v: 1, node: "a", generation: 2 });
    const [module] = declaration?.modules ?? [];
    expect(module).toMatchObject({ module: "kometa", account: "mesh-kometa" });
    expect(module?.resources[1]).toMatchObject({
      name: "kometa-sync",
      image,
      schedule: "00  3 * * 0-6",
    });
    expect((await mesh.module("kometa")).manifest).toEqual(kometa);
  });

  it("a generation grows only when what the node should hold changes", async () => {
    const { mesh, clock } = await withHost();
    const generation = async () => (await mesh.node("a")).generation;
    expect(await generation()).toBe(1);
    await mesh.applyModule(kometa);
    expect(await generation()).toBe(1);
    await mesh.assignModule("kometa", "a");
    await mesh.assignModule("kometa", "a");
    expect(await generation()).toBe(2);
    expect((await mesh.applyModule({ ...kometa })).outcome).toBe("unchanged");
    // An equivalent manifest: it names the default account.
    expect((await mesh.applyModule({ ...kometa, account: "kometa" })).outcome).toBe("unchanged");
    expect(await generation()).toBe(2);
    const [directory] = kometa.resources;
    await mesh.applyModule({ ...kometa, resources: [directory as (typeof kometa.resources)[0]] });
    expect(await generation()).toBe(3);
    await mesh.register(nodeRequest("a"));
    clock.step(SECOND);
    expect(await generation()).toBe(3);
    await mesh.unassignModule("kometa", "a");
    await mesh.unassignModule("kometa", "a");
    expect(await generation()).toBe(4);
  });

  it("deleting a module takes it from the nodes that hold it, and from no other's content", async () => {
    const bench = await withHost();
    const { mesh } = bench;
    await hostOf(bench, "b").join();
    await mesh.applyModule(kometa);
    await mesh.applyModule(other);
    for (const node of ["a", "b"]) await mesh.assignModule("other", node);
    await mesh.assignModule("kometa", "a");
    const { declaration: before } = await mesh.poll({ node: "a" });
    expect(before?.modules).toHaveLength(2);
    await mesh.deleteModule("kometa");
    expect((await refusalOf(mesh.module("kometa"))).status).toBe(404);
    const { declaration } = await mesh.poll({ node: "a" });
    expect(declaration?.modules.map(({ module }) => module)).toEqual(["other"]);
    expect((await mesh.nodes()).map(({ modules }) => modules)).toEqual([["other"], ["other"]]);
    expect((await mesh.node("b")).generation).toBe(2);
  });

  it("unknown modules and nodes are refused with 404, and nothing is assigned", async () => {
    const { mesh } = await withHost();
    await mesh.applyModule(kometa);
    const calls = [
      mesh.assignModule("nope", "a"),
      mesh.assignModule("kometa", "nope"),
      mesh.unassignModule("kometa", "nope"),
      mesh.deleteModule("nope"),
      mesh.module("nope"),
      mesh.node("nope"),
    ].map(refusalOf);
    for (const { status } of await Promise.all(calls)) expect(status).toBe(404);
    expect((await mesh.module("kometa")).nodes).toEqual([]);
  });

  it("a node that has seen a higher generation gets one above it, once it is synced", async () => {
    const { mesh } = await withHost();
    await mesh.applyModule(kometa);
    await mesh.assignModule("kometa", "a");
    expect((await mesh.poll({ node: "a", generation: 41 })).declaration).toBeUndefined();
    await mesh.syncNode("a");
    const response = await mesh.poll({ node: "a", generation: 41 });
    expect(response.declaration?.generation).toBe(42);
    expect(response.declaration?.modules).toHaveLength(1);
  });
});

describe("the link (A8)", () => {
  const current = { node: "a", generation: 1, isCurrent: true };

  it("a poll waits for a change, and returns nothing old", async () => {
    const bench = await withHost();
    const { mesh } = bench;
    await mesh.createJob("default", { kind: "Job", name: "old", image: IMAGE });
    expect(await bench.host.tasks()).toHaveLength(1);
    let isResolved = false;
    const pending = mesh.poll(current).then((response) => {
      isResolved = true;
      return response;
    });
    await untilWaiting(bench.fleet);
    await bench.settle();
    expect(isResolved).toBe(false);
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    await bench.settle();
    const response = await pending;
    expect(response.tasks.map(({ jobName }) => jobName)).toEqual(["x"]);
    expect(response.isWhole).toBe(false);
    // The declaration is the one it has.
    expect(response).not.toHaveProperty("declaration");
    // An agent that may have missed something asks for everything.
    expect((await bench.host.tasks()).map(({ jobName }) => jobName).sort()).toEqual(["old", "x"]);
  });

  it("a task that is to stop is listed until the node reports that it is stopping it", async () => {
    const bench = await withHost();
    const { mesh } = bench;
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    const [task] = await bench.host.tasks();
    await mesh.cancelJob("default", "x");
    const removed = [{ taskId: task?.taskId, desiredStatus: "removed" }];
    expect((await mesh.poll(current)).tasks).toMatchObject(removed);
    expect((await mesh.poll(current)).tasks).toMatchObject(removed);
    const pending = mesh.poll({ ...current, stopping: [task?.taskId as string] });
    await untilWaiting(bench.fleet);
    await mesh.createJob("default", { kind: "Job", name: "y", image: IMAGE });
    await bench.settle();
    expect((await pending).tasks.map(({ jobName }) => jobName)).toEqual(["y"]);
  });

  it("a task that was given to a node whose poll had ended goes back at once", async () => {
    const bench = await withHost();
    const { mesh, fleet } = bench;
    const [node] = await listNodes(fleet, 1);
    const gone = new AbortController();
    const asked = fleet.polls.waitForJobs(node as NonNullable<typeof node>, gone.signal);
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE });
    const passed = fleet.pass();
    gone.abort();
    await passed;
    expect(await asked).toEqual([]);
    expect((await mesh.job("default", "x")).state.tasks[0]?.actualStatus).toBe("pending");
    expect(await bench.host.tasks()).toHaveLength(1);
  });

  it("after 25 s without a change it returns no tasks", async () => {
    const { mesh, fleet } = await withHost();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    try {
      const pending = mesh.poll(current);
      await untilWaiting(fleet);
      vi.advanceTimersByTime(25 * SECOND);
      expect(await pending).toEqual({ isWhole: false, tasks: [] });
    } finally {
      vi.useRealTimers();
    }
  });

  it("a node reports only of its own tasks; a report about another's changes nothing", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const stranger = hostOf(bench, "b", { zone: "b" });
    await stranger.join();
    const placement = [{ key: "zone", operator: "not_equals" as const, value: "b" }];
    await mesh.createJob("default", { kind: "Job", name: "x", image: IMAGE, placement });
    await bench.settle();
    const [task] = await host.tasks();
    const before = await mesh.job("default", "x");
    await stranger.report(task?.taskId as string, { status: "stopped", exitCode: 0 });
    expect(await mesh.job("default", "x")).toEqual(before);
    expect(before.state.tasks[0]?.nodeId).toBe("a");
  });

  it("heartbeats and reports of a node that never registered are refused with 404", async () => {
    const { mesh } = await startBench();
    const status = { generation: 1, applied: true, current: true, problems: [] };
    const calls = [
      mesh.heartbeat({ node: "x", status }),
      mesh.poll({ node: "x" }),
      mesh.report({ node: "x", reports: [] }),
    ].map(refusalOf);
    for (const { status } of await Promise.all(calls)) expect(status).toBe(404);
  });

  it("a node's status is shown, and its changes become events", async () => {
    const { mesh, host, settle } = await withHost();
    await host.beat();
    const problem = { module: "kometa", key: "container:web", code: "gate", message: "exit 1" };
    const status = { generation: 1, applied: true, current: false, problems: [problem] };
    await mesh.heartbeat({ node: "a", status });
    await mesh.heartbeat({ node: "a", status });
    expect((await mesh.node("a")).status).toEqual(status);
    await settle();
    const events = (await mesh.events({ after: 0 })).map(({ type, message }) => [type, message]);
    expect(events).toEqual([
      ["node.joined", "Node a joins, with simulated 1"],
      ["node.current", "Node a is current with generation 1"],
      ["node.problem", "Node a has a problem with kometa, container:web: exit 1"],
    ]);
  });
});

describe("runs of scheduled containers (A3, A4)", () => {
  const began = { occurrenceAt: NOON - 9 * 3600 * SECOND, startedAt: NOON };

  it("a non-zero exit is shown to an operator, also after a restart (A3)", async () => {
    const file = `${temporaryFolder()}/server.db`;
    const clock = createVirtualClock(NOON);
    const bench = await withHost({ file, clock });
    await bench.mesh.applyModule(kometa);
    await bench.mesh.assignModule("kometa", "a");
    const failed = {
      outcome: "failed",
      runId: "r1",
      ...began,
      finishedAt: NOON + 1,
      exitCode: 17,
      output: "no route to host",
    } as const;
    await bench.host.send(
      run("1", { outcome: "started", runId: "r1", ...began }),
      run("2", failed),
    );
    const shown = [
      {
        kind: "container",
        node: "a",
        module: "kometa",
        container: "kometa-sync",
        at: began.occurrenceAt,
        record: failed,
      },
    ];
    expect(await bench.mesh.runs({ module: "kometa" })).toEqual(shown);
    expect(await bench.mesh.runs()).toEqual(shown);
    expect(await bench.mesh.runs({ module: "other" })).toEqual([]);
    const event = (await bench.mesh.events({ after: 0 })).at(-1);
    expect(event).toMatchObject({
      type: "container.failed",
      subject: { kind: "container", name: "kometa/kometa-sync" },
      data: { exitCode: 17, node: "a" },
    });
    expect(event?.message).toContain("failed in its run of 2026-10-13T03:00Z with code 17");
    expect(await bench.mesh.attention()).toMatchObject([
      { module: "kometa", container: "kometa-sync" },
    ]);
    expect((await bench.mesh.node("a")).ready).toBe(true);
    await bench.stop();
    const again = await startBench({ file, clock });
    expect(await again.mesh.runs({ module: "kometa" })).toEqual(shown);
    expect((await again.mesh.events({ after: 0 })).at(-1)).toEqual(event);
  });

  it("each skip is a record of its own, with reason and the active run's id (A4)", async () => {
    const { mesh, host } = await withHost();
    const skip = (minute: number): Report =>
      run(`s${minute}`, {
        outcome: "skipped",
        occurrenceAt: NOON + minute * MINUTE,
        activeRunId: "r1",
        reason: "the previous run is still active",
      });
    const before = await mesh.node("a");
    await host.send(skip(10), skip(15), skip(10));
    const runs = await mesh.runs({ module: "kometa" });
    expect(runs.map((one) => one.kind === "container" && [one.at, one.record])).toEqual(
      [15, 10].map((minute) => [
        NOON + minute * MINUTE,
        (skip(minute) as Report & { kind: "run" }).record,
      ]),
    );
    const events = (await mesh.events({ after: 0 })).filter(
      ({ type }) => type === "container.skipped",
    );
    expect(events.map(({ message }) => message)).toEqual([
      expect.stringContaining("skips 2026-10-13T12:10Z: the previous run is still active (r1"),
      expect.stringContaining("skips 2026-10-13T12:15Z"),
    ]);
    expect(await mesh.node("a")).toEqual(before);
  });

  it("a start that arrives after the end never replaces it; a missed interval is one record", async () => {
    const { mesh, host } = await withHost();
    const end = {
      outcome: "succeeded",
      runId: "r1",
      ...began,
      finishedAt: NOON,
      exitCode: 0,
    } as const;
    await host.send(run("2", end), run("1", { outcome: "started", runId: "r1", ...began }));
    await host.send(
      run("3", {
        outcome: "missed",
        firstAt: NOON,
        lastAt: NOON + DAY,
        count: 2,
        countIsExact: true,
        reason: "the host was down",
      }),
    );
    const runs = await mesh.runs({ module: "kometa" });
    expect(runs.map((one) => one.kind === "container" && one.record.outcome)).toEqual([
      "missed",
      "succeeded",
    ]);
    expect(await eventTypes({ mesh } as Bench)).toContain("container.missed");
  });

  it("a run-once step's end becomes an event", async () => {
    const { mesh, host } = await withHost();
    await host.send({
      kind: "runOnce",
      id: "1",
      at: NOON,
      module: "kometa",
      container: "seed",
      record: { outcome: "failed", runId: "r", finishedAt: NOON, exitCode: 2 },
    });
    const event = (await mesh.events({ after: 0 })).at(-1);
    expect([event?.type, event?.message]).toEqual([
      "step.failed",
      "Container seed of module kometa on node a failed as a run-once step with code 2",
    ]);
  });
});
