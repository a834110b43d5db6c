import { describe, expect, it } from "vitest";
import {
  advanceWith,
  DAY,
  HOUR,
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  onlyTask,
  refusalOf,
  SECOND,
  skipWith,
  startBench,
  untilWaiting,
  withHost,
} from "../support/harness.ts";

const report = { kind: "Job", name: "atlas-report", image: IMAGE } as const;

describe("creating a Job (J2)", () => {
  it("a name that an active Job holds is refused, and the first is unchanged", async () => {
    const { mesh, host, settle } = await withHost();
    await mesh.createJob("default", report);
    const expectRefusalWhile = async (status: string): Promise<void> => {
      const first = await mesh.job("default", "atlas-report");
      expect(first.state.job.status).toBe(status);
      const refusal = await refusalOf(mesh.createJob("default", report));
      expect([refusal.status, refusal.error.code]).toEqual([409, "job.name-in-use"]);
      expect(await mesh.job("default", "atlas-report")).toEqual(first);
    };
    await expectRefusalWhile("pending");
    await settle();
    await host.report(await onlyTask(host), { status: "running" });
    await expectRefusalWhile("running");
    // It is the name that is refused, not a second Job.
    await mesh.createJob("default", { ...report, name: "atlas-report-2" });
    expect(await mesh.jobs("default")).toHaveLength(2);
  });

  it("the name is free in another namespace, and once the first has ended", async () => {
    const { mesh, host, settle } = await withHost();
    await mesh.createNamespace("other");
    const first = await mesh.createJob("default", report);
    const elsewhere = await mesh.createJob("other", report);
    expect(elsewhere.state.job.namespace).toBe("other");
    await settle();
    for (const { taskId } of await host.tasks()) {
      await host.report(taskId, { status: "stopped", exitCode: 0 });
    }
    const second = await mesh.createJob("default", report);
    expect(second.state.job.id).not.toBe(first.state.job.id);
    await settle();
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 9 });
    const third = await mesh.createJob("default", report);
    // The history of both is there, each under its id.
    const statuses = (await mesh.jobs("default")).map(({ state }) => state.job.status).sort();
    expect(statuses).toEqual(["failed", "pending", "succeeded"]);
    expect((await mesh.job("default", first.state.job.id)).state.job.status).toBe("succeeded");
    expect((await mesh.job("default", "atlas-report")).state.job.id).toBe(third.state.job.id);
  });

  it("the node is handed the spec's work, and placement its needs", async () => {
    const bench = await withHost();
    const { mesh, host, settle } = bench;
    await mesh.setSecret("default", "token", { value: "s3cret", other: "no" });
    const far = hostOf(bench, "b", { zone: "ams" });
    await far.join();
    await mesh.createJob("default", {
      ...report,
      command: ["sh", "-c", "echo hi"],
      environment: { LANGUAGE: "en" },
      resources: { cpu: "500m", memory: "64Mi" },
      secrets: [{ name: "token", key: "value" }],
      placement: [{ key: "zone", operator: "equals", value: "ams" }],
      volumeClaims: [{ claim: "data", target: "/data", readOnly: true }],
    });
    await settle();
    expect(await host.tasks()).toEqual([]);
    const [task] = await far.tasks();
    expect(task?.work).toEqual({
      image: IMAGE,
      command: ["sh", "-c", "echo hi"],
      environment: { LANGUAGE: "en" },
      cpuMillicores: 500,
      memoryBytes: 64 * 1024 ** 2,
      secrets: [{ name: "token", value: "s3cret" }],
      volumeClaims: [{ claim: "data", target: "/data", readOnly: true }],
    });
    expect((await mesh.node("b")).used).toEqual({
      cpuMillicores: 500,
      memoryBytes: 64 * 1024 ** 2,
    });
    // Of four cores half a one is taken.
    const placement = [{ key: "zone", operator: "equals", value: "ams" }] as const;
    const large = { ...report, name: "large", resources: { cpu: "3501m" }, placement };
    await mesh.createJob("default", large);
    await settle();
    expect(await far.tasks()).toHaveLength(1);
  });

  it("a secret's value reaches the Jobs that name it, in its own namespace only (S6)", async () => {
    const { mesh, host, settle } = await withHost();
    await mesh.createNamespace("other");
    await mesh.setSecret("default", "token", { value: "ours", second: "ours too" });
    await mesh.setSecret("default", "unasked", { value: "nobody's" });
    await mesh.setSecret("other", "token", { value: "theirs" });
    const spec = { kind: "Job", image: IMAGE } as const;
    await mesh.createJob("default", { ...spec, name: "one", secrets: [{ name: "token" }] });
    const second = { name: "token", key: "second" };
    await mesh.createJob("default", { ...spec, name: "two", secrets: [second] });
    await mesh.createJob("other", { ...spec, name: "three", secrets: [{ name: "token" }] });
    await mesh.createJob("other", { ...spec, name: "none" });
    await settle();
    const given = (await host.tasks()).map(({ jobName, work }) => [
      jobName,
      work.secrets?.map(({ name, value }) => `${name}=${value}`),
    ]);
    expect(Object.fromEntries(given)).toEqual({
      one: ["token=ours"],
      two: ["token=ours too"],
      three: ["token=theirs"],
      none: undefined,
    });
  });

  it("it stays pending, with no node, for as long as none is ready (S3)", async () => {
    const { mesh, clock, advance, settle } = await withHost();
    // The one node there is has not been heard of since it joined.
    await advance(MINUTE);
    await mesh.createJob("default", report);
    for (const passed of [0, MINUTE, HOUR]) {
      clock.pass(passed);
      await settle();
      const { state } = await mesh.job("default", "atlas-report");
      expect(state.job.status).toBe("pending");
      expect(state.tasks.map(({ actualStatus }) => actualStatus)).toEqual(["pending"]);
      expect(state.tasks[0]).not.toHaveProperty("nodeId");
    }
    const [task] = await mesh.tasks("default");
    expect(task?.message).toBe("1 node: 1 is not ready");
  });

  it("a secret that does not exist is a failed start that names it (S6)", async () => {
    const { mesh, host, settle } = await withHost();
    const secrets = [{ name: "token" }, { name: "db", key: "user" }];
    await mesh.createJob("default", { ...report, secrets });
    await settle();
    expect(await host.tasks()).toEqual([]);
    const { state } = await mesh.job("default", "atlas-report");
    expect([state.job.status, state.tasks[0]?.failureReason]).toEqual(["failed", "neverStarted"]);
    const [task] = await mesh.tasks("default");
    expect(task?.message).toMatch(/^secret token .*mesh secret set db user -n default$/);
  });
});

