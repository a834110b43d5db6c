import type { Fetch } from "@mesh/protocol";
import { describe, expect, it } from "vitest";
import { injecting } from "../../../../packages/fleet/test/support/harness.ts";
import { mesh } from "../support/mesh.ts";
import {
  createDump,
  IMAGE,
  MINUTE,
  NOON,
  report,
  type Scene,
  startDump,
  startScene,
} from "../support/problem-scenarios.ts";

const EVERY_FIVE = { schedule: "*/5 * * * *" };
const SUCCESS = { status: "stopped", exitCode: 0 } as const;
const SERIAL = ["Forbid", "Replace", "Skip", "Queue", "Supersede"];

/** The run of an occurrence, by its minutes after noon. */
const run = (minutes: number): string =>
  `dump-${new Date(NOON + minutes * MINUTE).toISOString().slice(0, 16).replace(/\D/g, "")}`;

/** Passes time at once, as in an outage of the server. The node is not lost. */
async function jump(scene: Scene, minutes: number): Promise<void> {
  scene.clock.step(minutes * MINUTE);
  await scene.host.beat();
}

/** A scene after an outage in which `count` occurrences came due. */
async function afterOutage(count: number, spec = {}, template = {}): Promise<Scene> {
  const scene = await startScene();
  await createDump(scene, { ...EVERY_FIVE, ...spec }, template);
  await jump(scene, count * 5 + 2);
  return scene;
}

const onNode = async ({ host }: Scene): Promise<string[]> =>
  (await host.tasks()).map(({ jobName }) => jobName).sort();

/** Ends the runs on the node until it gets no more. Returns those that it had together, joined. */
async function drain(scene: Scene): Promise<string[]> {
  const rounds: string[] = [];
  for (let names = await onNode(scene); names.length > 0; names = await onNode(scene)) {
    rounds.push(names.join());
    await report(scene, SUCCESS);
  }
  return rounds;
}

async function cli(scene: Scene, line: string, fields?: object): Promise<string> {
  const manifest = { name: "dump", ...EVERY_FIVE, jobTemplate: { image: IMAGE }, ...fields };
  const { out, err } = await scene.cli(`${line} -n shop`, JSON.stringify(manifest));
  await scene.settle();
  return `${out}\n${err}`;
}

/** What `diff`, a dry run and then the apply print about a manifest. */
async function previewAndApply(scene: Scene, fields: object, flags = ""): Promise<string[]> {
  const texts: string[] = [];
  for (const verb of ["diff", "apply --dry-run", "apply"]) {
    texts.push(await cli(scene, `${verb} -f -${flags}`, fields));
  }
  return texts;
}

describe("catch-up runs", () => {
  it.each(["Allow", "Forbid", "Replace", "Queue"])(
    "get a node one at a time under %s, oldest first",
    async (concurrencyPolicy) => {
      const scene = await afterOutage(4, { concurrencyPolicy });
      expect(await drain(scene)).toEqual([5, 10, 15, 20].map(run));
    },
  );

  it("do not delay a run that is on time, or a triggered one, under Allow", async () => {
    const scene = await afterOutage(3);
    await jump(scene, 3);
    await cli(scene, "trigger dump --id a");
    expect(await drain(scene)).toEqual([`${run(5)},${run(20)},dump-ta`, run(10), run(15)]);
  });

  it("are reported if one hangs under Allow, although later runs succeed", async () => {
    const scene = await afterOutage(3);
    await report(scene, { status: "running" });
    for (let minutes = 0; minutes < 30; minutes += 5) {
      expect(await scene.mesh.attention()).toEqual([]);
      await jump(scene, minutes === 0 ? 3 : 5);
      const others = (await scene.host.tasks()).filter(({ jobName }) => jobName !== run(5));
      for (const { taskId } of others) await scene.host.report(taskId, SUCCESS);
    }
    await scene.wait(1);
    expect(await scene.mesh.attention()).toMatchObject([{ condition: "blocked", jobId: run(5) }]);
    const alerts = scene.inbox.got.filter(({ message }) => message.includes(run(5)));
    expect(alerts).toMatchObject([{ type: "overdue" }]);
  });
});

describe("no two runs overlap", () => {
  it.each(["Forbid", "Replace"])("%s waits for a run that is stopping", async (policy) => {
    const scene = await startScene();
    await startDump(scene, { schedule: "* * * * *", concurrencyPolicy: policy });
    if (policy === "Forbid") await cli(scene, `cancel ${run(1)}`);
    await scene.wait(1);
    expect(await scene.host.tasks()).toMatchObject([{ jobName: run(1), desiredStatus: "removed" }]);
    expect(await cli(scene, `why ${run(2)}`)).toContain(`waits for its turn after ${run(1)}`);
    await report(scene, { status: "removed" });
    expect(await onNode(scene)).toEqual([run(2)]);
  });

  it.each(SERIAL)("a triggered run waits for the active one under %s", async (policy) => {
    const scene = await startScene();
    await startDump(scene, { concurrencyPolicy: policy });
    expect(await cli(scene, "trigger dump --id a")).toContain(`waits for its turn after ${run(1)}`);
    expect(await cli(scene, "why dump-ta")).toContain(
      `dump: it waits for its turn after ${run(1)}`,
    );
    expect(await drain(scene)).toEqual([run(1), "dump-ta"]);
  });
});

