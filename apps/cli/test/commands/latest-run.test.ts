import { expect, it } from "vitest";
import { pruner } from "../../../../packages/fleet/test/support/harness.ts";
import {
  IMAGE,
  MINUTE,
  NOON,
  report,
  reportScans,
  type Scene,
  startDump,
  startScene,
} from "../support/problem-scenarios.ts";

const DAY = 1_440 * MINUTE;
const YEARLY = { schedule: "1 12 13 10 *" };
const RUN = "dump-202610131201";
const FAILURE = { status: "stopped", exitCode: 3 } as const;
const SUCCESS = { status: "stopped", exitCode: 0 } as const;

/** Passes time at once, and applies every kind of retention. */
async function age(scene: Scene, days: number): Promise<void> {
  scene.clock.step(days * DAY);
  await scene.host.beat();
  await pruner(scene.fleet)();
}

async function failDump(scene: Scene, spec = {}, template = {}): Promise<void> {
  await startDump(scene, { ...YEARLY, ...spec }, template);
  await report(scene, FAILURE, "disk full\n");
}

async function trigger(scene: Scene): Promise<string> {
  await scene.wait(1);
  await scene.cli("trigger dump -n shop");
  await scene.settle();
  await report(scene, { status: "running" });
  return (await jobIds(scene))[0] as string;
}

const jobIds = async ({ mesh }: Scene): Promise<readonly string[]> =>
  (await mesh.jobs("shop")).map(({ state }) => state.job.id);

async function outputs({ database }: Scene): Promise<readonly unknown[]> {
  const text = `select distinct of_run from ${database.table("output")}
    where text <> '' order by of_run`;
  return (await database.exec(text, [])).map((row) => row.of_run);
}

it("a failed run stays a problem, and every view shows it, however old it is", async () => {
  const scene = await startScene();
  await failDump(scene);
  const [problem] = await scene.mesh.attention();
  const out = async (line: string) => (await scene.cli(`${line} -n shop`)).out;
  for (const days of [8, 32, 100]) {
    await age(scene, days);
    expect(await scene.cli("status --check")).toMatchObject({ exitCode: 1 });
    expect(await scene.mesh.attention()).toEqual([problem]);
    expect(JSON.parse(await scene.get("/api/attention"))).toEqual([problem]);
    expect(await scene.get(`/api/jobs/${RUN}?namespace=shop`)).toContain('"status":"failed"');
    expect(await scene.get(`/api/output/shop.${RUN}-1`)).toContain("disk full");
    expect(await out("logs cronjob dump")).toContain("disk full");
    for (const line of ["describe cronjob dump", "get runs", "why dump", `why ${RUN}`]) {
      expect(await out(line), line).toContain(RUN);
      expect(await out(line), line).toContain("failed");
    }
  }
  expect(scene.inbox.got.map(({ type }) => type)).toEqual(["failed"]);
}, 60_000);

it("a decision keeps the latest run's history, and only a finished run replaces it", async () => {
  const scene = await startScene();
  await failDump(scene);
  await age(scene, 365);
  await report(scene, { status: "running" });
  await age(scene, 1);
  expect(await jobIds(scene)).toEqual(["dump-202710131201", RUN]);
  expect(await scene.mesh.decisions("shop", "dump")).toHaveLength(2);
  await report(scene, SUCCESS, "done\n");
  await age(scene, 100);
  expect(await jobIds(scene)).toEqual(["dump-202710131201"]);
  expect(await scene.mesh.runs({ schedule: "dump" })).toHaveLength(1);
  expect(await scene.mesh.decisions("shop", "dump")).toHaveLength(1);
  expect(await outputs(scene)).toEqual(["shop.dump-202710131201-1"]);
  expect(await scene.mesh.attention()).toEqual([]);
  expect(scene.inbox.got.map(({ type }) => type)).toEqual(["failed", "recovered"]);
});

it.each([{}, { failedJobsHistoryLimit: 1 }])(
  "cancelled runs do not replace it: %j",
  async (spec) => {
    const scene = await startScene();
    await failDump(scene, spec);
    let last = "";
    for (let i = 0; i < 2; i += 1) {
      last = await trigger(scene);
      await scene.mesh.cancelJob("shop", last);
      await scene.host.report(`shop.${last}-1`, { status: "removed" });
    }
    await age(scene, 100);
    expect(await jobIds(scene)).toEqual([last, RUN]);
    expect(await scene.mesh.attention()).toMatchObject([{ kind: "failed", jobId: RUN }]);
  },
);

