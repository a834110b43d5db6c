import { describe, expect, it } from "vitest";
import {
  createDump,
  IMAGE,
  MINUTE,
  NOON,
  report,
  reportScans,
  type Scene,
  startDump,
  startScene,
} from "../support/problem-scenarios.ts";

const EXIT_3 = { status: "stopped", exitCode: 3 } as const;

const fails =
  (spec = {}, template = {}) =>
  async (scene: Scene) => {
    await startDump(scene, spec, template);
    await report(scene, EXIT_3);
  };
const hangs =
  (concurrencyPolicy: string, spec = {}) =>
  async (scene: Scene) => {
    await startDump(scene, { schedule: "* * * * *", concurrencyPolicy, ...spec });
    await scene.wait(9);
  };
const misses = (minutes: number) => async (scene: Scene) => {
  await createDump(scene, { schedule: "* * * * *", startingDeadlineSeconds: 10 });
  scene.clock.step(minutes * MINUTE + 30_000);
  await scene.host.beat();
};
async function jobFails(scene: Scene) {
  await scene.mesh.createJob("shop", { kind: "Job", name: "once", image: IMAGE });
  await report(scene, EXIT_3);
}
async function waits(scene: Scene) {
  await createDump(scene, {}, { resources: { cpu: "64" } });
  await scene.wait(5);
}
async function moduleFails(scene: Scene) {
  const problems = [{ module: "media", code: "volume", message: "no such folder" }];
  const status = { generation: 1, applied: false, current: false, problems };
  await scene.mesh.heartbeat({ node: "a", status });
  await scene.settle();
}
const silent = (minutes: number) => (scene: Scene) => scene.advance(minutes * MINUTE);
const scan = (n: number) => ({
  runId: `a.media.scan-${n}`,
  occurrenceAt: NOON + n * MINUTE,
  startedAt: NOON,
});
const failedScan = (n: number) =>
  ({ ...scan(n), outcome: "failed", finishedAt: NOON, exitCode: 3 }) as const;
const scanFails = (scene: Scene) => reportScans(scene, ...[1, 2, 3].map(failedScan));
const scanMisses = (scene: Scene) =>
  reportScans(scene, {
    outcome: "missed",
    firstAt: NOON,
    lastAt: NOON,
    count: 1,
    countIsExact: true,
    reason: "it was missed",
  });
async function scanHangs(scene: Scene) {
  const skip = {
    outcome: "skipped",
    occurrenceAt: NOON + 2 * MINUTE,
    reason: "activeRun",
  } as const;
  await reportScans(scene, { ...scan(1), outcome: "started" }, skip);
  await scene.wait(5);
}
const rarelySkips = hangs("Skip", { schedule: "1,2,8,9 * * * *" });
const BLOCKED = "dump has been blocked";

/** Title, cause, kind, what status says, and the notifications. */
const PROBLEMS = [
  ["a failed run", fails(), "failed", "dump failed", "failed"],
  [
    "a failed run with TTL 0",
    fails({}, { ttlSecondsAfterFinished: 0 }),
    "failed",
    "exit code 3",
    "failed",
  ],
  [
    "a failed run without history",
    fails({ failedJobsHistoryLimit: 0 }),
    "failed",
    "exit code 3",
    "failed",
  ],
  ["a failed Job", jobFails, "failed", "once failed", "job-failed"],
  ["a missed run", misses(1), "missed", "dump did not run", "missed"],
  ["150 missed runs", misses(150), "missed", "backfill", "missed"],
  ["1100 missed runs", misses(1100), "missed", "backfill the latest", "missed"],
  ["a hung run under Forbid", hangs("Forbid"), "blocked", BLOCKED, "overdue"],
  ["a hung run under Queue", hangs("Queue"), "blocked", BLOCKED, "overdue"],
  ["a hung run under Supersede", hangs("Supersede"), "blocked", "has not stopped", "overdue"],
  ["a hung run under Skip", hangs("Skip"), "blocked", BLOCKED, "missed"],
  ["a hung run with rare skips", rarelySkips, "blocked", BLOCKED, "missed"],
  ["a run that no node takes", waits, "waiting", "dump has waited", "waiting"],
  ["an unreachable node", silent(2), "unreachable", "a is unreachable", "node-unreachable"],
  ["a lost node", silent(6), "lost", "a is lost", "node-unreachable node-lost"],
  ["a module that is not applied", moduleFails, "node", "no such folder", "module-failed"],
  [
    "a failing container",
    scanFails,
    "container",
    "failed 3 times",
    "container-failed ".repeat(3).trim(),
  ],
  ["a container's missed run", scanMisses, "missed", "on a did not run", "missed"],
  ["a hung container", scanHangs, "blocked", "on a has been blocked", "container-blocked"],
] as const;