describe("reports and retries (J3, J4)", () => {
  it("after it succeeded nothing more is started, for a day (J3, J10)", async () => {
    const bench = await withHost({ settings: { leaseSeconds: (2 * DAY) / SECOND } });
    const { mesh, host } = bench;
    await mesh.createJob("default", { ...report, backoffLimit: 3 });
    await bench.settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "running", containerId: "c1" });
    await host.report(taskId, { status: "stopped", exitCode: 0 });
    const ended = await mesh.job("default", "atlas-report");
    expect(ended.state.job.status).toBe("succeeded");
    await bench.advance(DAY);
    expect(await mesh.job("default", "atlas-report")).toEqual(ended);
    expect(await host.tasks()).toEqual([]);
  });

  it("by default a retry waits for nothing: it is placed at once (J6)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createJob("default", { ...report, backoffLimit: 1 });
    await skipWith(bench, host, 5 * MINUTE);
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 1 });
    await onlyTask(host);
    const { state } = await mesh.job("default", "atlas-report");
    expect(state.tasks[1]).not.toHaveProperty("notBefore");
    expect(state.tasks[1]).toMatchObject({
      createdAt: NOON + 5 * MINUTE,
      actualStatus: "assigned",
      nodeId: "a",
    });
  });

  it("a delay is only by asking, and holds back placement (J6)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createJob("default", {
      ...report,
      backoffLimit: 1,
      backoff: { kind: "Constant", delaySeconds: 30 },
    });
    await skipWith(bench, host, 5 * MINUTE);
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 1 });
    const { state } = await mesh.job("default", "atlas-report");
    expect(state.tasks[1]?.notBefore).toBe(NOON + 5 * MINUTE + 30 * SECOND);
    await advanceWith(bench, host, 29 * SECOND);
    expect(await host.tasks()).toEqual([]);
    await bench.advance(SECOND);
    expect((await host.tasks()).map(({ attempt }) => attempt)).toEqual([2]);
  });

  it("the retry has the work but no node of the attempt before", async () => {
    const bench = await withHost();
    const { mesh, host, settle } = bench;
    await mesh.setSecret("default", "token", { value: "x" });
    await mesh.createJob("default", {
      ...report,
      command: ["false"],
      backoffLimit: 1,
      resources: { cpu: "2", memory: "1Gi" },
      secrets: [{ name: "token" }],
      placement: [{ key: "zone", operator: "not_equals", value: "ber" }],
      volumeClaims: [],
    });
    await settle();
    const [first] = await host.tasks();
    const taskId = first?.taskId as string;
    await host.report(taskId, { status: "running", containerId: "c1" });
    // Node a is lost; node b is there for the second attempt.
    const other = hostOf(bench, "b");
    await other.join();
    await bench.advance(31 * SECOND);
    const lost = await mesh.job("default", "atlas-report");
    const [t1, t2] = lost.state.tasks;
    expect(t1).toMatchObject({ nodeId: "a", containerId: "c1", failureReason: "nodeLost" });
    expect(t2).toMatchObject({ actualStatus: "pending", jobId: t1?.jobId });
    for (const field of ["nodeId", "containerId", "exitCode", "startedAt", "finishedAt"]) {
      expect(t2).not.toHaveProperty(field);
    }
    await other.join();
    const [second] = await other.tasks();
    expect(second?.work).toEqual(first?.work);
    expect([first?.attempt, second?.attempt]).toEqual([1, 2]);
    await other.report(second?.taskId as string, { status: "running", containerId: "c2" });
    await other.report(second?.taskId as string, { status: "stopped", exitCode: 0 });
    const ended = await mesh.job("default", "atlas-report");
    expect(ended.state.job.status).toBe("succeeded");
    expect(ended.state.tasks[0]).toEqual(t1);
    expect(ended.state.tasks[1]?.nodeId).toBe("b");
  });

  it("an operator sees one line a task, with its attempt, node, code and times", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    await mesh.createJob("default", { ...report, backoffLimit: 1 });
    await bench.advance(SECOND);
    const first = await onlyTask(host);
    await host.report(first, { status: "running", containerId: "c1" });
    await bench.advance(SECOND);
    await host.report(first, { status: "stopped", exitCode: 3 }, "no such file\n");
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    const tasks = await mesh.tasks("default");
    expect(tasks.map(({ attempt, task }) => [attempt, task.nodeId, task.exitCode])).toEqual([
      [2, "a", 0],
      [1, "a", 3],
    ]);
    expect(tasks[1]).toMatchObject({ jobName: "atlas-report", output: "no such file\n" });
    const [startedAt, finishedAt] = [NOON + SECOND, NOON + 2 * SECOND];
    expect(tasks[1]?.task).toMatchObject({ createdAt: NOON, startedAt, finishedAt });
    const { state } = await mesh.createJob("default", { ...report, name: "another" });
    const ofOne = { job: tasks[0]?.task.jobId };
    expect(await mesh.tasks("default", ofOne)).toEqual(tasks);
    expect(await mesh.tasks("default", { ...ofOne, limit: 1 })).toEqual(tasks.slice(0, 1));
    const other = await mesh.tasks("default", { job: state.job.id });
    expect(other.map(({ jobName }) => jobName)).toEqual(["another"]);
  });

  it("a report that comes twice, late or out of order changes nothing more (J5, A8)", async () => {
    const { mesh, host, settle, clock } = await withHost();
    await mesh.createJob("default", { ...report, backoffLimit: 5 });
    await settle();
    const taskId = await onlyTask(host);
    const failed = {
      kind: "task",
      id: "same",
      at: clock.now(),
      taskId,
      report: { status: "stopped", exitCode: 1 },
    } as const;
    await host.send(failed);
    const once = await mesh.job("default", "atlas-report");
    const again = { node: "a", reports: [failed, { ...failed, id: "another" }] };
    expect(await mesh.report(again)).toEqual({ acknowledged: ["same", "another"] });
    await host.report(taskId, { status: "running" });
    await host.report("no-such-task", { status: "removed" });
    expect(await mesh.job("default", "atlas-report")).toEqual(once);
    expect(once.state.job.attempts).toBe(2);
  });
});

