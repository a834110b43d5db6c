import { tmpdir } from "node:os";
import { expect, it } from "vitest";
import { defaultBound, settingsOf } from "../../src/agent/config.ts";
import { assignment, reportsOf } from "../support/assignments.ts";
import { createWorld } from "../support/world.ts";

const GiB = 2 ** 30;
const machine = defaultBound("n1").maximum;

async function run(task: ReturnType<typeof assignment>, maximum = {}) {
  const { bound, defaults } = settingsOf({
    node: "n1",
    serverUrl: "http://127.0.0.1",
    dataDir: tmpdir(),
    engine: { kind: "docker", socketPath: "/unused.sock" },
    bound: { maximum },
  });
  const world = createWorld({ now: "09:00:00", settings: { bound, defaults } });
  await world.start();
  world.server.setTasks([task]);
  await world.until("09:00:10");
  return { spec: world.engine.stretches[0]?.spec, report: reportsOf(world).at(-1) };
}

const limited = ([cpuMillicores, memoryBytes]: readonly unknown[]) =>
  assignment({}, { limits: { cpuMillicores, memoryBytes } });

it.each([
  { maximum: {}, limits: ["none", "none"], applied: ["none", "none"] },
  { maximum: {}, limits: [1e6, 2 ** 50], applied: [machine.cpu, machine.memory] },
  { maximum: { memory: GiB }, limits: ["none", GiB], applied: ["none", GiB] },
  { maximum: { memory: GiB }, limits: ["none", "none"], applied: ["none", GiB] },
  { maximum: { cpu: 500 }, limits: ["none", "none"], applied: [500, "none"] },
  { maximum: { cpu: 1e6 }, limits: ["none", "none"], applied: [machine.cpu, "none"] },
])("a host with the maximum $maximum accepts $limits", async ({ maximum, limits, applied }) => {
  const { spec } = await run(limited(limits), maximum);
  expect([spec?.cpuMillicores, spec?.memoryBytes]).toEqual(applied);
});

it.each([
  [{ cpu: 500 }, [501, GiB], "bound.maximum.cpu"],
  [{ memory: GiB }, [100, GiB + 1], "bound.maximum.memory"],
  [{}, [100, 0], "cannot be 0"],
])("a host with the maximum %j refuses %j (R7)", async (maximum, limits, text) => {
  expect(await run(limited(limits), maximum)).toMatchObject({
    spec: undefined,
    report: { reason: "neverStarted", message: expect.stringContaining(text) },
  });
});

it("a maximum below the default request caps that, and refuses any other (R7)", async () => {
  const limits = { cpuMillicores: "none", memoryBytes: "none" };
  const requesting = (memoryBytes: number) =>
    run(assignment({}, { cpuMillicores: 100, memoryBytes, limits }), { cpu: 50, memory: 2 ** 26 });
  const { spec } = await requesting(2 ** 27);
  expect(spec).toMatchObject({ cpuMillicores: 50, memoryBytes: 2 ** 26 });
  expect(await requesting(GiB)).toMatchObject({
    spec: undefined,
    report: { reason: "neverStarted" },
  });
});

it("a container gets its entrypoint, pull policy and missed occurrences", async () => {
  const standsFor = { firstAt: Date.UTC(2026, 9, 13, 8), count: 4 };
  const work = { entrypoint: ["sh", "-c"], imagePullPolicy: "Always" };
  expect((await run(assignment({ standsFor }, work))).spec).toMatchObject({
    ...work,
    environment: { MESH_MISSED_SINCE: "2026-10-13T08:00:00Z", MESH_MISSED_COUNT: "4" },
  });
});

it("a container has the node's name as its host name", async () => {
  expect((await run(assignment())).spec?.hostname).toBe("n1");
});

it.each([{ MESH_NAME: "made-up" }, { "A=B": "made-up" }, { TZ: "made-up" }])(
  "a host refuses the secret variables %j",
  async (secretEnvironment) => {
    const work = { secretEnvironment, environment: { TZ: "UTC" } };
    const { spec, report } = await run(assignment({}, work));
    expect([spec, report]).toMatchObject([undefined, { reason: "neverStarted" }]);
    expect(JSON.stringify(report)).not.toContain("made-up");
  },
);

it.each([
  ["42", "bad value 42 in line 142", "bad value $PIN in line 142"],
  ["a.*(", 'bad "xa.*(y", not abc(', 'bad "x$PINy", not abc('],
  ['first"\nsecond', 'bad "first\\"\\nsecond" at second', 'bad "$PIN" at $PIN'],
  ["", "bad value", "bad value"],
])("the secret %j is removed from the engine's error", async (PIN, refused, message) => {
  const world = createWorld({ now: "09:00:00", behave: () => ({ refused }) });
  await world.start();
  world.server.setTasks([assignment({}, { secretEnvironment: { PIN } })]);
  await world.until("09:00:10");
  expect(reportsOf(world)).toMatchObject([{ message }]);
});
