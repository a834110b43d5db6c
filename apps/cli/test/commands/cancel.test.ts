import { describe, expect, it } from "vitest";
import { IMAGE, MINUTE, type Scene, startScene } from "../support/problem-scenarios.ts";

const DUMP = {
  kind: "CronJob",
  name: "dump",
  schedule: "1-3 12 13 10 *",
  concurrencyPolicy: "Queue",
  jobTemplate: { image: IMAGE },
} as const;

/** `dump` in two namespaces, each with two runs that no node has taken. */
async function startWaiting(): Promise<Scene> {
  const scene = await startScene();
  for (const namespace of ["shop", "default"]) {
    await scene.mesh.applyCronJob(namespace, DUMP, { owner: "infra" });
    await scene.mesh.triggerCronJob(namespace, "dump", { id: "one" });
    await scene.mesh.triggerCronJob(namespace, "dump", { id: "two" });
  }
  return scene;
}

async function statuses({ cli }: Scene, namespace = "shop"): Promise<string[]> {
  const { out } = await cli(`get jobs -n ${namespace}`);
  return out.match(/pending|cancelled/g) ?? [];
}

describe.each([
  ["deleted", ({ mesh }: Scene) => mesh.deleteCronJob("shop", "dump")],
  ["pruned", ({ mesh }: Scene) => mesh.prune("shop", { owner: "infra", keep: [] })],
])("mesh cancel of a CronJob that was %s", (_, remove) => {
  it("finds its waiting runs cancelled, and no others", async () => {
    const scene = await startWaiting();
    await remove(scene);
    expect(await statuses(scene)).toEqual(["cancelled", "cancelled"]);
    expect(await statuses(scene, "default")).toEqual(["pending", "pending"]);
    const again = await scene.cli("cancel cronjob/shop/dump");
    expect(again).toMatchObject({ exitCode: 1, err: expect.stringContaining("no active run") });
    expect(again.err).not.toContain("suspend");
  });

  it("ends the runs of every CronJob that has had the name", async () => {
    const scene = await startScene();
    for (const id of ["one", "two", "three"]) {
      await scene.mesh.applyCronJob("shop", DUMP, { owner: "infra" });
      await scene.mesh.triggerCronJob("shop", "dump", { id });
      await scene.settle();
      for (const { taskId } of await scene.host.tasks()) {
        await scene.host.report(taskId, { status: "running" });
      }
      if (id !== "three") await remove(scene);
      scene.clock.pass(MINUTE / 10);
    }
    await scene.restart();
    await scene.cli("cancel cronjob/dump -n shop");
    expect(await statuses(scene)).toEqual(Array(3).fill("cancelled"));
  });

  it("stops a run that a node has started", async () => {
    const scene = await startScene();
    await scene.mesh.applyCronJob("shop", DUMP, { owner: "infra" });
    await scene.wait(1);
    const [task] = await scene.host.tasks();
    await scene.host.report(task?.taskId as string, { status: "running" });
    await remove(scene);
    expect((await scene.cli("cancel cronjob/dump -n shop")).out).toContain("cancelled");
    expect((await scene.host.tasks())[0]?.desiredStatus).not.toBe("running");
  });
});

it("mesh cancel offers the nearest name for a CronJob that never existed", async () => {
  const { cli } = await startWaiting();
  const { exitCode, err } = await cli("cancel cronjob/dunp");
  expect([exitCode, err]).toEqual([1, expect.stringContaining("dump")]);
});
