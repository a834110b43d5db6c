import { describe, expect, it, vi } from "vitest";
import type { JobContext } from "../../src/index.ts";
import { readOverview } from "../../src/monitor/overview.ts";
import { claimJobs } from "../support/claims.ts";
import { WAIT } from "../support/exchange.ts";
import { type MakeStore, worldOf } from "./shared-queues.ts";

export function ungroupedOrderContract(name: string, make: MakeStore): void {
  describe(`ordered Jobs without a group on ${name}`, () => {
    it("run one at a time beside the groups, and whyJob names the one ahead", async () => {
      const { media, enqueue, expectStarted, finish, producer } = worldOf(make);
      await enqueue("a1", { input: "wait" });
      await enqueue("b2 a3", { input: "wait", priority: 9 });
      await enqueue("a4", { input: "wait", group: "x" });
      await media({ ordered: true }, ["a"]).start();
      await media({ ordered: true }, ["b"]).start();
      await expectStarted("a1 a4");
      expect(await producer.whyJob("b2")).toEqual({
        reason: "ordered",
        message: "b2 waits for an earlier Job of the queue media",
        blockedBy: ["a1"],
      });
      finish("a1");
      await expectStarted("a1 a4 b2");
      finish("b2");
      await expectStarted("a1 a3 a4 b2");
    });

    it("wait behind a delayed Job and a retry, and no claim is due before that", async () => {
      const { connect, handler, enqueue, started, clock, producer, store } = worldOf(make);
      const worker = connect({ work: { a: { handler, ordered: true } } });
      const backoff = { kind: "Constant", delaySeconds: 60 };
      await enqueue("a1", { delaySeconds: 60, input: "fail", backoffLimit: 1, backoff });
      await enqueue("a2 a3");
      for (const expected of [[], ["a1"]]) {
        await worker.runDue();
        expect(started).toEqual(expected);
        expect(await producer.whyJob("a3")).toMatchObject({ reason: "ordered", blockedBy: ["a1"] });
        const { handlers } = await readOverview(store);
        expect(handlers[0]?.backlog.causes[0]).toMatchObject({ reason: "ordered", count: 2 });
        const claim = { worker: "w", leaseMs: 1e3, writes: [], slots: 9, ahead: 0 };
        expect(
          await store.exchange({
            ...claim,
            queues: [{ name: "a", running: 0, mayReserve: false }],
          }),
        ).toMatchObject({
          jobs: [],
          queues: [{ state: "waiting", nextAt: clock.now + 60_000 }],
        });
        clock.now += 60_000;
      }
      await worker.runDue();
      expect(started).toEqual(["a1", "a1", "a2", "a3"]);
    });

    it("keep their order on many workers", async () => {
      const { connect, enqueue } = worldOf(make);
      const log: string[] = [];
      const handler = async ({ runId }: JobContext) => {
        log.push(runId);
        await new Promise((resolve) => setTimeout(resolve, 2));
        log.push(runId);
      };
      for (let i = 0; i < 4; i += 1)
        await connect({ work: { a: { handler, ordered: true } } }).start();
      const ids = Array.from({ length: 60 }, (_, i) => `a${i}`);
      for (let i = 0; i < 3; i += 1)
        await enqueue(ids.slice(20 * i, 20 * i + 20).join(" "), { priority: i });
      await vi.waitFor(() => expect(log).toEqual(ids.flatMap((id) => [id, id])), WAIT);
    });

    it("stay blocked after a claim has passed many blocked groups", async () => {
      const { connect, handler, producer, store } = worldOf(make);
      await connect({ work: { a: { handler, ordered: true } } }).runDue();
      const groups = [{}, ...Array.from({ length: 100 }, (_, i) => ({ group: `g${i}` }))];
      await producer.enqueueMany([...groups, ...groups].map((of) => ({ work: "a", ...of })));
      const claim = { works: ["a"], worker: "w", leaseMs: 1e6 };
      expect(await claimJobs(store, { ...claim, limit: 200 })).toHaveLength(groups.length);
      expect(await claimJobs(store, { ...claim, limit: 1 })).toEqual([]);
    });

    it("include the runs of schedules", async () => {
      const { connect, handler, enqueue, started, clock } = worldOf(make);
      const worker = connect({ work: { a: { handler, ordered: true } } });
      await worker.apply({ name: "tick", schedule: "30 * * * *", jobTemplate: { work: "a" } });
      await enqueue("a1", { delaySeconds: 2400 });
      clock.now += 1_800_000;
      await worker.runDue();
      expect(started).toEqual([]);
      clock.now += 600_000;
      await worker.runDue();
      expect(started).toEqual(["a1", expect.stringContaining("tick")]);
    });

    it("run side by side again once the queue is no longer ordered", async () => {
      const { connect, handler, enqueue, expectStarted, producer } = worldOf(make);
      await enqueue("a1 a2 a3", { input: "wait" });
      await connect({ work: { a: { handler, ordered: true } } }).start();
      await expectStarted("a1");
      await producer.setLimits("a", { ordered: false });
      await expectStarted("a1 a2 a3");
    });
  });
}
