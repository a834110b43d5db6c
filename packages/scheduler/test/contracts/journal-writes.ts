import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import { childRecords } from "../../src/jobs/child-records.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { wakeUp } from "../../src/model/waits.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { intercept } from "../support/intercept.ts";

const KEY = { namespace: "default", id: "job" };
const step = (name: string, value = "{}") => ({ kind: "step", name, value, at: 0 }) as const;

/** The writes and reads of a handler that take one round trip for several things. */
export function journalWritesContract(name: string, make: (now: () => number) => InternalStore) {
  async function setUp() {
    const store = make(() => 0);
    const scheduler = createScheduler({ store, onEvent() {} });
    onTestFinished(() => scheduler.stop());
    await scheduler.enqueue({ work: "a", id: KEY.id });
    const job = (await store.loadJobs([KEY]))[0] as JobRecord;
    const steps = async () => (await store.jobData.read(job, "step")).map((one) => one.name);
    return { store, scheduler, job, stale: { ...job, version: job.version - 1 }, steps };
  }

  describe(`the journal on ${name}`, () => {
    it("does not report a stale step as stored, beside a current one with its name", async () => {
      const { store, job, stale } = await setUp();
      const writes = [job, stale].map((one) => ({ job: one, entry: step("a") }));
      expect(await store.jobData.tryWriteSteps(writes)).toEqual([true, false]);
      expect((await store.jobData.tryWriteSteps(writes.toReversed()))[0]).toBe(false);
    });

    it("stores no part of a wait, a message or a call for a Job that has changed", async () => {
      const { store, scheduler, job, stale, steps } = await setUp();
      await scheduler.send(KEY.id, "m", 1);
      const messages = await store.waits.oldestMessages(job, ["m"]);
      const call = { call: "0:call", trace: undefined };
      const children = await childRecords(runtimeOf({ store }), job, call, [{ work: "b" }]);
      expect([
        await store.waits.watch(stale, [step("a")]),
        await store.waits.markRead(stale, [step("b")], messages[0] as never),
        await store.waits.addChildren(stale, step("c"), children),
      ]).toEqual([false, false, false]);
      expect([await steps(), await store.loadJobs(children)]).toEqual([[], []]);
      expect(await store.waits.oldestMessages(job, ["m"])).toEqual(messages);
    });

    it.each([{}, { id: "own" }])("a repeated call creates no child %j again", async (fields) => {
      const { store, job } = await setUp();
      const call = { call: "0:call", trace: undefined };
      const list = [{ work: "b", ...fields }];
      const children = await childRecords(runtimeOf({ store }), job, call, list);
      const add = () => store.waits.addChildren(job, step("c"), children);
      expect([await add(), await add()]).toEqual([true, true]);
      await store.saveJobs((await store.loadJobs(children)).map((before) => ({ before })));
      expect([await add(), await store.loadJobs(children)]).toEqual([true, []]);
    });

    it("a message that arrives during a replay beats a timeout that has passed since", async () => {
      let now = 0;
      const store = make(() => now);
      const resume: typeof store.waits.resume = async (...given) => {
        const read = await store.waits.resume(...given);
        await scheduler.send(KEY.id, "m", "in time");
        now = 61_000;
        return read;
      };
      const scheduler = createScheduler({
        store: intercept(store, { waits: { resume } }),
        work: { a: ({ receive }: HandlerContext) => receive("m", { timeoutSeconds: 60 }) },
        onEvent() {},
      });
      onTestFinished(() => scheduler.stop());
      await scheduler.enqueue({ work: "a", id: KEY.id });
      await scheduler.runDue();
      now = 59_000;
      await store.saveJobs((await store.loadJobs([KEY])).map((job) => wakeUp(job, now)));
      await scheduler.runDue();
      expect((await scheduler.job(KEY.id))?.result).toBe("in time");
    });

    it("replays more messages and larger outcomes than a resumption reads ahead", async () => {
      const names = Array.from({ length: 12 }, (_, i) => `m${i}`);
      const a = async ({ children, receive }: HandlerContext) => {
        const [child] = await children("c", [{ work: "large" }]);
        const values = await Promise.all(names.map((one) => receive(one, { timeoutSeconds: 60 })));
        return [String(child?.result).length, ...values];
      };
      const work = { a, large: () => "x".repeat(100_000) };
      const scheduler = createScheduler({ store: make(() => 0), work, onEvent() {} });
      onTestFinished(() => scheduler.stop());
      const { id } = await scheduler.enqueue({ work: "a" });
      await scheduler.runDue();
      for (const one of names.toReversed()) await scheduler.send(id, one, one);
      await scheduler.runDue();
      expect((await scheduler.job(id))?.result).toEqual([100_000, ...names]);
    });
  });
}
