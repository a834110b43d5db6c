import { describe, expect, it } from "vitest";
import { whyWaiting } from "../../src/placement/unschedulable.ts";
import {
  hostOf,
  IMAGE,
  MINUTE,
  NOON,
  nodeRequest,
  onlyTask,
  SECOND,
  startBench,
} from "../support/harness.ts";

async function withAgent(protocol: number) {
  const bench = await startBench({ settings: { disconnectToleranceSeconds: 300 } });
  const capacity = { cpuMillicores: 1_000_000, memoryBytes: 2 ** 40 };
  const register = (protocol: number) =>
    bench.mesh.register({ ...nodeRequest("a"), capacity, protocol });
  await register(protocol);
  return {
    ...bench,
    register,
    host: hostOf(bench),
    create: (spec: object) =>
      bench.mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec }),
    state: async () => (await bench.mesh.job("default", "j")).state,
  };
}

describe("an older agent", () => {
  it.each([
    [{ entrypoint: [] }, { entrypoint: [] }],
    [{ imagePullPolicy: "Never" }, { imagePullPolicy: "Never" }],
    [
      { resources: { limits: { cpu: "none" } } },
      { cpuMillicores: 100, limits: { cpuMillicores: "none", memoryBytes: 2 ** 27 } },
    ],
    [
      { resources: { limits: { memory: "1Gi" } } },
      { memoryBytes: 2 ** 27, limits: { cpuMillicores: 100, memoryBytes: 2 ** 30 } },
    ],
  ])("gets a Job with %j only after its upgrade", async (spec, work) => {
    const { create, host, register, fleet } = await withAgent(1);
    await create(spec);
    expect(await host.tasks()).toEqual([]);
    const works = (await fleet.scheduler.assignments.backlog()).map(({ work }) => work);
    const [wait] = (await whyWaiting(fleet, works)).values();
    expect(wait?.why).toContain("has mesh:agent=outdated");
    await register(2);
    expect(await host.tasks()).toMatchObject([{ work }]);
  });

  it("gets a Job with a secret as a variable only after its upgrade", async () => {
    const { create, host, register, fleet, mesh } = await withAgent(4);
    const values = { user: "app", password: "a=$b\n" };
    await mesh.setSecret("default", "db", values);
    const secrets = [
      { name: "db", key: "user", env: "PGUSER" },
      { name: "db", key: "password", env: "PGPASSWORD", file: "pgpass" },
    ];
    await create({ secrets });
    expect(await host.tasks()).toEqual([]);
    const works = (await fleet.scheduler.assignments.backlog()).map(({ work }) => work);
    const [wait] = (await whyWaiting(fleet, works)).values();
    expect(wait?.why).toContain("does not offer secrets as variables (upgrade the agent)");
    await register(5);
    const [task] = await host.tasks();
    expect(task?.work.secrets).toEqual([{ name: "pgpass", value: values.password }]);
    expect(task?.work.secretEnvironment).toEqual({ PGUSER: "app", PGPASSWORD: values.password });
  });

  it("gets a Job whose options say what it does anyway, without new fields", async () => {
    const { create, host } = await withAgent(1);
    await create({ imagePullPolicy: "IfNotPresent", resources: { limits: { cpu: "0.1" } } });
    const [task] = await host.tasks();
    expect(task?.work).toEqual({ image: IMAGE, cpuMillicores: 100, memoryBytes: 2 ** 27 });
  });

  it("does not start a task that was placed before a downgrade", async () => {
    const { create, host, register, state } = await withAgent(2);
    await create({ entrypoint: ["sh"] });
    await onlyTask(host);
    await register(1);
    expect(await host.tasks()).toEqual([]);
    expect((await state()).tasks[0]?.message).toContain("does not support entrypoint");
  });
});

describe("a Job that waits for its background", () => {
  async function onNode(protocol: number, kind: "docker" | "podman" | "raw-exec") {
    const bench = await withAgent(protocol);
    await bench.mesh.register({ ...nodeRequest("a"), engine: { kind, version: "1" }, protocol });
    await bench.create({ waitForBackground: true });
    return bench;
  }

  it.each(["docker", "podman"] as const)("waits until an agent on %s is upgraded", async (kind) => {
    const { host, register, fleet } = await onNode(4, kind);
    expect(await host.tasks()).toEqual([]);
    const works = (await fleet.scheduler.assignments.backlog()).map(({ work }) => work);
    const [wait] = (await whyWaiting(fleet, works)).values();
    expect(wait?.why).toContain("waitForBackground (upgrade the agent)");
    await register(5);
    expect(await host.tasks()).toMatchObject([{ work: { waitForBackground: true } }]);
  });

  it("runs on an older raw-exec agent, which is not sent the field", async () => {
    const { host } = await onNode(4, "raw-exec");
    const works = (await host.tasks()).map(({ work }) => work);
    expect(works).toEqual([{ image: IMAGE, cpuMillicores: 100, memoryBytes: 2 ** 27 }]);
  });

  it("does not start in a container after a downgrade", async () => {
    const { host, register, state } = await onNode(5, "docker");
    await onlyTask(host);
    await register(4);
    expect(await host.tasks()).toEqual([]);
    expect((await state()).tasks[0]?.message).toContain("does not support waitForBackground");
  });
});

it.each([60, 900])("a Job with a tolerance of %i s is lost after that (S4)", async (seconds) => {
  const { create, host, advance, state } = await withAgent(2);
  await create({ disconnectToleranceSeconds: seconds });
  expect(await host.tasks()).toMatchObject([{ disconnectToleranceSeconds: seconds }]);
  await host.report(await onlyTask(host), { status: "running" });
  await advance(seconds * SECOND - 1);
  expect((await state()).job.status).toBe("running");
  await advance(1);
  expect((await state()).tasks).toMatchObject([{ failureReason: "nodeLost" }]);
});

it.each([
  [2, { firstAt: NOON + MINUTE, count: 4 }],
  [1, undefined],
])("an agent of version %i is sent missed occurrences: %j", async (protocol, expected) => {
  const { mesh, clock, host } = await withAgent(protocol);
  await mesh.applyCronJob("default", {
    kind: "CronJob",
    name: "report",
    schedule: "* * * * *",
    missed: "Latest",
    jobTemplate: { image: IMAGE },
  });
  clock.pass(5 * MINUTE);
  await host.beat();
  expect((await host.tasks()).map(({ standsFor }) => standsFor)).toEqual([expected]);
});