describe("a run that waits for its turn", () => {
  it.each(["a", "missing"])("names the run before it, also if that needs node %s", async (node) => {
    const template =
      node === "a" ? {} : { placement: [{ key: "zone", operator: "equals", value: node }] };
    const scene = await afterOutage(3, {}, template);
    const page = await scene.get(`/api/jobs/${run(15)}?namespace=shop`);
    const texts = [
      await cli(scene, `why ${run(15)}`),
      await cli(scene, `why job/${run(15)}`),
      /^why .*/m.exec(await cli(scene, `describe job ${run(15)}`))?.[0],
      JSON.parse(page).why.join("\n"),
    ];
    for (const text of texts) {
      expect(text).toContain(`waits for its turn after ${run(5)}`);
      expect(text).not.toMatch(/node|worker/);
    }
  });

  it("is not reported as waiting for a node, before its turn or at it", async () => {
    const scene = await afterOutage(3, { endAt: "2026-10-13T12:15:00Z" });
    await report(scene, { status: "running" });
    await scene.wait(3);
    expect(await scene.mesh.attention()).toEqual([]);
    await scene.cli("cordon a");
    await report(scene, SUCCESS);
    expect(await scene.mesh.attention()).toEqual([]);
    await scene.wait(2);
    expect(await scene.mesh.attention()).toMatchObject([
      { kind: "waiting", jobId: run(10), count: 1 },
    ]);
  });

  it("has its whole start deadline from its turn on", async () => {
    const scene = await startScene();
    const spec = { concurrencyPolicy: "Replace", missed: "None", startingDeadlineSeconds: 90 };
    await startDump(scene, { ...spec, schedule: "1,2 12 * * *" });
    await scene.wait(4);
    await scene.cli("cordon a");
    await report(scene, { status: "removed" });
    const status = async () => (await scene.mesh.job("shop", run(2))).state.job.status;
    await scene.wait(1);
    expect(await status()).toBe("pending");
    await scene.wait(1);
    expect(await status()).toBe("cancelled");
  });

  it("is not marked as late for its node after a long wait", async () => {
    const scene = await startScene();
    const spec = { concurrencyPolicy: "Replace", missed: "None", startingDeadlineSeconds: 90 };
    await startDump(scene, { ...spec, schedule: "1,2 12 * * *" });
    await scene.wait(4);
    await report(scene, { status: "removed" });
    const tasks = await scene.host.tasks();
    expect(tasks.map(({ jobName, isLate }) => [jobName, isLate])).toEqual([[run(2), undefined]]);
  });

  it("has its whole activeDeadlineSeconds from its turn on", async () => {
    const scene = await afterOutage(
      2,
      { endAt: "2026-10-13T12:10:00Z" },
      { activeDeadlineSeconds: 150 },
    );
    await report(scene, { status: "running" });
    await scene.wait(2);
    await report(scene, SUCCESS);
    await report(scene, { status: "running" });
    const job = async () => (await scene.mesh.job("shop", run(10))).state.job;
    await scene.wait(2);
    expect(await job()).toMatchObject({ status: "running" });
    await scene.wait(1);
    expect(await job()).toMatchObject({ status: "failed", reason: "deadlineExceeded" });
  });

  it.each(["running", "assigned"])(
    "is cancelled with 49 others, and none starts, if the first run is %s",
    async (first) => {
      const scene = await afterOutage(51);
      if (first === "running") await report(scene, { status: "running" });
      expect(await cli(scene, "describe cronjob dump")).toMatch(/^active .*, and more$/m);
      // The node asks for work before each request, so it gets every run that has its turn.
      const offered = new Set<string>();
      const fetch: Fetch = async (...request) => {
        await scene.settle();
        for (const name of await onNode(scene)) offered.add(name);
        return injecting(scene.app)(...request);
      };
      const given = { env: { MESH_SERVER: "http://127.0.0.1" }, fetch: fetch as never };
      const { out } = await mesh(["cancel", "cronjob/dump", "-n", "shop"], given);
      expect(out.match(/ cancelled$/gm)).toHaveLength(51);
      await report(scene, { status: "removed" });
      expect([[...offered], await onNode(scene)]).toEqual([[run(5)], []]);
    },
    60_000,
  );
});

