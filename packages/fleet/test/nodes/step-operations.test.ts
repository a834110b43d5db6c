import { join } from "node:path";
import type { ModuleResource } from "@mesh/declaration";
import type { RunRecord } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import {
  type Bench,
  HOUR,
  IMAGE,
  NOON,
  nodeRequest,
  refusalOf,
  startBench,
  temporaryFolder,
  untilWaiting,
} from "../support/harness.ts";

const web = { type: "container", name: "web", image: IMAGE } as const;
const sweep = { ...web, name: "sweep", schedule: "0 * * * *" };
const seed = { ...web, name: "seed", "run-once": true };
const secrets = [{ name: "tracker", env: "TOKEN" }];
const runAt = (at: number, node = "a") => ({
  runId: `${node}.shop.sweep-${at}`,
  occurrenceAt: at,
  startedAt: at,
});

async function deploy({ mesh }: Bench, module: string, ...resources: ModuleResource[]) {
  const answer = await mesh.applyModule({ kind: "Module", module, version: 1, resources });
  await mesh.assignModule(module, "a");
  return answer;
}

async function withNode(file?: string): Promise<Bench> {
  const bench = await startBench(file === undefined ? {} : { file });
  await bench.mesh.register(nodeRequest("a"));
  return bench;
}

function report({ mesh }: Bench, record: RunRecord, node = "a") {
  const common = { kind: "run", id: "r", at: NOON, module: "shop", container: "sweep" } as const;
  return mesh.report({ node, reports: [{ ...common, record }] });
}

async function beat({ mesh }: Bench, node = "a") {
  const { generation } = await mesh.node(node);
  const status = { generation, applied: true, current: true, problems: [] };
  return mesh.heartbeat({ node, status });
}

async function withRun(file?: string): Promise<Bench> {
  const bench = await withNode(file);
  await deploy(bench, "shop", seed, web, sweep);
  await report(bench, { outcome: "started", ...runAt(NOON) });
  return bench;
}

describe("cancelling a step's run", () => {
  it("outlasts a restart, ends with that run, and is no failure", async () => {
    const file = join(temporaryFolder(), "mesh.db");
    const first = await withRun(file);
    expect((await beat(first)).cancelRuns).toBeUndefined();
    await first.mesh.cancelModuleRun("shop", { container: "sweep" });
    await first.stop();
    const bench = await startBench({ file });
    expect((await beat(bench)).cancelRuns).toEqual([runAt(NOON).runId]);
    await report(bench, { outcome: "cancelled", ...runAt(NOON), finishedAt: NOON, exitCode: 143 });
    await report(bench, { outcome: "started", ...runAt(NOON + HOUR) });
    expect((await beat(bench)).cancelRuns).toBeUndefined();
    expect(await bench.mesh.runs({ module: "shop" })).toMatchObject([
      { record: { outcome: "started" } },
      { record: { outcome: "cancelled" } },
    ]);
    expect(await bench.mesh.attention()).toEqual([]);
  });

  it("needs the node if the step is active on several", async () => {
    const bench = await withRun();
    await bench.mesh.register(nodeRequest("b"));
    await report(bench, { outcome: "started", ...runAt(NOON, "b") }, "b");
    const { error } = await refusalOf(bench.mesh.cancelModuleRun("shop", { container: "sweep" }));
    expect(error.code).toBe("run.ambiguous");
    await bench.mesh.cancelModuleRun("shop", { container: "sweep", node: "b" });
    expect((await beat(bench)).cancelRuns).toBeUndefined();
    expect((await beat(bench, "b")).cancelRuns).toHaveLength(1);
  });

  it.each([
    [{ runId: runAt(NOON - HOUR).runId }, "run.not-active"],
    [{ container: "web" }, "run.not-scheduled"],
    [{ container: "seed" }, "run.not-scheduled"],
    [{ runId: "a.shop.seed-0123456789ab" }, "run.not-scheduled"],
    [{ container: "swept" }, "not-found"],
    [{ container: "sweep", node: "c" }, "not-found"],
  ])("refuses %j", async (selector, code) => {
    const { mesh } = await withRun();
    expect((await refusalOf(mesh.cancelModuleRun("shop", selector))).error.code).toBe(code);
  });
});

describe("a step's secret", () => {
  it("goes only to its node, beside the declaration, and a new value at once", async () => {
    const bench = await withNode();
    const { mesh, fleet } = bench;
    await mesh.register(nodeRequest("b"));
    await mesh.setSecret("default", "tracker", { value: "t0ken-one", other: "t0ken-unused" });
    expect((await deploy(bench, "shop", { ...sweep, secrets })).warnings).toEqual([]);
    expect((await mesh.poll({ node: "b" })).stepSecrets).toBeUndefined();
    const { declaration, stepSecrets } = await mesh.poll({ node: "a" });
    expect(stepSecrets?.secrets).toEqual([
      { name: "tracker", key: "value", value: "t0ken-one", updatedAt: NOON },
    ]);

    const known = { generation: declaration?.generation, secretsRevision: stepSecrets?.revision };
    const waiting = mesh.poll({ node: "a", isCurrent: true, ...known });
    await untilWaiting(fleet);
    await mesh.setSecret("default", "tracker", { value: "t0ken-two" });
    const rotated = await waiting;
    expect(rotated.declaration).toBeUndefined();
    expect(rotated.stepSecrets?.secrets).toMatchObject([{ value: "t0ken-two" }]);

    await bench.settle();
    const views = await Promise.all([mesh.modules(), mesh.nodes(), mesh.events({ after: 0 })]);
    expect(JSON.stringify([declaration, views])).not.toContain("t0ken");
  });

  it("is a warning while it is missing, and is sent without a value", async () => {
    const bench = await withNode();
    const { warnings } = await deploy(bench, "shop", web, { ...sweep, secrets });
    expect(warnings).toMatchObject([{ code: "secret.missing", pointer: "/resources/1/secrets/0" }]);
    const { stepSecrets } = await bench.mesh.poll({ node: "a" });
    expect(stepSecrets?.secrets).toEqual([{ name: "tracker", key: "value" }]);
  });
});
