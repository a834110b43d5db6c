import { describe, expect, it, onTestFinished } from "vitest";
import { startPgBouncer } from "../pgbouncer.ts";
import { serverUrl } from "../postgres-fixture.ts";
import { busiestWindow, cluster, jobsOf, WAIT } from "./cluster.ts";

const oneEach = (groups: number) =>
  Array.from({ length: groups }, (_, i) => jobsOf(`g${i}`, 1)).flat();

describe.skipIf(!serverUrl).each([
  ["perGroup: 1", { concurrency: { perGroup: 1 } }],
  ["ordered", { ordered: true }],
])("one Job per group with %s", (_, limits) => {
  it("a claim for many free slots takes one Job of each group", async () => {
    const queue = cluster(limits);
    await queue.enqueue([...jobsOf("a", 9), ...jobsOf("b", 9)]);
    await queue.start(3);
    await queue.expectRunning("a-0", "b-0");
  });

  it("a full group with an older, more urgent backlog starves no other", async () => {
    const queue = cluster(limits);
    queue.blockOnly(/^full/);
    await queue.enqueue(jobsOf("full", 3_000).map((job) => ({ ...job, priority: 9 })));
    await queue.enqueue(oneEach(50));
    await queue.start(2);
    await queue.succeeded(50);
    await queue.expectRunning("full-0");
  });

  it("a Job that commits after its predecessor has ended still starts", async () => {
    const queue = cluster(limits);
    await queue.start(2);
    await queue.enqueue(jobsOf("a", 1));
    await queue.expectRunning("a-0");
    const transaction = await queue.begin();
    await queue.enqueue([{ group: "a", input: "late" }], transaction);
    queue.finish("a-0");
    await queue.succeeded(1);
    await queue.expectRunning();
    await transaction.query("commit");
    await queue.expectRunning("late");
  });

  it("open transactions in a group block neither each other nor its claims", async () => {
    const queue = cluster(limits);
    await queue.start(2);
    const [slow, undone, quick] = [await queue.begin(), await queue.begin(), await queue.begin()];
    for (const [input, transaction] of Object.entries({ slow, undone, quick })) {
      await queue.enqueue([{ group: "a", input }], transaction);
    }
    await quick.query("commit");
    await queue.expectRunning("quick");
    await slow.query("commit");
    await undone.query("rollback");
    await queue.enqueue([{ group: "a", input: "last" }]);
    await queue.expectRunning("quick");
    queue.finishAll();
    await queue.succeeded(3);
    expect(queue.started).toEqual(["quick", "slow", "last"]);
  });

  it("a locked row of one group strands no Job of another", async () => {
    const queue = cluster(limits);
    queue.finishAll();
    await queue.enqueue([...jobsOf("locked", 1), ...oneEach(20)]);
    const transaction = await queue.begin();
    await transaction.query(`select from ${queue.schema}.jobs where id = 'locked-0' for update`);
    await queue.start(2);
    await queue.succeeded(20);
    await transaction.query("rollback");
    await queue.succeeded(21);
    expect(queue.started).toHaveLength(21);
  });

  it("an attempt that ends after losing its lease frees no second slot", async () => {
    const queue = cluster(limits);
    await queue.enqueue(jobsOf("a", 1));
    await queue.start(1, { leaseSeconds: 600 });
    await queue.expectRunning("a-0");
    // After its first upkeep, the first worker has no heartbeat due, so it does not notice.
    await expect.poll(() => queue.count("sweeps"), WAIT).toBe(1);
    await queue.admin.query(
      `update ${queue.schema}.jobs set lease_expires_at = 1 where id = 'a-0'`,
    );
    await queue.start(2);
    await queue.expectRunning("a-0", "a-0");
    await queue.enqueue(jobsOf("a", 3).slice(1));
    queue.finish("a-0");
    await queue.expectRunning("a-0");
    queue.finishAll();
    await queue.succeeded(3);
    expect(queue.started).toEqual(["a-0", "a-0", "a-1", "a-2"]);
  });
});

