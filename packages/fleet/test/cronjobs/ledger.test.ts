import { replayDecision } from "@mesh/concurrency";
import { describe, expect, it } from "vitest";
import { newJob } from "../../src/model/job-spec.ts";
import {
  advanceWith,
  type Bench,
  createVirtualClock,
  IMAGE,
  MINUTE,
  NOON,
  onlyTask,
  refusalOf,
  SECOND,
  startBench,
  temporaryFolder,
  withHost,
} from "../support/harness.ts";
import { created, decideAgain, late, minutely, runOf } from "../support/schedules.ts";

describe("the ledger (S2)", () => {
  /** The checkpoint as before anything was decided, as if it had been lost. */
  async function loseCheckpoint({ database }: Bench): Promise<void> {
    const schedules = database.table("schedules");
    const [row] = await database.exec(`select state from ${schedules}`, []);
    const { lastScheduleAt: _, ...state } = JSON.parse(row?.state as string);
    const text = `update ${schedules} set state = $1, base_at = $2`;
    await database.exec(text, [JSON.stringify(state), NOON]);
  }

  it("the name is free once the run has ended; the ledger keeps it from a second one", async () => {
    const bench = await withHost();
    const { mesh, host, database, store } = bench;
    await mesh.createCronJob("default", minutely);
    await advanceWith(bench, host, MINUTE);
    const name = "report-202610131201";
    const found = () => store.loadJobs([{ namespace: "default", id: name }]);
    expect(await found()).toHaveLength(1);
    const [task] = await host.tasks();
    await host.report(task?.taskId as string, { status: "stopped", exitCode: 0 });
    await mesh.deleteJob("default", name);
    expect(await found()).toEqual([]);
    await loseCheckpoint(bench);
    await decideAgain(bench);
    expect(await mesh.jobs("default")).toEqual([]);
    expect(await created(bench)).toEqual([NOON + MINUTE]);
    expect(await mesh.cronJob("default", "report")).not.toHaveProperty("problem");
    // Without the row nothing would stand in the way.
    await database.exec(`delete from ${database.table("ledger")}`, []);
    await loseCheckpoint(bench);
    await decideAgain(bench);
    expect((await mesh.jobs("default")).map(({ state }) => state.job.spec.name)).toEqual([name]);
  });

  it("finished, failed, deleted or pruned: no run's end reopens its occurrence (D11)", async () => {
    const file = `${temporaryFolder()}/server.db`;
    const clock = createVirtualClock(NOON);
    const bench = await withHost({ file, clock });
    const { mesh, host } = bench;
    const limits = { successfulJobsHistoryLimit: 1, failedJobsHistoryLimit: 1 };
    await mesh.createCronJob("default", { ...minutely, ...limits });
    const codes = [0, 0, 5, 5, 0];
    for (const exitCode of codes) {
      await host.join();
      await late(bench, MINUTE);
      const [task] = await host.tasks();
      await host.report(task?.taskId as string, { status: "stopped", exitCode });
    }
    await mesh.deleteJob("default", "report-202610131204");
    // Pruned to one of each kind, and one of those deleted by hand.
    expect((await mesh.jobs("default")).map(({ state }) => state.job.spec.name)).toEqual([
      "report-202610131205",
    ]);
    const history = await mesh.runs({ schedule: "report" });
    expect(
      history.map((run) => run.kind === "cronjob" && [run.jobStatus, run.lastExitCode]),
    ).toEqual([...codes].reverse().map((code) => [code === 0 ? "succeeded" : "failed", code]));
    await bench.stop();
    const again = await startBench({ file, clock });
    await decideAgain(again);
    expect(await again.mesh.jobs("default")).toHaveLength(1);
    // Without a checkpoint the ledger alone knows of them; what comes next is created.
    await loseCheckpoint(again);
    await decideAgain(again);
    expect(await again.mesh.jobs("default")).toHaveLength(1);
    await again.advance(MINUTE);
    expect(await created(again)).toEqual([1, 2, 3, 4, 5, 6].map((m) => NOON + m * MINUTE));
  });

  it("nor does it free the id of a trigger, once the run was deleted (D10)", async () => {
    const { mesh, host } = await withHost();
    await mesh.createCronJob("default", { ...minutely, suspended: true });
    await mesh.triggerCronJob("default", "report", { id: "once" });
    await host.report(await onlyTask(host), { status: "stopped", exitCode: 0 });
    await mesh.deleteJob("default", "report-tonce");
    await mesh.triggerCronJob("default", "report", { id: "once" });
    expect(await mesh.jobs("default")).toEqual([]);
  });

  it("the evidence outlives the runs: it is still served, and replays (D9a)", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const limits = { successfulJobsHistoryLimit: 0 };
    await mesh.createCronJob("default", { ...minutely, ...limits });
    await advanceWith(bench, host, MINUTE);
    const kept = await mesh.decisions("default", "report");
    const [task] = await host.tasks();
    await host.report(task?.taskId as string, { status: "stopped", exitCode: 0 });
    expect(await mesh.jobs("default")).toEqual([]);
    await mesh.deleteCronJob("default", "report");
    expect((await refusalOf(mesh.cronJob("default", "report"))).status).toBe(404);
    const [served] = await mesh.decisions("default", "report");
    expect(served).toEqual(kept[0]);
    const { decision } = served as (typeof kept)[number];
    expect(replayDecision(decision.evidence)).toEqual(decision);
    expect(decision.evidence).toMatchObject({ zoneData: process.versions.tz, now: NOON + MINUTE });
    expect(await runOf(bench, NOON + MINUTE)).toMatchObject({ jobStatus: "succeeded" });
  });

  it("a name that another's active Job holds: held, reported, created once free (D10)", async () => {
    const bench = await startBench();
    const { mesh, fleet } = bench;
    await mesh.createCronJob("default", minutely);
    const name = "report-202610131201";
    const foreign = newJob("default", { name: "foreign", image: IMAGE }, NOON);
    await fleet.scheduler.jobs.insert({ ...foreign, id: name, facts: undefined });
    await bench.advance(MINUTE);
    expect(await created(bench)).toEqual([]);
    const held = (await mesh.events({ after: 0 })).filter(({ type }) => type === "run.held");
    expect(held.map(({ message }) => message)).toEqual([
      expect.stringContaining("another Job has the run's name"),
    ]);
    await bench.advance(10 * SECOND);
    await mesh.deleteJob("default", name);
    await bench.advance(30 * SECOND);
    expect(await created(bench)).toEqual([NOON + MINUTE]);
    expect((await mesh.job("default", name)).origin?.scheduleName).toBe("report");
  });
});