async function runSuggestions(scene: Scene, text: string): Promise<number> {
  const lines = Array.from(text.matchAll(/\bmesh (.+?)(?: starts one| lists them)?$/gm));
  for (const [, line = ""] of lines) {
    const { exitCode, err } = await scene.cli(line);
    expect(exitCode, `${line}: ${err}`).toBe(0);
  }
  return lines.length;
}

describe.each(PROBLEMS)("%s", (_, cause, kind, words, notifications) => {
  it("is in status, dashboard and metrics, and is notified once", async () => {
    const scene = await startScene();
    await cause(scene);
    const status = await scene.cli("status --check");
    expect(status).toMatchObject({ exitCode: 1, out: expect.stringContaining(words) });
    const [listed, ...others] = JSON.parse(await scene.get("/api/attention"));
    expect([listed.condition ?? listed.kind, ...others]).toEqual([kind]);
    const series = (await scene.get("/metrics")).match(/^mesh_problems.*/gm);
    expect(series).toEqual([expect.stringMatching(`kind="${kind}".* 1$`)]);
    await scene.restart();
    expect(scene.inbox.got.map(({ type }) => type).join(" ")).toBe(notifications);
    expect(await scene.get("/metrics")).toContain("\nmesh_notifications_waiting 0");
    expect(await runSuggestions(scene, status.out)).toBeGreaterThan(0);
  }, 60_000);

  it("leaves no suggestion that fails once its object is deleted", async () => {
    const scene = await startScene();
    await cause(scene);
    await scene.cli("delete cronjob dump -n shop");
    await scene.cli("delete job once -n shop");
    await scene.cli("unassign media --node a");
    await scene.cli("node remove a");
    const { out } = await scene.cli("status");
    expect(out).not.toMatch(/^(dump|once|scan|a is) /m);
    await runSuggestions(scene, out);
  });
});

it("notifies of a problem again when it returns", async () => {
  const scene = await startScene();
  const success = { ...failedScan(2), outcome: "succeeded", exitCode: 0 } as const;
  await reportScans(scene, failedScan(1), success, failedScan(3));
  expect(scene.inbox.got.map(({ container }) => container)).toEqual(["scan", "scan", "scan"]);
});

it("gives a failed container's error line and output", async () => {
  const scene = await startScene();
  const output = "sh: scan: not found\ndone";
  await reportScans(scene, { ...failedScan(1), output });
  const reason = "exit code 3: sh: scan: not found";
  const message = expect.stringContaining(reason);
  expect(scene.inbox.got).toMatchObject([{ type: "container-failed", message, reason, output }]);
  expect((await scene.cli("status")).out).toContain(reason);
});

it("notifies of a nightly schedule's first skip, and clears when the run ends", async () => {
  const scene = await startScene();
  await hangs("Skip", { schedule: "1,2 12 * * *" })(scene);
  expect(scene.inbox.got).toMatchObject([{ type: "missed", run: "dump-202610131201" }]);
  await report(scene, { status: "stopped", exitCode: 0 });
  expect(await scene.cli("status --check")).toMatchObject({ exitCode: 0 });
});

it("does not blame a long run under Allow for occurrences that an outage cost", async () => {
  const scene = await startScene();
  await startDump(scene, { schedule: "1,2 12 * * *", startingDeadlineSeconds: 10 });
  scene.clock.step(10 * MINUTE);
  await scene.wait(1);
  expect(await scene.mesh.attention()).toMatchObject([{ kind: "missed" }]);
});

it("keeps the namespace in the suggestions of other commands", async () => {
  const scene = await startScene();
  const follow = async (line: string) => {
    const { out, err } = await scene.cli(`${line} -n shop`);
    expect(out + err).toContain("-n shop");
    expect(await runSuggestions(scene, `${out}\n${err}`)).toBe(1);
  };
  await createDump(scene);
  for (const line of ["why dump", "rerun dump", "logs cronjob dump"]) await follow(line);
  await scene.wait(1);
  await scene.mesh.deleteCronJob("shop", "dump");
  await follow("why dump-202610131201");
  await follow("logs job dump-202610131201 --attempt 9");
});

