import { describe, expect, it } from "vitest";
import {
  createDump,
  MINUTE,
  report,
  type Scene,
  startScene,
} from "../support/problem-scenarios.ts";

const SUCCESS = { status: "stopped", exitCode: 0 } as const;

async function sceneWith(concurrencyPolicy: string, template = {}): Promise<Scene> {
  const scene = await startScene();
  await createDump(scene, { schedule: "*/5 * * * *", concurrencyPolicy }, template);
  return scene;
}

async function pass(scene: Scene, minutes: number): Promise<void> {
  scene.clock.step(minutes * MINUTE);
  await scene.host.beat();
  await scene.settle();
}

const onNode = async ({ host }: Scene) => (await host.tasks()).map(({ jobName }) => jobName);
const conditions = async ({ mesh }: Scene) =>
  (await mesh.attention()).map(({ condition }) => condition);
const cli = async (scene: Scene, line: string) => (await scene.cli(`${line} -n shop`)).out;

it("a late run that backs off passes its turn on", async () => {
  const backoff = { kind: "Constant", delaySeconds: 3_600 };
  const scene = await sceneWith("Allow", { backoffLimit: 1, backoff });
  await pass(scene, 12);
  const [first] = await onNode(scene);
  await report(scene, { status: "stopped", exitCode: 1 });
  expect(await onNode(scene)).toEqual([first?.replace(/05$/, "10")]);
});

it("`why` and `describe` name the held occurrences and their run, also in a suspension", async () => {
  const scene = await sceneWith("Queue");
  await pass(scene, 5);
  await report(scene, { status: "running" });
  const [run] = await onNode(scene);
  await pass(scene, 10);
  const held = new RegExp(`2 occurrences from \\S+12:10Z to \\S+12:15Z are held behind ${run}`);
  for (const line of ["why dump", "describe cronjob dump"])
    expect(await cli(scene, line)).toMatch(held);
  await cli(scene, "suspend dump");
  await pass(scene, 10);
  for (const line of ["why dump", "describe cronjob dump"])
    expect(await cli(scene, line)).toMatch(held);
});

it("a CronJob that is deleted and created again waits for its old run", async () => {
  const scene = await sceneWith("Forbid");
  await pass(scene, 5);
  await report(scene, { status: "running" });
  const old = await onNode(scene);
  await scene.mesh.deleteCronJob("shop", "dump");
  await createDump(scene, { schedule: "*/5 * * * *", concurrencyPolicy: "Forbid" });
  await pass(scene, 5);
  expect(await onNode(scene)).toEqual(old);
  await report(scene, SUCCESS);
  expect(await onNode(scene)).toEqual([old[0]?.replace(/05$/, "10")]);
});

describe("`status --check`", () => {
  it("fails for a CronJob that falls behind, and passes while it catches up", async () => {
    const scene = await sceneWith("Queue");
    await pass(scene, 5);
    for (let count = 0; count < 4; count += 1) {
      await report(scene, { status: "running" });
      await pass(scene, 13);
      await report(scene, SUCCESS);
    }
    expect(await conditions(scene)).toEqual(["behind"]);
    const { out, exitCode } = await scene.cli("status --check");
    expect([out, exitCode]).toEqual([expect.stringContaining("later and later, now 32 min"), 1]);
    for (let count = 0; count < 5; count += 1) await report(scene, SUCCESS);
    expect(await onNode(scene)).toHaveLength(1);
    expect(await scene.cli("status --check")).toMatchObject({ exitCode: 0 });
  });

  it.each(["Replace", "Supersede"])(
    "fails after three runs that %s has stopped",
    async (policy) => {
      const scene = await sceneWith(policy);
      for (let count = 0; count < 4; count += 1) {
        expect(await conditions(scene)).toEqual([]);
        await pass(scene, 5);
        if (count > 0) await report(scene, { status: "removed" });
        await report(scene, { status: "running" });
      }
      const { out, exitCode } = await scene.cli("status --check");
      expect([out, exitCode]).toEqual([expect.stringContaining("last 3 runs were replaced"), 1]);
      await report(scene, SUCCESS);
      expect(await conditions(scene)).toEqual([]);
    },
  );
});
