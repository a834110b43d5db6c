import { describe, expect, it } from "vitest";
import {
  createDump,
  MINUTE,
  NOON,
  report,
  reportScans,
  type Scene,
  startDump,
  startScene,
} from "../support/problem-scenarios.ts";

const MINUTELY = { schedule: "* * * * *" };
const SUCCESS = { status: "stopped", exitCode: 0 } as const;
const FIRST = "dump-202610131201";
const FIRST_TASK = `shop.${FIRST}-1`;

const types = ({ inbox }: Scene): string => inbox.got.map(({ type }) => type).join(" ");

async function blocked(scene: Scene): Promise<readonly string[]> {
  const problems = await scene.mesh.attention();
  return problems.filter((one) => one.condition === "blocked").map(({ message }) => message);
}

/** Passes time at once; the node's heartbeat comes first, so it is not lost. */
async function jump(scene: Scene, minutes: number): Promise<void> {
  scene.clock.step(minutes * MINUTE);
  await scene.host.beat();
}

/** Ends every run but the first, until no other is left. */
async function endOthers({ host }: Scene): Promise<void> {
  for (;;) {
    const others = (await host.tasks()).filter(({ taskId }) => taskId !== FIRST_TASK);
    if (others.length === 0) return;
    for (const { taskId } of others) await host.report(taskId, SUCCESS);
  }
}

describe.each(["Allow", "Forbid", "Replace", "Skip", "Queue", "Supersede"])("%s", (policy) => {
  it("a hung run is one problem with one notification, and recovers when it ends", async () => {
    const scene = await startScene();
    await startDump(scene, { ...MINUTELY, concurrencyPolicy: policy });
    await scene.wait(9);
    expect(await blocked(scene)).toEqual([expect.stringContaining(FIRST)]);
    expect(await scene.cli("status --check")).toMatchObject({ exitCode: 1 });
    const notified = policy === "Skip" ? "missed" : "overdue";
    expect(types(scene)).toBe(notified);
    await scene.host.report(FIRST_TASK, SUCCESS);
    for (let minute = 0; minute < 3; minute += 1) {
      await endOthers(scene);
      await scene.wait(1);
    }
    expect(await scene.cli("status --check")).toMatchObject({ exitCode: 0 });
    expect(types(scene)).toBe(`${notified} recovered`);
  }, 60_000);

  it("a hung run is a problem although its schedule is suspended", async () => {
    const scene = await startScene();
    await startDump(scene, { concurrencyPolicy: policy });
    await scene.cli("suspend dump -n shop");
    await scene.settle();
    await jump(scene, 25 * 60 - 1);
    expect(await blocked(scene)).toEqual([]);
    await jump(scene, 1);
    expect(await blocked(scene)).toHaveLength(1);
    expect(types(scene)).toBe("overdue");
  });
});

it("runs of three minutes that start every minute are no problem", async () => {
  const scene = await startScene();
  await createDump(scene, MINUTELY);
  for (let minute = 0; minute < 10; minute += 1) {
    await scene.wait(1);
    await report(scene, { status: "running" });
    const ids = (await scene.host.tasks()).map(({ taskId }) => taskId).sort();
    expect(await blocked(scene)).toEqual([]);
    if (ids.length > 3) await scene.host.report(ids[0] as string, SUCCESS);
  }
  expect(types(scene)).toBe("");
}, 60_000);

it("later successes do not hide a hung run, and its failure is no recovery", async () => {
  const scene = await startScene();
  await startDump(scene, MINUTELY);
  await scene.wait(7);
  await endOthers(scene);
  expect(await scene.mesh.attention()).toMatchObject([{ condition: "blocked", jobId: FIRST }]);
  await scene.host.report(FIRST_TASK, { status: "stopped", exitCode: 3 });
  await scene.wait(2);
  expect(await blocked(scene)).toEqual([]);
  expect(types(scene)).toBe("overdue failed");
}, 60_000);

it.each([
  ["past its endAt", { ...MINUTELY, endAt: new Date(NOON + MINUTE).toISOString() }, 6],
  ["that is monthly", { schedule: "1 12 13 * *" }, (31 * 24 + 1) * 60],
])("the run of a schedule %s is a problem after its successor's time", async (_, spec, minutes) => {
  const scene = await startScene();
  await startDump(scene, spec);
  await jump(scene, minutes - 1);
  expect(await blocked(scene)).toEqual([]);
  await jump(scene, 1);
  expect(await blocked(scene)).toHaveLength(1);
});

it("a triggered run that hangs is a problem, and deleting its CronJob is no recovery", async () => {
  const scene = await startScene();
  await createDump(scene, { schedule: "0 0 * * *", suspended: true });
  await scene.cli("trigger dump -n shop");
  await scene.settle();
  await report(scene, { status: "running" });
  await jump(scene, 48 * 60);
  expect(await blocked(scene)).toHaveLength(1);
  await scene.mesh.deleteCronJob("shop", "dump");
  await report(scene, SUCCESS);
  await scene.wait(2);
  expect(types(scene)).toBe("overdue");
});

it("a run that is retried for too long is a problem between its attempts", async () => {
  const scene = await startScene();
  const template = { backoffLimit: 3, backoff: { kind: "Constant", delaySeconds: 3_600 } };
  await startDump(scene, MINUTELY, template);
  await report(scene, { status: "stopped", exitCode: 3 });
  await jump(scene, 7);
  expect(await blocked(scene)).toEqual([expect.stringContaining("is still being retried")]);
});

it.each(["activeDeadlineSeconds", "attemptDeadlineSeconds"])(
  "%s makes a long run normal, until it does not stop",
  async (field) => {
    const scene = await startScene();
    await startDump(scene, MINUTELY, { [field]: 3_600 });
    await scene.cli("suspend dump -n shop");
    await scene.settle();
    await jump(scene, 60);
    expect(await blocked(scene)).toEqual([]);
    await jump(scene, 5);
    expect(await blocked(scene)).toHaveLength(1);
  },
);

it.each([
  ["succeeded", 0, "recovered"],
  ["failed", 3, "container-failed"],
] as const)("a hung container that has %s is notified so", async (outcome, exitCode, type) => {
  const scene = await startScene();
  const run = { runId: "a.media.scan-1", occurrenceAt: NOON + MINUTE, startedAt: NOON };
  const occurrenceAt = NOON + 2 * MINUTE;
  const skip = { outcome: "skipped", occurrenceAt, reason: "activeRun" } as const;
  await reportScans(scene, { ...run, outcome: "started" }, skip);
  await scene.wait(5);
  await reportScans(scene, { ...run, outcome, exitCode, finishedAt: NOON } as never);
  await scene.wait(2);
  expect(types(scene)).toBe(`container-blocked ${type}`);
});
