import { describe, expect, it } from "vitest";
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

async function withAgent() {
  const bench = await startBench({ settings: { disconnectToleranceSeconds: 300 } });
  const capacity = { cpuMillicores: 1_000_000, memoryBytes: 2 ** 40 };
  await bench.mesh.register({ ...nodeRequest("a"), capacity });
  return {
    ...bench,
    host: hostOf(bench),
    create: (spec: object) =>
      bench.mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec }),
    state: async () => (await bench.mesh.job("default", "j")).state,
  };
}

const PLAIN_KIND = JSON.stringify(["default", 100, 2 ** 27]);

describe("an agent", () => {
  it.each([
    [{ entrypoint: [] }, { entrypoint: [] }],
    [{ waitForBackground: true }, { waitForBackground: true }],
    [{ imagePullPolicy: "Never" }, { imagePullPolicy: "Never" }],
    [
      { resources: { limits: { cpu: "none" } } },
      { cpuMillicores: 100, limits: { cpuMillicores: "none", memoryBytes: "none" } },
    ],
  ])("gets a Job with %j, whose kind of work has no constraint", async (spec, work) => {
    const { create, host, fleet } = await withAgent();
    await create(spec);
    const backlog = await fleet.scheduler.assignments.backlog();
    expect(backlog.map(({ work }) => work)).toEqual([PLAIN_KIND]);
    expect(await host.tasks()).toMatchObject([{ work }]);
  });

  it("gets a Job with a secret as a variable", async () => {
    const { create, host, fleet, mesh } = await withAgent();
    const values = { user: "app", password: "a=$b\n" };
    await mesh.setSecret("default", "db", values);
    const secrets = [
      { name: "db", key: "user", env: "PGUSER" },
      { name: "db", key: "password", env: "PGPASSWORD", file: "pgpass" },
    ];
    await create({ secrets });
    expect(await fleet.scheduler.assignments.backlog()).toMatchObject([{ work: PLAIN_KIND }]);
    const [task] = await host.tasks();
    expect(task?.work.secrets).toEqual([{ name: "pgpass", value: values.password }]);
    expect(task?.work.secretEnvironment).toEqual({ PGUSER: "app", PGPASSWORD: "a=$b" });
  });

  it("gets no limits that equal the requests", async () => {
    const { create, host } = await withAgent();
    await create({ resources: { memory: "128Mi", limits: { cpu: "0.1" } } });
    const [task] = await host.tasks();
    expect(task?.work).toEqual({ image: IMAGE, cpuMillicores: 100, memoryBytes: 2 ** 27 });
  });
});

it.each([60, 900])("a Job with a tolerance of %i s is lost after that (S4)", async (seconds) => {
  const { create, host, advance, state } = await withAgent();
  await create({ disconnectToleranceSeconds: seconds });
  expect(await host.tasks()).toMatchObject([{ disconnectToleranceSeconds: seconds }]);
  await host.report(await onlyTask(host), { status: "running" });
  await advance(seconds * SECOND - 1);
  expect((await state()).job.status).toBe("running");
  await advance(1);
  expect((await state()).tasks).toMatchObject([{ failureReason: "nodeLost" }]);
});

it("an agent is sent the missed occurrences that a run stands for", async () => {
  const { mesh, clock, host } = await withAgent();
  await mesh.applyCronJob("default", {
    kind: "CronJob",
    name: "report",
    schedule: "* * * * *",
    missed: "Latest",
    jobTemplate: { image: IMAGE },
  });
  clock.pass(5 * MINUTE);
  await host.beat();
  expect((await host.tasks()).map(({ standsFor }) => standsFor)).toEqual([
    { firstAt: NOON + MINUTE, count: 4 },
  ]);
});
