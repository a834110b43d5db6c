import { UNENFORCED_LABEL } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { whyWaiting } from "../../src/placement/unschedulable.ts";
import { HOUR, hostOf, IMAGE, nodeRequest, startBench } from "../support/harness.ts";

const on = (key: string, value: string) => ({ key, operator: "equals", value }) as const;
const off = (key: string, value: string) => ({ key, operator: "not_equals", value }) as const;

async function startFleet() {
  const bench = await startBench();
  const { mesh, fleet } = bench;
  return {
    ...bench,
    async join(node: string, kind: "docker" | "podman" | "raw-exec", labels = {}) {
      await mesh.register({ ...nodeRequest(node, labels), engine: { kind, version: "1" } });
      return hostOf(bench, node);
    },
    create: (spec: object = {}) =>
      mesh.createJob("default", { kind: "Job", name: "j", image: IMAGE, ...spec }),
    async why() {
      const works = (await fleet.scheduler.assignments.backlog()).map(({ work }) => work);
      return [...(await whyWaiting(fleet, works)).values()][0]?.why;
    },
  };
}

describe("a raw-exec node", () => {
  it.each([
    [[], 0],
    [[on("zone", "eu")], 0],
    [[off("host", "builder")], 0],
    [[on("zone", "eu"), off("mesh/engine", "podman")], 0],
    [[on("host", "web")], 1],
    [[on("zone", "eu"), on("mesh/engine", "raw-exec")], 1],
  ])(
    "beside a container node, takes of a Job with the placement %j: %i",
    async (placement, count) => {
      const { join, create } = await startFleet();
      await join("builder", "podman", { zone: "eu", host: "builder" });
      const web = await join("web", "raw-exec", { zone: "eu", host: "web" });
      await create({ placement });
      expect(await web.tasks()).toHaveLength(count);
    },
  );

  it("leaves a stored Job to a lost container node, until that is removed", async () => {
    const { join, create, why, advance, mesh } = await startFleet();
    await create();
    await join("builder", "docker");
    await advance(HOUR);
    const web = await join("web", "raw-exec");
    expect(await web.tasks()).toEqual([]);
    expect(await why()).toBe(
      "2 nodes: 1 is not ready, 1 takes only Jobs placed on mesh/engine=raw-exec",
    );
    await mesh.removeNode("builder");
    expect(await web.tasks()).toHaveLength(1);
  });

  it("takes any Job in a fleet without containers, whatever its limits", async () => {
    const { join, create } = await startFleet();
    const web = await join("web", "raw-exec");
    await create({ resources: { cpu: "1", memory: "1Gi" } });
    expect(await web.tasks()).toHaveLength(1);
  });
});

describe("an engine that cannot enforce a limit", () => {
  it.each([
    ["cpu,memory", undefined],
    ["cpu", { memory: "1Gi" }],
    ["memory", { cpu: "1", memory: "1Gi", limits: { memory: "none" } }],
    ["pids", { cpu: "1", memory: "1Gi" }],
  ])("without %s, takes a Job with the resources %j", async (unenforced, resources) => {
    const { join, create } = await startFleet();
    const pi = await join("pi", "docker", { [UNENFORCED_LABEL]: unenforced });
    await create({ resources });
    expect(await pi.tasks()).toHaveLength(1);
  });

  it.each([
    ["cpu", { cpu: "100m" }],
    ["memory", { memory: "128Mi" }],
    ["memory", { limits: { memory: "1Gi" } }],
  ])("without %s, leaves a Job with %j to another node", async (unenforced, resources) => {
    const { join, create, why } = await startFleet();
    const pi = await join("pi", "docker", { [UNENFORCED_LABEL]: unenforced });
    await create({ resources });
    expect(await pi.tasks()).toEqual([]);
    expect(await why()).toBe(`1 node: 1 does not offer ${unenforced} limits`);
    const web = await join("web", "docker");
    expect(await web.tasks()).toMatchObject([{ attempt: 1 }]);
  });
});

it.each([
  [undefined, { cpuMillicores: "none", memoryBytes: "none" }],
  [{ cpu: "100m" }, { cpuMillicores: 100, memoryBytes: "none" }],
  [{ memory: "128Mi" }, { cpuMillicores: "none", memoryBytes: 2 ** 27 }],
  [{ limits: { memory: "1Gi" } }, { cpuMillicores: "none", memoryBytes: 2 ** 30 }],
])("a Job with the resources %j is sent with the limits %j", async (resources, limits) => {
  const { join, create } = await startFleet();
  const node = await join("a", "docker");
  await create({ resources });
  const work = { cpuMillicores: 100, memoryBytes: 2 ** 27, limits };
  expect(await node.tasks()).toMatchObject([{ work }]);
});

it("removing limits that equal the default requests changes a Job", async () => {
  const { mesh } = await startFleet();
  const job = { kind: "Job", name: "j", image: IMAGE } as const;
  await mesh.applyJob("default", { ...job, resources: { cpu: "100m", memory: "128Mi" } });
  await expect(mesh.applyJob("default", job)).rejects.toThrow("different spec");
});