describe.skipIf(!serverUrl)("limits across stores", () => {
  it("simultaneous claims fill the total and the group limit, and exceed neither", async () => {
    const queue = cluster({ concurrency: { global: 5, perGroup: 2 } });
    await queue.start(4);
    await queue.enqueue(["a", "b", "c"].flatMap((group) => jobsOf(group, 40)));
    for (let round = 1; round <= 15; round += 1) {
      await expect.poll(queue.running, WAIT).toHaveLength(5);
      expect(
        queue
          .running()
          .map((name) => name[0])
          .join(""),
      ).not.toMatch(/(.)\1\1/);
      expect(await queue.count("jobs where status = 'running'")).toBe(5);
      for (const name of queue.running()) queue.finish(name);
    }
  });

  it("a total limit equal to the number of workers keeps each of them busy", async () => {
    const queue = cluster({ concurrency: { global: 3, perProcess: 1 } });
    await queue.start(3);
    await queue.enqueue(jobsOf("a", 9));
    await queue.expectRunning("a-0", "a-1", "a-2");
    for (const name of queue.running()) queue.finish(name);
    await queue.expectRunning("a-3", "a-4", "a-5");
    expect((await queue.client.workers()).map(({ running }) => running)).toEqual([1, 1, 1]);
  });

  it("a group that is never blocked still takes turns with a small one", async () => {
    const queue = cluster({ concurrency: { global: 1 } });
    queue.blockOnly(/^small/);
    await queue.enqueue([...jobsOf("large", 500), ...jobsOf("small", 1)]);
    await queue.start(3);
    await queue.expectRunning("small-0");
    // Each worker may begin with the large group.
    expect(queue.started.indexOf("small-0")).toBeLessThanOrEqual(3);
  });

  it("one free group is found among hundreds of blocked ones", async () => {
    const queue = cluster({ ordered: true });
    const heads = oneEach(300).map((job) => ({ ...job, startAt: Date.now() + 3_600_000 }));
    await queue.enqueue([...heads, ...heads.map(({ group }) => ({ group, input: "behind" }))]);
    await queue.start(2);
    await queue.enqueue(jobsOf("free", 1));
    await queue.expectRunning("free-0");
  });

  it("the head of an ordered group blocks it during a backoff, but not once it has failed", async () => {
    const queue = cluster({ ordered: true });
    const backoff = { kind: "Constant", delaySeconds: 1 } as const;
    await queue.enqueue(jobsOf("a", 2).map((job) => ({ ...job, backoff, backoffLimit: 1 })));
    await queue.start(3);
    for (const attempt of [1, 2]) {
      await queue.expectRunning("a-0");
      queue.finish("a-0", new Error(`attempt ${attempt} fails`));
    }
    await queue.expectRunning("a-1");
  });

  it("a lowered limit lets running Jobs finish, and binds the older workers too", async () => {
    const queue = cluster({ concurrency: { global: 3 } });
    await queue.enqueue(jobsOf("a", 6));
    await queue.start(2);
    await queue.expectRunning("a-0", "a-1", "a-2");
    await queue.start(1, { concurrency: { global: 1 } });
    queue.finish("a-0");
    queue.finish("a-1");
    await queue.succeeded(2);
    await queue.expectRunning("a-2");
    expect(await queue.client.whyJob("a-3")).toMatchObject({
      reason: "globalLimit",
      blockedBy: ["a-2"],
    });
    queue.finish("a-2");
    await queue.succeeded(3);
    await queue.expectRunning("a-3");
  });

  it("1000 idle groups leave their Jobs and at most three turns", async () => {
    const rateLimit = { starts: 1, perSeconds: 0.2, perGroup: true };
    const queue = cluster({ ordered: true, rateLimit });
    queue.finishAll();
    await queue.start(2, { leaseSeconds: 3 });
    await expect.poll(() => queue.client.workers(), WAIT).toHaveLength(2);
    // Whatever the groups, job_counts gains a row per statement, and rollups one per interval.
    const tables = `select tablename from pg_tables
      where schemaname = $1 and tablename not in ('jobs', 'job_counts', 'rollups', 'turns')`;
    const { rows } = await queue.admin.query(tables, [queue.schema]);
    const sizes = () =>
      Promise.all(rows.map(async ({ tablename }) => [tablename, await queue.count(tablename)]));
    await expect.poll(() => queue.count("sweeps"), WAIT).toBe(1);
    const before = await sizes();
    await queue.pauseBriefly({ group: "g1" });
    await queue.enqueue(oneEach(1_000).map((job) => ({ ...job, unique: job.id })));
    await queue.succeeded(1_000);
    // An expired start is kept for another minute.
    await queue.admin.query(
      `update ${queue.schema}.rate_starts set expires_at = expires_at - 60000`,
    );
    await expect.poll(sizes, WAIT).toEqual(before);
    // A claim does not write only to delete the last few turns of a queue.
    await expect.poll(() => queue.count("turns"), WAIT).toBeLessThan(4);
  });

  it("limits, order, rate and debounce hold behind PgBouncer in transaction mode", async () => {
    const pooler = await startPgBouncer(serverUrl);
    onTestFinished(pooler.stop);
    const rateLimit = { starts: 4, perSeconds: 0.3 };
    const queue = cluster({ ordered: true, concurrency: { global: 2 }, rateLimit }, pooler.url);
    await queue.start(3);
    await queue.enqueue([...jobsOf("a", 5), ...jobsOf("b", 5)]);
    await queue.expectRunning("a-0", "b-0");
    const transaction = await queue.begin();
    for (const input of ["edit-1", "edit-2"]) {
      await queue.enqueue([{ input, debounce: { key: "k", seconds: 0.01 } }], transaction);
    }
    await transaction.query("commit");
    await queue.expectRunning("a-0", "b-0");
    queue.finishAll();
    await queue.succeeded(11);
    const startsOf = (prefix: string) => queue.started.filter((name) => name.startsWith(prefix));
    expect(startsOf("a")).toEqual(["a-0", "a-1", "a-2", "a-3", "a-4"]);
    expect(startsOf("edit")).toEqual(["edit-2"]);
    expect(await busiestWindow(queue, 300)).toBeLessThanOrEqual(4);
  });
});
