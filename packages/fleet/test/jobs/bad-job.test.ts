import { describe, expect, it } from "vitest";
import {
  type Bench,
  hostOf,
  IMAGE,
  MINUTE,
  refusalOf,
  SECOND,
  withHost,
} from "../support/harness.ts";

/** Changes a stored row by hand, as a faulty tool or a newer version might have left it. */
async function spoil({ database }: Bench, name: string): Promise<void> {
  await database.exec(
    `update ${database.table("jobs")} set history = '{}', claimed_at = null where id = $1`,
    [name],
  );
}

const job = (name: string, more = {}) => ({ kind: "Job", name, image: IMAGE, ...more }) as const;

describe("one bad row stops no other Job (D1)", () => {
  it("lists, placement, polls and new Jobs go on; the bad one is marked", async () => {
    const bench = await withHost();
    const { mesh, host, settle } = bench;
    await mesh.createJob("default", job("bad"));
    await settle();
    await spoil(bench, "bad");
    await mesh.createJob("default", job("good"));
    await host.join();
    await settle();
    expect((await host.tasks()).map(({ jobName }) => jobName)).toEqual(["good"]);
    const listed = await mesh.jobs("default");
    const summaries = listed.map(({ state, problem }) => [
      state.job.spec.name,
      problem !== undefined,
    ]);
    expect(summaries).toEqual([
      ["good", false],
      ["bad", true],
    ]);
    const calls = [
      mesh.job("default", "bad"),
      mesh.cancelJob("default", "bad"),
      mesh.applyJob("default", job("bad")),
    ].map(refusalOf);
    for (const { status, error } of await Promise.all(calls)) {
      expect([status, error.code]).toEqual([409, "job.unreadable"]);
    }
    await mesh.deleteJob("default", "bad");
    await mesh.createJob("default", job("bad"));
    await settle();
    expect(await host.tasks()).toHaveLength(2);
  });

  it("reports, lost nodes and deadlines go on", async () => {
    const bench = await withHost();
    const { mesh, host, settle } = bench;
    await hostOf(bench, "b").join();
    const more = { activeDeadlineSeconds: 60, backoffLimit: 1 };
    await mesh.createJob("default", job("bad", more));
    await mesh.createJob("default", job("good", more));
    await settle();
    const tasks = await host.tasks();
    expect(tasks).toHaveLength(2);
    await spoil(bench, "bad");
    const at = bench.clock.now();
    const report = { status: "running" } as const;
    const sent = tasks.map(
      ({ taskId }) => ({ kind: "task", id: taskId, at, taskId, report }) as const,
    );
    const { acknowledged } = await mesh.report({ node: "a", reports: sent });
    expect(acknowledged).toHaveLength(2);
    expect((await mesh.job("default", "good")).state.job.status).toBe("running");
    await bench.advance(31 * SECOND);
    expect((await mesh.node("a")).ready).toBe(false);
    expect((await mesh.job("default", "good")).state.job.attempts).toBe(2);
    await bench.advance(MINUTE);
    expect((await mesh.job("default", "good")).state.job.status).toBe("failed");
  });

  it("a schedule whose run cannot be read waits with its reason, until the run is deleted", async () => {
    const bench = await withHost();
    const { mesh, host } = bench;
    const name = "s";
    await mesh.createCronJob("default", {
      kind: "CronJob",
      name,
      schedule: "* * * * *",
      concurrencyPolicy: "Forbid",
      jobTemplate: { image: IMAGE },
    });
    await bench.advance(MINUTE);
    const [run] = await mesh.jobs("default");
    await spoil(bench, run?.state.job.spec.name as string);
    await bench.advance(MINUTE);
    expect(await mesh.runs()).toHaveLength(1);
    await mesh.deleteJob("default", run?.state.job.id as string);
    await host.join();
    await bench.advance(5 * MINUTE);
    expect((await mesh.runs()).length).toBeGreaterThan(1);
    expect((await mesh.cronJob("default", name)).problem).toBeUndefined();
  });
});
