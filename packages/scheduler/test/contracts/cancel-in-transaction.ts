import { describe, expect, it } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { started } from "../support/started.ts";
import { eventually } from "../support/time.ts";

/** A store, and a connection to its database. */
export type Connect = () => Promise<{
  readonly store: InternalStore;
  readonly transaction: unknown;
  send(text: string): unknown;
}>;

export function cancelInTransactionContract(name: string, connect: Connect): void {
  async function setUp() {
    const { store, transaction, send } = await connect();
    const aborts: string[] = [];
    const slow = ({ signal }: HandlerContext) =>
      new Promise((_, reject) => {
        signal.addEventListener("abort", () => {
          aborts.push(signal.reason.code);
          reject(signal.reason);
        });
      });
    const approve = ({ receive }: HandlerContext) => receive("approval", { timeoutSeconds: 3_600 });
    // No heartbeat falls into a test, so only a notification can abort the handler.
    const service = await started(
      { slow, approve: { handler: approve } },
      { store, leaseSeconds: 3_600 },
    );
    const cancel = async (id: string, end: string): Promise<boolean> => {
      await send("begin");
      return service.scheduler.cancel(id, { transaction }).finally(() => send(end));
    };
    return { ...service, transaction, send, cancel, aborts };
  }

  describe(`send in a transaction on ${name}`, () => {
    it("wakes the Job with the commit, and a rollback leaves no message or key", async () => {
      const { scheduler, transaction, send, eventOf, reaches } = await setUp();
      await scheduler.enqueue({ work: "approve", id: "a" });
      await eventOf("job.snoozed");
      const options = { transaction, idempotencyKey: "hook" };
      for (const end of ["rollback", "commit"]) {
        await send("begin");
        expect(await scheduler.send("a", "approval", end, options)).toEqual({ isNew: true });
        expect(await scheduler.send("a", "approval", "again", options)).toEqual({ isNew: false });
        await send(end);
      }
      await reaches("a", "succeeded");
      expect(await scheduler.job("a")).toMatchObject({ result: "commit" });
    });

    it("reaches a Job of the same transaction, which a refusal leaves usable", async () => {
      const { scheduler, transaction, send, reaches } = await setUp();
      const approve = () => scheduler.send("a", "approval", "yes", { transaction });
      await send("begin");
      await expect(approve()).rejects.toMatchObject({ code: "notFound" });
      await scheduler.enqueue({ work: "approve", id: "a" }, { transaction });
      await approve();
      await send("commit");
      await reaches("a", "succeeded");
      expect(await scheduler.job("a")).toMatchObject({ result: "yes" });
    });
  });

  describe(`cancel in a transaction on ${name}`, () => {
    it("ends a waiting Job and its dependents only with the commit", async () => {
      const { scheduler, cancel, events, reaches } = await setUp();
      await scheduler.enqueue({ work: "other", id: "a" });
      await scheduler.enqueue({ work: "other", id: "b", after: ["a"] });
      expect(await cancel("a", "rollback")).toBe(true);
      expect(await scheduler.job("a")).toMatchObject({ status: "pending" });
      expect(events).toEqual([]);
      expect([await cancel("a", "commit"), await cancel("a", "commit")]).toEqual([true, false]);
      await reaches("a", "cancelled");
      await eventually(async () => (await scheduler.counts()).other?.pending).toBe(0);
    });

    it("aborts a running handler after the commit", async () => {
      const { scheduler, cancel, aborts, reaches } = await setUp();
      await scheduler.enqueue({ work: "slow", id: "a" });
      await reaches("a", "running");
      await cancel("a", "rollback");
      expect([(await scheduler.job("a"))?.status, aborts]).toEqual(["running", []]);
      await cancel("a", "commit");
      await eventually(() => aborts).toEqual(["cancelled"]);
    });

    it("emits one event for each committed cancellation, at the latest when it stops", async () => {
      const { scheduler, transaction, send, cancel, events, eventOf } = await setUp();
      const ids = ["committed", "undone", "repeated", "plain", "nested", "deleted"];
      await scheduler.enqueueMany(ids.map((id) => ({ work: "other", id })));
      await cancel("committed", "commit");
      expect(await eventOf("job.cancelled")).toMatchObject({ jobId: "committed", work: "other" });
      for (const id of ["undone", "repeated", "plain"]) await cancel(id, "rollback");
      await scheduler.cancel("plain");
      await cancel("repeated", "commit");
      await send("begin");
      await scheduler.enqueue({ work: "other", id: "unborn" }, { transaction });
      await scheduler.cancel("unborn", { transaction });
      await send("rollback; begin; savepoint nested");
      await scheduler.cancel("nested", { transaction });
      await send("rollback to nested");
      await scheduler.cancel("deleted", { transaction });
      await scheduler.delete("deleted", { transaction });
      await send("commit");
      await scheduler.stop();
      const cancelled = events.flatMap((event) =>
        event.type === "job.cancelled" ? event.jobId : [],
      );
      expect(cancelled.sort()).toEqual(["committed", "deleted", "plain", "repeated"]);
    });

    it("lets a dependent wait for the Job that stands for a request of its list", async () => {
      const { scheduler, store, transaction, send } = await setUp();
      await scheduler.enqueue({ work: "other", id: "first", unique: "key" });
      await send("begin");
      await scheduler.enqueueMany(
        [
          { work: "other", id: "second", unique: "key" },
          { work: "other", id: "last", after: ["second"] },
        ],
        { transaction },
      );
      await send("commit");
      const edges = await store.jobData.dependencies([{ namespace: "default", id: "last" }]);
      expect(edges).toMatchObject([{ afterId: "first", status: "pending" }]);
    });

    it("has a counterpart in delete", async () => {
      const { scheduler, transaction, send } = await setUp();
      await scheduler.enqueue({ work: "other", id: "a" });
      await scheduler.cancel("a");
      for (const [end, status] of [["rollback", "cancelled"], ["commit"]] as const) {
        await send("begin");
        expect(await scheduler.delete("a", { transaction })).toBe(true);
        await send(end);
        expect((await scheduler.job("a"))?.status).toBe(status);
      }
    });

    it("refuses an unknown Job, and a connection without a transaction", async () => {
      const { scheduler, cancel, transaction } = await setUp();
      await expect(cancel("a", "commit")).rejects.toMatchObject({ code: "notFound" });
      await scheduler.enqueue({ work: "other", id: "a" });
      const refusal = { code: "invalidTransaction" };
      await expect(scheduler.cancel("a", { transaction })).rejects.toMatchObject(refusal);
    });
  });
}