describe("an apply and its previews", () => {
  it("keep what is due through an edit of the timing, and say which runs wait", async () => {
    const scene = await startScene();
    await createDump(scene, EVERY_FIVE);
    await scene.cli("suspend --all");
    await jump(scene, 17);
    for (const text of await previewAndApply(scene, { schedule: "0 * * * *" })) {
      expect(text).toMatch(/3 occurrences from \S+12:05:00Z to \S+12:15:00Z are left waiting/);
      expect(text).not.toContain("will not run");
    }
    await scene.cli("resume --all");
    await scene.settle();
    expect(await drain(scene)).toEqual([5, 10, 15].map(run));
  });

  it.each([100, 2])("announce one start of many, with a limit of %i", async (limit) => {
    const scene = await afterOutage(15, { concurrencyPolicy: "Queue" });
    await report(scene, { status: "running" });
    const fields = { schedule: "0 * * * *", missedScheduleLimit: limit };
    for (const text of await previewAndApply(scene, fields)) {
      expect(text).toMatch(/14 occurrences from \S+12:10:00Z to \S+13:15:00Z start in turn/);
      expect(text).not.toContain("at once");
    }
    expect(await drain(scene)).toHaveLength(15);
  });

  it("name the waiting runs that Replace stops", async () => {
    const scene = await afterOutage(15, { concurrencyPolicy: "Forbid" });
    await report(scene, { status: "running" });
    await jump(scene, 5);
    for (const text of await previewAndApply(scene, { concurrencyPolicy: "Replace" })) {
      expect(text.match(/the run \S+ is stopped/g)).toHaveLength(15);
      expect(text).toMatch(/the occurrence at \S+13:20:00Z starts in its turn/);
    }
    expect(await drain(scene)).toEqual([run(5), run(80)]);
  });

  it.each([
    [12, /12:05:00Z starts at once\n.*12:10:00Z starts in its turn/, [5, 10]],
    [62, /12 occurrences from \S+12:05:00Z to \S+13:00:00Z will not run/, []],
  ])("say what a CronJob does %i minutes after its prune", async (minutes, line, runs) => {
    const scene = await startScene();
    const flags = " --prune --owner infra";
    await cli(scene, `apply -f -${flags}`);
    await cli(scene, `apply -f -${flags}`, { name: "other", schedule: "0 3 1 1 *" });
    await jump(scene, minutes);
    for (const text of await previewAndApply(scene, {}, flags)) expect(text).toMatch(line);
    expect(await drain(scene)).toEqual(runs.map(run));
    const removed = (await scene.mesh.runs({})).filter(
      (row) => "reason" in row && row.reason === "removed",
    );
    expect(removed).toMatchObject(runs.length === 0 ? [{ outcome: "expire", count: 12 }] : []);
    expect(await scene.mesh.attention()).toEqual([]);
    expect(await cli(scene, "backfill dump --from 2h --missed-only")).toContain("no occurrence");
  });

  const daily = (startAt: number) => ({
    schedule: undefined,
    everySeconds: 86_400,
    startAt: new Date(startAt).toISOString(),
  });

  it("keep a startAt that moves with the clock, and say so", async () => {
    const scene = await startScene();
    await cli(scene, "apply -f -", daily(NOON + 600 * MINUTE));
    await jump(scene, 120);
    const texts = await previewAndApply(scene, daily(NOON + 720 * MINUTE));
    const edited = { ...daily(NOON + 720 * MINUTE), concurrencyPolicy: "Skip" };
    for (const text of [...texts, ...(await previewAndApply(scene, edited))]) {
      expect(text).toContain("keeps its start at 2026-10-13T22:00");
      expect(text).not.toContain("2026-10-14T00:00");
    }
    expect(texts.at(-1)).toContain("cronjob/dump unchanged");
    expect((await scene.mesh.cronJob("shop", "dump")).nextAt).toBe(NOON + 600 * MINUTE);
  });

  it("refuse a startAt that moves about as far as the clock for the second time", async () => {
    const scene = await startScene();
    for (const minutes of [600, 750]) {
      expect(await cli(scene, "apply -f -", daily(NOON + minutes * MINUTE))).toMatch(
        /dump (created|updated)/,
      );
      await jump(scene, 120);
    }
    for (const text of await previewAndApply(scene, daily(NOON + 900 * MINUTE))) {
      expect(text).toContain("startAt has again moved with the clock");
    }
    expect((await scene.mesh.cronJob("shop", "dump")).nextAt).toBe(NOON + 750 * MINUTE);
  });
});

it("a backfill reports what it leaves out, and its hint reruns that", async () => {
  const scene = await afterOutage(2);
  await drain(scene);
  await cli(scene, "apply -f -", { schedule: "1-59/5 * * * *", suspended: true });
  await jump(scene, 5);
  await cli(scene, "resume dump");
  const span = {
    from: new Date(NOON).toISOString(),
    to: new Date(scene.clock.now()).toISOString(),
  };
  expect(await scene.mesh.withoutRun("shop", "dump", span)).toMatchObject({
    occurrences: [new Date(NOON + 16 * MINUTE).toISOString()],
    leftOut: { firstAt: NOON + MINUTE, count: 3 },
  });
  const text = await cli(scene, "backfill dump --from 1h");
  expect(text).toMatch(/left out: 3 occurrences from .* which may have run/);
  expect(text).toContain(`mesh rerun ${run(1)}`);
  expect(await drain(scene)).toEqual([expect.stringMatching(/^dump-b.*1216$/)]);
  expect(await scene.mesh.backfill("shop", "dump", span)).toMatchObject({
    jobIds: [],
    leftOut: { count: 3 },
  });
  await cli(scene, `rerun ${run(1)}`);
  expect(await drain(scene)).toEqual([expect.stringMatching(/^dump-.*1201$/)]);
});
