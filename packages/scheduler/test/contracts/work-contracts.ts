import { describe, expect, it, onTestFinished } from "vitest";
import * as z from "zod";
import {
  type ContextOf,
  createScheduler,
  defineWork,
  type JobHandlers,
  type SchedulerEvent,
} from "../../src/index.ts";
import type { WorkByName } from "../../src/model/handler-context.ts";
import { START } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

const refund = defineWork({
  input: z.object({ invoiceId: z.number() }),
  result: z.object({ cents: z.number() }),
  progress: z.object({ done: z.number() }),
  messages: { approval: z.object({ by: z.string(), at: z.coerce.date().optional() }) },
  defaults: { backoffLimit: 2 },
  concurrency: { global: 1 },
});
const JOB = { work: refund, id: "r", input: { invoiceId: 7 } };
const DAY = { timeoutSeconds: 86_400 };

type Context = ContextOf<typeof refund>;

/** A process with only the contract, one with nothing, and one with the handler. */
export function workContracts(name: string, storeAt: StoreAt): void {
  function worldOf(act: (context: Context) => unknown = () => ({ cents: 1 }), more = {}) {
    const store = storeAt(() => START);
    const events: SchedulerEvent[] = [];
    const processOf = <W extends WorkByName>(work: W) => {
      const onEvent = (event: SchedulerEvent) => void events.push(event);
      const scheduler = createScheduler({ store, work, onEvent });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    };
    const work = defineWork({ ...refund, ...more, handler: (context) => act(context) as never });
    const problems = () => events.filter(({ type }) => type === "job.problem");
    const [web, bare] = [processOf({ refund }), processOf<JobHandlers>({})];
    return { web, bare, worker: processOf({ refund: work }), work, processOf, problems };
  }

  describe(`a contract on ${name}`, () => {
    it("validates input, and its scheduler neither runs nor limits its Jobs", async () => {
      const { web, worker } = worldOf();
      const wrong = { ...JOB, input: { invoiceId: "7" as never } };
      await expect(web.enqueue(wrong)).rejects.toThrow("input.invoiceId");
      await web.enqueue(JOB);
      expect(await web.runDue()).toMatchObject({ count: 0 });
      expect(JSON.stringify(await web.queues())).not.toContain("global");
      expect(await worker.runDue()).toMatchObject({ count: 1 });
      expect(JSON.stringify(await web.queues())).toContain("global");
    });

    it.each([false, true])(
      "and its worker each add their defaults (declared: %s)",
      async (early) => {
        const fail = () => Promise.reject(new Error("declined"));
        const { web, worker } = worldOf(fail, { defaults: { backoffLimit: 9, priority: 3 } });
        if (early) await worker.runDue();
        await web.enqueue(JOB);
        await worker.runDue();
        expect(await web.job("r")).toMatchObject({ status: "failed", attempts: 3, priority: 3 });
      },
    );

    it("carries a message, progress and a result between processes", async () => {
      const seen: unknown[] = [];
      const { web, worker } = worldOf(async ({ receive, progress, step }) => {
        progress({ done: 1, secret: "x" } as { done: number });
        const first = await receive("approval", { ...DAY, key: "first" });
        seen.push(first?.at);
        await receive("approval", { ...DAY, key: "second" });
        return { cents: await step("pay", () => 250), secret: "x" };
      });
      await web.enqueue(JOB);
      for (const by of ["ada", "bob"]) {
        await web.send("r", "approval", { by, at: new Date(5) }, { work: refund });
        await worker.runDue();
      }
      const job = await web.job("r", { work: refund });
      expect([job?.progress, job?.result]).toEqual([{ done: 1 }, { cents: 250 }]);
      expect(seen).toEqual([new Date(5), new Date(5)]);
    });

    it.each([{ work: refund }, { work: "refund" }, {}])(
      "refuses a wrong send with %j",
      async (to) => {
        const { web } = worldOf();
        await web.enqueue(JOB);
        const options: object = to;
        await expect(web.send("r", "aproval", { by: "a" }, options)).rejects.toThrow('"approval"');
        await expect(web.send("r", "approval", { by: 1 }, options)).rejects.toMatchObject({
          code: "invalidArgument",
          message: expect.stringContaining("message.by"),
        });
        await expect(web.send("x", "approval", { by: "a" }, options)).rejects.toThrow("no Job");
        expect(await web.job("r")).not.toHaveProperty("unreadMessages");
      },
    );

    it("does not take another handler's Job for its own", async () => {
      const { web, bare } = worldOf();
      const other = await bare.enqueue({ work: "mail", id: "m" });
      expect(await web.job("m", { work: refund })).toBeUndefined();
      expect(await web.job("m", other)).toMatchObject({ work: "mail" });
      const sending = web.send("m", "approval", { by: "a" }, { work: refund });
      await expect(sending).rejects.toThrow("it is a Job of mail, not of refund");
      expect(await web.send("m", "anything", 1)).toEqual({ isNew: true });
    });

    const approve = async ({ receive, step }: Context) => {
      const approval = await receive("approval", DAY).catch(() => undefined);
      return { cents: await step("pay", () => approval?.by.length ?? 0) };
    };

    it("retries a Job whose message is invalid, even if it catches, and keeps the message", async () => {
      const { bare, worker } = worldOf(approve);
      await worker.enqueue(JOB);
      for (const value of [{ by: 1 }, { by: "ada" }]) await bare.send("r", "approval", value);
      await worker.runDue();
      const job = await bare.job("r");
      expect(job).toMatchObject({ status: "failed", attempts: 3, unreadMessages: [{}, {}] });
      expect(job?.message).toMatch(/message\.by.*discardMessage: "approval"/s);
      expect(job?.steps ?? []).toEqual([]);
    });

    it("discards a message only when a retry asks for that", async () => {
      const { bare, worker } = worldOf(approve);
      await worker.enqueue(JOB);
      for (const value of [{ by: 1 }, { by: "ada" }]) await bare.send("r", "approval", value);
      expect(await bare.retry("r", { discardMessage: "approval" })).toBe(false);
      await worker.runDue();
      await expect(bare.retry("r", { discardMessage: "other" })).rejects.toThrow("no unread");
      expect(await bare.retry("r", { discardMessage: "approval" })).toBe(true);
      await worker.runDue();
      const job = await bare.job("r");
      expect(job?.result).toEqual({ cents: 3 });
      expect(JSON.stringify(job?.steps)).not.toContain("discarded");
    });

    it("keeps a message while its schema cannot answer", async () => {
      let failures = 1;
      const standard = {
        validate: async (value: unknown) =>
          failures-- > 0 ? Promise.reject(new Error("ECONNRESET")) : { value },
      };
      const act = async ({ receive }: Context) => ({
        cents: (await receive("approval", DAY))?.by.length,
      });
      const { web, worker } = worldOf(act, { messages: { approval: { "~standard": standard } } });
      await web.enqueue(JOB);
      await web.send("r", "approval", { by: "ada" });
      await worker.runDue();
      expect(await web.job("r")).toMatchObject({ attempts: 2, result: { cents: 3 } });
    });

    it("does not repeat work whose result is invalid, nor store that result", async () => {
      const { web, worker, problems } = worldOf(() => ({ cents: "1" }));
      await web.enqueue(JOB);
      await worker.runDue();
      const job = await web.job("r");
      expect([job?.status, job?.attempts, job?.result]).toEqual(["succeeded", 1, undefined]);
      expect(job?.resultError).toContain("result.cents");
      expect(problems()).toHaveLength(1);
    });

    it.each<[string, (context: Context) => unknown]>([
      ["progress.done", ({ progress }) => progress({} as never)],
      ["result.cents", ({ complete }) => complete({ transaction: {}, result: {} })],
      ['lists "approval"', ({ receive }) => receive("aproval" as never, DAY)],
    ])("fails a handler with the message %s", async (message, act) => {
      const { web, worker } = worldOf(act);
      await web.enqueue({ ...JOB, backoffLimit: 0 });
      await worker.runDue();
      expect(await web.job("r")).toMatchObject({
        status: "failed",
        message: expect.stringContaining(message),
      });
    });

    it("and its implementation are the same work, as a child and in a template", async () => {
      const { web, work, processOf } = worldOf();
      const parent = defineWork({
        handler: async ({ children }) =>
          (await children("refunds", [{ work: refund, input: JOB.input }]))[0].result.cents,
      });
      const worker = processOf({ refund, parent }).register({ refund: work });
      const { id } = await worker.enqueue({ work: parent });
      await (worker as typeof web & typeof worker).runDue();
      expect(await web.job(id)).toMatchObject({ result: 1 });

      const daily = { name: "daily", schedule: "0 9 * * *" };
      const applied = await web.apply({ ...daily, jobTemplate: { work, input: JOB.input } });
      expect(applied.warnings).toEqual([]);
      const wrong = web.apply({ ...daily, jobTemplate: { work: refund, input: {} as never } });
      await expect(wrong).rejects.toThrow("input.invoiceId");
    });
  });
}
