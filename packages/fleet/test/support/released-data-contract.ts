import type { Store } from "@mesh/scheduler";
import { expect, it } from "vitest";
import { readAll } from "../fixtures/read.ts";
import { POLL_AHEAD } from "../fixtures/scenario.ts";
import type { Recording } from "../fixtures/unpack.ts";
import {
  createVirtualClock,
  DAY,
  hostOf,
  IMAGE,
  MINUTE,
  refusalOf,
  startBench,
} from "./harness.ts";

const SUCCESS = { status: "stopped", exitCode: 0 } as const;
const sortBy = <T>(items: readonly T[], key: (item: T) => string) =>
  [...items].sort((a, b) => key(a).localeCompare(key(b)));

/** Without what is computed anew, and the differences that docs/upgrade.md lists. */
function comparable(views: Recording["views"]) {
  const jobIds = new Set(views.jobs.map(({ state }) => state.job.id));
  return {
    ...views,
    tasks: sortBy(views.tasks, ({ task }) => task.id).map((view) =>
      view.task.actualStatus === "pending" ? { ...view, message: "" } : view,
    ),
    runs: sortBy(views.runs, (run) =>
      run.kind === "cronjob" ? `${run.schedule} ${run.firstAt}` : `${run.at}`,
    ).map((run) =>
      run.kind === "cronjob" && !jobIds.has(run.jobId ?? "") ? { ...run, jobId: "" } : run,
    ),
    // After a restore, a node is ahead only from its next poll on.
    nodes: views.nodes.map(
      ({ leaseExpiresAt: _, ahead: __, differingModules: ___, ...node }) => node,
    ),
    decisions: views.decisions.map(({ id: _, ...decision }) => decision),
  };
}

