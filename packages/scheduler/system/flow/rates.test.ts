import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { postgresStore } from "../../src/postgres.ts";
import { postgresFixture, serverUrl } from "../postgres-fixture.ts";
import { busiestWindow, cluster, jobsOf } from "./cluster.ts";

describe.skipIf(!serverUrl)("rate limits across stores", () => {
  it("a burst at the end of a window does not double the rate, and nothing is dropped", async () => {
    const queue = cluster({ rateLimit: { starts: 6, perSeconds: 0.5 } });
    queue.finishAll();
    await queue.start(4);
    await queue.enqueue(jobsOf("first", 1));
    await queue.succeeded(1);
    // Aims the burst at the end of the window. The limit must hold wherever it lands.
    await sleep(350);
    await queue.enqueue(jobsOf("burst", 17));
    await queue.succeeded(18);
    expect(await busiestWindow(queue, 500)).toBeLessThanOrEqual(6);
  });

  it.each([false, true])(
    "a start that expires during a claim frees one start (perGroup: %s)",
    async (perGroup) => {
      const { schema, newPool } = postgresFixture();
      let at = Date.now();
      let readsUntilJump = Infinity;
      const now = () => {
        readsUntilJump -= 1;
        if (readsUntilJump === 0) at += 40_000;
        return at;
      };
      let started = 0;
      const task = {
        rateLimit: { starts: 2, perSeconds: 60, perGroup },
        handler: () => void started++,
      };
      const store = postgresStore(newPool(), { schema, now });
      const scheduler = createScheduler({ store, work: { task }, leaseSeconds: 600 });
      onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
      const job = { work: "task", group: "a" } as const;
      await scheduler.enqueue(job);
      await scheduler.runDue();
      await scheduler.enqueueMany(Array(100).fill(job));
      // The window always holds two starts, 40 s apart. The older expires at each point of a claim.
      at += 40_000;
      await scheduler.runDue();
      for (let reads = 1; reads <= 60; reads += 1) {
        readsUntilJump = reads;
        while (readsUntilJump > 0) await scheduler.runDue();
        await scheduler.runDue();
        expect(started).toBe(2 + reads);
      }
    },
  );

  it("each group spends its own allowance, and a new worker gets no fresh one", async () => {
    const queue = cluster({ rateLimit: { starts: 2, perSeconds: 3_600, perGroup: true } });
    await queue.start(2);
    await queue.enqueue(jobsOf("a", 50));
    await queue.expectRunning("a-0", "a-1");
    await queue.start(1);
    await queue.enqueue(jobsOf("b", 3));
    await queue.expectRunning("a-0", "a-1", "b-0", "b-1");
    expect(await queue.client.whyJob("b-2")).toMatchObject({
      reason: "rateLimit",
      until: expect.any(Date),
    });
  });

  it("starting a few Jobs neither locks nor rewrites the backlog", async () => {
    const queue = cluster({ rateLimit: { starts: 2, perSeconds: 3_600 } });
    const [first] = await queue.enqueue(jobsOf("a", 1_000));
    const inserted = `select xmin from ${queue.schema}.jobs where id = $1`;
    const [{ xmin }] = (await queue.admin.query(inserted, [first?.id])).rows;
    await queue.start(3);
    await queue.expectRunning("a-0", "a-1");
    // A row lock leaves its transaction's id in xmax, even after the commit.
    expect(await queue.count(`jobs where xmin = '${xmin}' and xmax = '0'`)).toBe(998);
  });

  it("a retry spends the allowance, and blocked or uncommitted Jobs do not", async () => {
    const queue = cluster({ ordered: true, rateLimit: { starts: 3, perSeconds: 3_600 } });
    await queue.start(2);
    await queue.enqueue(jobsOf("uncommitted", 5), await queue.begin());
    await queue.enqueue(jobsOf("a", 5).map((job) => ({ ...job, backoffLimit: 1 })));
    await queue.expectRunning("a-0");
    queue.finish("a-0", new Error("rejected"));
    await queue.expectRunning("a-0");
    await queue.enqueue(jobsOf("b", 1));
    await queue.expectRunning("a-0", "b-0");
    await queue.enqueue(jobsOf("c", 1));
    await queue.expectRunning("a-0", "b-0");
  });

  it("a pause during a run blocks every worker until it ends", async () => {
    const queue = cluster({ concurrency: { global: 1 } });
    await queue.start(3);
    await queue.enqueue(jobsOf("a", 2));
    await queue.expectRunning("a-0");
    const until = await queue.pauseBriefly({ reason: "Retry-After" });
    queue.finishAll();
    await queue.succeeded(2);
    expect(await queue.count(`job_view where started_at >= '${until.toISOString()}'`)).toBe(1);
  });
});
