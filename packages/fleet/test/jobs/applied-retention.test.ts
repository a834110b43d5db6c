import { describe, expect, it } from "vitest";
import { listProblems } from "../../src/problems/list.ts";
import { DAY, HOUR, IMAGE, onlyTask, pruner, withHost } from "../support/harness.ts";
import { openInbox } from "../support/receiver.ts";

const seed = { kind: "Job", name: "seed", image: IMAGE } as const;

/** A server whose node stays ready while days are skipped. */
async function start(options: Parameters<typeof withHost>[0] = {}) {
  const bench = await withHost({ ...options, settings: { leaseSeconds: 100 * 86_400 } });
  const { mesh, host, clock, settle } = bench;
  return {
    ...bench,
    apply: async (manifest: object = {}, options = {}) =>
      (await mesh.applyJob("default", { ...seed, ...manifest }, options)).outcome,
    async finish(exitCode = 0) {
      await settle();
      await host.report(await onlyTask(host), { status: "stopped", exitCode });
    },
    async skip(ms: number) {
      clock.pass(ms);
      await host.beat();
    },
    count: async () => (await mesh.jobs("default")).length,
  };
}

describe("an applied Job outlasts retention (S6)", () => {
  it("whatever its outcome, until it is deleted; a failure is a problem for 7 days", async () => {
    const { mesh, fleet, apply, finish, skip } = await start();
    const jobs = [{ name: "good" }, { name: "bad", backoffLimit: 0 }, { name: "cancelled" }];
    for (const [exitCode, job] of jobs.entries()) {
      await apply(job);
      if (job.name === "cancelled") await mesh.cancelJob("default", job.name);
      else await finish(exitCode);
    }
    await skip(6 * DAY);
    expect(await listProblems(fleet, { isFresh: true })).toHaveLength(1);
    await skip(2 * DAY);
    expect(await listProblems(fleet, { isFresh: true })).toEqual([]);
    await skip(60 * DAY);
    for (const job of jobs) expect(await apply(job)).toBe("unchanged");
    await mesh.deleteJob("default", "good");
    expect(await apply({ name: "good" })).toBe("created");
  });

  it("but not its own TTL", async () => {
    const { apply, finish, skip, count } = await start();
    await apply({ ttlSecondsAfterFinished: 10 * 86_400 });
    await finish();
    await skip(9 * DAY);
    expect(await count()).toBe(1);
    await skip(2 * DAY);
    expect(await count()).toBe(0);
  });

  it("also if apply only found it unchanged; a created Job expires, despite a dry run", async () => {
    const { mesh, apply, finish, skip } = await start();
    for (const name of ["seed", "other"]) {
      await mesh.createJob("default", { ...seed, name });
      await finish();
    }
    await apply();
    await apply({ name: "other" }, { dryRun: true });
    await skip(8 * DAY);
    expect((await mesh.jobs("default")).map(({ state }) => state.job.spec.name)).toEqual(["seed"]);
  });

  it("with one record for its name, however often it is run again or replaced", async () => {
    const { mesh, apply, finish, skip, count } = await start();
    await apply();
    await finish();
    await mesh.createJob("default", seed);
    await finish();
    await skip(8 * DAY);
    expect([await count(), await apply()]).toEqual([1, "unchanged"]);
    await mesh.createJob("default", seed);
    await finish();
    expect(await apply({ command: ["true"] }, { replace: true })).toBe("replaced");
    await finish();
    await skip(8 * DAY);
    expect([await count(), await apply({ command: ["true"] })]).toEqual([1, "unchanged"]);
  });
});

it("a month with a daily apply and prune repeats no Job and sends no alert", async () => {
  const inbox = await openInbox();
  const { mesh, fleet, host, apply, settle, skip, count } = await start({
    notify: [{ url: inbox.url, headers: {} }],
  });
  const schedules = { nightly: "0 0 * * *", weekly: "0 12 * * 0" };
  const keep = Object.keys(schedules);
  const prune = pruner(fleet);
  const runs: Record<string, number> = {};
  for (let day = 0; day < 31; day += 1) {
    await apply();
    for (const [name, schedule] of Object.entries(schedules)) {
      const manifest = { kind: "CronJob", name, schedule, jobTemplate: { image: IMAGE } } as const;
      await mesh.applyCronJob("default", manifest, { owner: "git" });
    }
    expect((await mesh.prune("default", { owner: "git", keep })).pruned).toEqual([]);
    await settle();
    for (const ms of [0, 12 * HOUR, 12 * HOUR]) {
      await skip(ms);
      for (const { taskId } of await host.tasks()) {
        const name = /seed|nightly|weekly/.exec(taskId)?.[0] ?? taskId;
        runs[name] = (runs[name] ?? 0) + 1;
        await host.report(taskId, { status: "stopped", exitCode: 0 }, "done\n");
      }
    }
    await prune();
  }
  expect(runs).toEqual({ seed: 1, nightly: 31, weekly: 4 });
  expect(await count()).toBe(1 + 7 + 1);
  expect(inbox.got).toEqual([]);
});