it("a backfill of an earlier occurrence does not resolve it, but a rerun does", async () => {
  const scene = await startScene();
  await failDump(scene);
  const run = async (line: string, end: typeof SUCCESS | typeof FAILURE): Promise<void> => {
    await scene.wait(1);
    expect(await scene.cli(`${line} -n shop`)).toMatchObject({ exitCode: 0 });
    await scene.settle();
    await report(scene, end);
  };
  await run("backfill dump --from 2025-10-13T00:00:00Z --to 2025-10-14T00:00:00Z", SUCCESS);
  await age(scene, 8);
  expect(await scene.mesh.attention()).toMatchObject([{ kind: "failed", jobId: RUN }]);
  await run(`rerun ${RUN}`, FAILURE);
  expect(await scene.mesh.attention()).toHaveLength(1);
  await run(`rerun ${RUN}`, SUCCESS);
  await age(scene, 100);
  expect(await scene.mesh.attention()).toEqual([]);
});

it.each([
  [{ failedJobsHistoryLimit: 0 }, {}],
  [{}, { ttlSecondsAfterFinished: 60 }],
])("%j %j deletes the Job, but not the problem", async (spec, template) => {
  const scene = await startScene();
  await failDump(scene, spec, template);
  await age(scene, 100);
  expect(await jobIds(scene)).toEqual([]);
  expect(await scene.mesh.attention()).toMatchObject([{ kind: "failed", exitCode: 3 }]);
  expect(await scene.mesh.runs({ schedule: "dump" })).toMatchObject([{ jobStatus: "failed" }]);
});

it("the run of a deleted CronJob is not kept", async () => {
  const scene = await startScene();
  await failDump(scene);
  await age(scene, 100);
  await scene.mesh.deleteCronJob("shop", "dump");
  await age(scene, 1);
  expect([...(await jobIds(scene)), ...(await outputs(scene))]).toEqual([]);
  expect(await scene.mesh.runs({ schedule: "dump" })).toEqual([]);
});

it("other output is evicted first, and then the largest of the latest runs", async () => {
  const scene = await startScene({ output: { ofRun: 10_000, ofAll: 2_000, days: 7 } });
  await failDump(scene);
  await scene.mesh.createJob("shop", { kind: "Job", name: "once", image: IMAGE });
  const chatty = { name: "chatty", schedule: "2 12 * * *", jobTemplate: { image: IMAGE } };
  await scene.mesh.createCronJob("shop", { kind: "CronJob", ...chatty });
  await scene.wait(1);
  expect(await scene.host.tasks()).toHaveLength(2);
  await report(scene, SUCCESS, "x".repeat(2_000));
  await age(scene, 0);
  expect(await outputs(scene)).toEqual([`shop.${RUN}-1`]);
});

it("more kept output than one page does not stop the removal of the rest", async () => {
  const scene = await startScene();
  await failDump(scene);
  const { database } = scene;
  const insert = `insert into ${database.table("output_sizes")} (of_run, at, size) values ($1, $2, 1)`;
  // Each attempt of the latest run is kept.
  for (let i = 2; i < 600; i += 1) await database.exec(insert, [`shop.${RUN}-${i}`, NOON]);
  await database.exec(insert, ["shop.gone-1", NOON + DAY]);
  await age(scene, 9);
  const left = await database.exec(`select of_run from ${database.table("output_sizes")}`, []);
  expect(left).toHaveLength(599);
});

it("a scheduled container's latest run is kept until its module is unassigned", async () => {
  const scene = await startScene();
  const failed = (n: number) =>
    ({
      runId: `a.media.scan-${n}`,
      occurrenceAt: NOON + n * MINUTE,
      startedAt: NOON,
      finishedAt: NOON,
      outcome: "failed",
      exitCode: 3,
    }) as const;
  const skip = {
    outcome: "skipped",
    occurrenceAt: NOON + 3 * MINUTE,
    reason: "activeRun",
  } as const;
  await reportScans(scene, failed(1), failed(2), skip);
  const piece = (n: number) => ({ of: failed(n).runId, number: 0, at: NOON, text: `run ${n}\n` });
  await scene.mesh.sendOutput({ node: "a", pieces: [piece(1), piece(2)] });
  for (const days of [8, 100]) {
    await age(scene, days);
    expect(await scene.mesh.attention()).toMatchObject([{ kind: "container" }]);
    expect(await outputs(scene)).toEqual(["a.media.scan-2"]);
    expect((await scene.cli("logs module media")).out).toContain("run 2");
  }
  expect(await scene.mesh.runs({ module: "media" })).toHaveLength(1);
  expect(scene.inbox.got.map(({ type }) => type)).toEqual(Array(2).fill("container-failed"));
  await scene.cli("unassign media --node a");
  await age(scene, 0);
  expect([...(await scene.mesh.runs({ module: "media" })), ...(await outputs(scene))]).toEqual([]);
});