/** Tests of the data that fixtures/scenario.ts wrote with a release. */
export function releasedDataContract(
  recording: Recording,
  openStore: (now: () => number) => Promise<Store>,
) {
  const { views, assignments } = recording;
  const open = async () => {
    const clock = createVirtualClock(recording.now);
    const store = await openStore(clock.now);
    const bench = await startBench({ clock, watch: () => store, settings: { leaseSeconds: 3600 } });
    const jobOf = async (name: string) => (await bench.mesh.job("default", name)).state.job;
    return { ...bench, host: hostOf(bench, "manual"), jobOf };
  };
  const assigned = (name: string) =>
    assignments.find(({ jobName }) => jobName === name) ?? expect.fail(name);

  it("reads as in the release", async () => {
    const read = await readAll((await open()).mesh);
    read.events = read.events.slice(0, views.events.length);
    expect(comparable(read)).toMatchObject(comparable(views));
  });

  it("finds each Job and its tasks by id, in its own namespace only", async () => {
    const { mesh, jobOf } = await open();
    for (const view of views.jobs) {
      const { namespace, id, taskIds } = view.state.job;
      expect(await mesh.job(namespace, id)).toMatchObject(view);
      const tasks = await mesh.tasks(namespace, { job: id });
      expect(tasks.map(({ task }) => task.id).reverse()).toEqual(taskIds);
    }
    const newest = await jobOf("reused");
    expect(newest.status).toBe("succeeded");
    expect((await refusalOf(mesh.job("team", newest.id))).status).toBe(404);
  });

  it("sends the same tasks to old and new agents", async () => {
    const { app, host } = await open();
    const old = await app.inject({
      method: "POST",
      url: "/v1/agent/poll",
      body: { node: "manual" },
    });
    const sorted = (tasks: typeof assignments) => sortBy(tasks, ({ taskId }) => taskId);
    expect(sorted(old.json().tasks)).toEqual(sorted(assignments));
    expect(sorted(await host.tasks())).toEqual(sorted(assignments));
  });

  it("retries a running task, and takes a repeated report once", async () => {
    const { host, mesh, jobOf } = await open();
    const { taskId, jobId } = assigned("running");
    await host.report(taskId, { status: "failed", exitCode: 1 });
    const retry = (await host.tasks()).find((task) => task.jobId === jobId)?.taskId ?? "";
    await host.report(retry, SUCCESS, "done");
    await host.report(retry, SUCCESS, "done");
    expect(await jobOf("running")).toMatchObject({ status: "succeeded", taskIds: [taskId, retry] });
    expect((await mesh.tasks("default", { job: jobId }))[0]?.output).toBe("done");
    expect(await mesh.output(retry, { from: 99 })).toEqual([]);
    const events = await mesh.events({ after: views.events.length });
    expect(events.filter(({ type }) => type === "job.succeeded")).toMatchObject([
      { data: { jobId } },
    ]);
  });

  const late = views.tasks.find(({ jobName }) => jobName === "late")?.task.id;
  if (late !== undefined) {
    it("waits for the output of a task that has ended, and then has all of it", async () => {
      const { mesh } = await open();
      const pending = { items: [], isPending: true, tail: "last\n" };
      expect(await mesh.outputPage(late, { from: 1 })).toEqual(pending);
      const piece = { of: late, number: 1, at: recording.now, text: "second\nlast\n" };
      await mesh.sendOutput({ node: "manual", pieces: [piece] });
      expect((await mesh.output(late)).map(({ text }) => text)).toEqual(["first\n", piece.text]);
      expect((await mesh.outputPage(late, { from: 2 })).isPending).toBeFalsy();
    });
  }

  if (views.nodes.some(({ ahead }) => ahead)) {
    it("sends no declaration to a node that is ahead, until it is synced", async () => {
      const { mesh } = await open();
      // Once the server's generation has passed the agent's, only the stored hold protects it.
      for (const module of ["shop", "greeter"]) await mesh.assignModule(module, "ahead");
      expect((await mesh.node("ahead")).generation).toBeGreaterThan(POLL_AHEAD.generation);
      expect((await mesh.poll(POLL_AHEAD)).declaration).toBeUndefined();
      await mesh.syncNode("ahead");
      expect((await mesh.poll(POLL_AHEAD)).declaration?.modules).toHaveLength(2);
    });

    it("still asks a node to stop a step's run, and sends a step's secret", async () => {
      const { mesh } = await open();
      const status = { generation: 1, applied: true, current: true, problems: [] };
      expect((await mesh.heartbeat({ node: "sweeping", status })).cancelRuns).toEqual(["sweep-1"]);
      expect((await mesh.poll({ node: "sweeping" })).stepSecrets?.secrets).toMatchObject([
        { name: "token", value: "fixture välue" },
      ]);
    });

    it("keeps a CronJob's owner, and an applied Job beyond the retention", async () => {
      const { mesh, clock, advance, jobOf } = await open();
      const { pruned } = await mesh.pruneCronJobs("team", { owner: "ops", keep: [] });
      expect(pruned).toEqual(["owned"]);
      for (const { schedule } of await mesh.cronJobs("default")) {
        await mesh.deleteCronJob("default", schedule.spec.name);
      }
      clock.pass(400 * DAY);
      await advance(MINUTE);
      expect((await refusalOf(jobOf("claiming"))).status).toBe(404);
      expect((await jobOf("applied")).status).toBe("succeeded");
    });
  }

  it("completes a cancellation and a deletion", async () => {
    const { host, jobOf } = await open();
    for (const name of ["stopping", "deleting"])
      await host.report(assigned(name).taskId, { status: "removed" });
    expect(await host.tasks()).toHaveLength(assignments.length - 2);
    expect((await refusalOf(jobOf(assigned("deleting").jobId))).status).toBe(404);
  });

  it("keeps a Job's id when its name is used again, and refuses an active name", async () => {
    const { mesh, jobOf } = await open();
    const create = (name: string) => mesh.createJob("default", { kind: "Job", name, image: IMAGE });
    const before = await jobOf("reused");
    await create("reused");
    expect(await jobOf(before.id)).toEqual(before);
    expect((await jobOf("reused")).status).toBe("pending");
    expect((await refusalOf(create("running"))).status).toBe(409);
  });

  it("places a waiting Job, and keeps a claim on its node", async () => {
    const bench = await open();
    const volumeClaims = [{ claim: "data", target: "/data" }];
    await bench.mesh.createJob("default", { kind: "Job", name: "c", image: IMAGE, volumeClaims });
    const later = hostOf(bench, "later", { role: "later" });
    await later.join();
    expect(await later.tasks()).toMatchObject([{ namespace: "team", jobName: "waiting" }]);
  });

  it("keeps deadlines, retry delays and TTLs", async () => {
    const { advance, host, jobOf } = await open();
    // A stored lease of the scenario would end within these ten minutes.
    await host.beat();
    await advance(10 * MINUTE);
    expect((await jobOf("deadline")).reason).toBe("deadlineExceeded");
    expect((await refusalOf(jobOf("expiring"))).status).toBe(404);
    expect((await host.tasks()).find(({ jobName }) => jobName === "delayed")?.attempt).toBe(2);
  });

  it("decides each occurrence once, beside the runs that were active", async () => {
    const { advance, host, mesh } = await open();
    const firstAt = recording.now - (recording.now % MINUTE);
    const ledger = async (schedule: string) =>
      (await mesh.runs({ schedule })).flatMap((run) =>
        run.kind === "cronjob" && run.origin === "schedule"
          ? `${run.outcome} ${(run.firstAt - firstAt) / MINUTE}`
          : [],
      );
    await advance(MINUTE);
    expect(await ledger("limited")).toEqual(["create 1", "create 0"]);
    expect(await ledger("skip")).toEqual(["skip 1", "skip 0"]);
    expect(await ledger("deleted")).toEqual(["create 0"]);
    expect([...(await ledger("suspended")), ...(await ledger("forbid"))]).toEqual([]);
    await host.report(assigned("forbid-tonce").taskId, SUCCESS);
    expect(await ledger("forbid")).toEqual(["create 1", "create 0"]);
    await mesh.triggerCronJob("default", "limited", { id: "once" });
    expect(await mesh.runs({ schedule: "limited" })).toHaveLength(3);
  });

  it("serves the dashboard and metrics", async () => {
    const { app } = await open();
    for (const url of ["/metrics", "/api/attention", "/api/runs", "/api/schedules", "/api/jobs"]) {
      expect((await app.inject(url)).statusCode, url).toBe(200);
    }
  });
}