describe("cancelling and deleting a Job (J8, J9)", () => {
  it("a Job with nothing live is gone at once; a live one stays until its task ends", async () => {
    const { mesh, host, settle } = await withHost();
    await mesh.createJob("default", report);
    await settle();
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    await mesh.deleteJob("default", "atlas-report");
    expect((await refusalOf(mesh.job("default", "atlas-report"))).status).toBe(404);
    expect(await mesh.tasks("default")).toEqual([]);

    const { state } = await mesh.createJob("default", report);
    await settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "running" });
    await mesh.deleteJob("default", "atlas-report");
    expect(await mesh.jobs("default")).toEqual([]);
    const stopping = await mesh.job("default", state.job.id);
    expect(stopping.state.job).toMatchObject({ status: "cancelled", deletedAt: NOON });
    expect((await refusalOf(mesh.job("default", "atlas-report"))).status).toBe(404);
    // The name is free while the old container is still there.
    await mesh.createJob("default", report);
    await host.report(taskId, { status: "removed" });
    expect((await refusalOf(mesh.job("default", state.job.id))).status).toBe(404);
    expect(await mesh.jobs("default")).toHaveLength(1);
  });

  it("the node is asked to remove the live task, and afterwards holds none", async () => {
    const { mesh, fleet, host, settle } = await withHost();
    await mesh.createJob("default", report);
    await settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "running" });
    const pending = mesh.poll({ node: "a", generation: 1, isCurrent: true });
    await untilWaiting(fleet);
    await mesh.deleteJob("default", "atlas-report");
    // The long poll ends by itself.
    const polled = await pending;
    expect(polled.tasks.map((task) => [task.taskId, task.desiredStatus])).toEqual([
      [taskId, "removed"],
    ]);
    await host.report(taskId, { status: "removed" });
    expect(await mesh.poll({ node: "a" })).toMatchObject({ isWhole: true, tasks: [] });
  });

  it("its volumes are free for another Job once nothing is live; the data stays", async () => {
    const bench = await withHost();
    const { mesh, settle } = bench;
    const other = hostOf(bench, "b", { zone: "ams" });
    await other.join();
    const volumeClaims = [{ claim: "data", target: "/data" }];
    const placement = [{ key: "zone", operator: "equals", value: "ams" }] as const;
    await mesh.createJob("default", { ...report, volumeClaims, placement });
    await settle();
    const taskId = await onlyTask(other);
    await mesh.deleteJob("default", "atlas-report");
    await other.report(taskId, { status: "removed" });
    // Jobs go to node a first; one with the same claim goes to the node that has the data.
    for (const [name, more] of Object.entries({ next: { volumeClaims }, without: {} })) {
      await mesh.createJob("default", { ...report, name, ...more });
    }
    await settle();
    for (const host of [bench.host, other]) await host.tasks();
    const nodeOf = async (name: string) => (await mesh.job("default", name)).state.tasks[0]?.nodeId;
    expect([await nodeOf("next"), await nodeOf("without")]).toEqual(["b", "a"]);
  });

  it("until the node says so, nothing claims that the container has stopped (D3)", async () => {
    const { mesh, host, settle } = await withHost();
    const { state } = await mesh.createJob("default", report);
    await settle();
    const taskId = await onlyTask(host);
    await host.report(taskId, { status: "running" });
    await mesh.deleteJob("default", state.job.id);
    const [task] = await mesh.tasks("default");
    expect(task?.task).toMatchObject({ actualStatus: "running", desiredStatus: "removed" });
    expect(task?.task).not.toHaveProperty("finishedAt");
    await settle();
    const messages = (await mesh.events({ after: 0 })).map(({ message }) => message);
    expect(messages.at(-1)).toContain("was asked to stop");
    expect(messages.filter((text) => /has stopped|is gone|exited/.test(text))).toEqual([]);
    await host.report(taskId, { status: "removed" });
    expect(await mesh.tasks("default")).toEqual([]);
  });

  it("a pending Job that is cancelled ends at once; cancelling again changes nothing", async () => {
    const { mesh } = await startBench();
    await mesh.createJob("default", report);
    const { state } = await mesh.cancelJob("default", "atlas-report");
    expect([state.job.status, state.tasks[0]?.actualStatus]).toEqual(["cancelled", "removed"]);
    expect((await mesh.cancelJob("default", "atlas-report")).state).toEqual(state);
  });

  it("the deadline and the retention are kept to the millisecond (J8)", async () => {
    const { mesh, advance } = await startBench();
    const limits = { activeDeadlineSeconds: 60, ttlSecondsAfterFinished: 3600 };
    await mesh.createJob("default", { ...report, ...limits });
    await advance(MINUTE - 1);
    expect((await mesh.job("default", "atlas-report")).state.job.status).toBe("pending");
    await advance(1);
    const { state } = await mesh.job("default", "atlas-report");
    expect([state.job.status, state.job.reason]).toEqual(["failed", "deadlineExceeded"]);
    await advance(HOUR - 1);
    expect(await mesh.jobs("default")).toHaveLength(1);
    await advance(1);
    expect(await mesh.jobs("default")).toEqual([]);
  });
});