describe.each([
  [{ attemptDeadlineSeconds: 5 }, undefined, "the deadline has passed", "timeout"],
  [{ activeDeadlineSeconds: 5 }, undefined, "the deadline has passed", "timeout"],
  [{}, "nodeLost", "the node was lost", "node-lost"],
  [{}, "outOfMemory", "the memory limit was exceeded", "out-of-memory"],
  [{}, "neverStarted", "the task never started", "never-started"],
] as const)("a run with %j that fails with %s", (template, reason, words, label) => {
  it("is named by its reason, also after its Job is removed", async () => {
    const scene = await startScene();
    const run = "dump-202610131201";
    const out = async (line: string) => (await scene.cli(`${line} -n shop`)).out;
    await startDump(scene, {}, template);
    await scene.wait(1);
    await report(scene, reason ? { status: "failed", reason } : { status: "removed" });
    const texts = [scene.inbox.got[0]?.text, await scene.get(`/api/jobs/${run}?namespace=shop`)];
    for (const line of ["status", `why ${run}`, `describe job ${run}`]) texts.push(await out(line));
    expect(await out("get jobs")).toContain(label);
    if (reason) expect((await scene.mesh.job("shop", run)).state.job.lastExitCode).toBe(1);
    expect(await out("get runs")).toContain(label);
    await scene.mesh.deleteJob("shop", run);
    expect(await out("get runs")).toContain(label);
    await expect.poll(() => out("status"), { timeout: 15_000 }).not.toContain(run);
    for (const text of [...texts, await out("status")]) {
      expect(text).toContain(words);
      expect(text).not.toMatch(/exit( code)? +1/);
    }
  });
});

it.each([0, 1])(
  "keeps the last success after %i retries through retention and a restart",
  async (retries) => {
    const scene = await startScene();
    const series = 'mesh_schedule_last_success_timestamp_seconds{namespace="shop",schedule="dump"}';
    await startDump(scene, {}, { backoffLimit: 1, ttlSecondsAfterFinished: 0 });
    if (retries > 0) await report(scene, EXIT_3);
    expect(await scene.get("/metrics")).toContain(`${series} 0\n`);
    await scene.wait(1);
    await report(scene, { status: "stopped", exitCode: 0 });
    const { database } = scene;
    await database.exec(`delete from ${database.table("ledger")}`, []);
    expect(await scene.mesh.jobs("shop")).toEqual([]);
    await scene.restart();
    expect(await scene.get("/metrics")).toContain(`${series} ${(NOON + 2 * MINUTE) / 1000}\n`);
  },
);

it.each([false, true])(
  "notifies without secrets or environment values (rotated: %s)",
  async (isRotated) => {
    const scene = await startScene();
    await scene.mesh.setSecret("shop", "db", { value: "hunter2\n" });
    await startDump(scene, {}, { environment: { KEY: "k-4711" }, secrets: [{ name: "db" }] });
    await scene.wait(1);
    if (isRotated) await scene.mesh.setSecret("shop", "db", { value: "another" });
    await report(scene, { status: "failed", message: "bad k-4711" }, "login hunter2 k-4711\n");
    expect(scene.inbox.got).toHaveLength(1);
    expect(scene.inbox.got[0]?.output).toBe(isRotated ? undefined : "login [redacted] [redacted]");
    expect(JSON.stringify(scene.inbox.got)).not.toMatch(/hunter2|k-4711/);
  },
);

it("notifies and lists a failure without the secret that it printed", async () => {
  const scene = await startScene();
  await scene.mesh.setSecret("shop", "db", { value: "hunter2" });
  await startDump(
    scene,
    {},
    {
      secrets: [{ name: "db", env: "PASSWORD" }],
      environment: { LOGNAME: "backup", USER: "backup" },
    },
  );
  await report(scene, EXIT_3, "error: backup has wrong password hunter2\n");
  const line = "error: backup has wrong password [redacted]";
  expect(scene.inbox.got).toMatchObject([{ output: line }]);
  expect(await scene.mesh.attention()).toMatchObject([{ message: expect.stringContaining(line) }]);
  expect(JSON.stringify(scene.inbox.got)).not.toContain("hunter2");
});
