import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobContext, type JobDefaults } from "../../src/index.ts";
import type { StoreAt } from "./flow.ts";

const START = Date.UTC(2026, 9, 13, 12);
const RETRIES = { backoffLimit: 2, backoff: { kind: "Constant", delaySeconds: 0 } } as const;

/** Jobs that a process without their handler creates before any worker has declared it. */
export function lateDefaultsContract(name: string, storeAt: StoreAt): void {
  function setUp() {
    const clock = { now: START };
    const store = storeAt(() => clock.now);
    const web = createScheduler({ store, onEvent() {} });
    onTestFinished(() => web.stop());
    const ran: string[] = [];
    const handler = ({ runId, input }: JobContext) => {
      ran.push(runId);
      if (input === "fail") throw new Error("failed");
    };
    const work = (defaults: JobDefaults | undefined) => {
      const worker = createScheduler({ store, work: { a: { handler, defaults } }, onEvent() {} });
      onTestFinished(() => worker.stop());
      return worker.runDue({ concurrency: 1 });
    };
    const attemptsOf = async (id: string) => (await web.job(id))?.attempts;
    return { clock, web, ran, work, attemptsOf };
  }

  describe(`a Job that is older than its handler's first worker, on ${name}`, () => {
    it("gets the defaults for the fields that it leaves out, also under prefetch", async () => {
      const { web, work, ran, attemptsOf } = setUp();
      const job = { work: "a", input: "fail" };
      await web.enqueueMany(Array(40).fill(job));
      await web.enqueue({ ...job, id: "own", backoffLimit: 0 });
      await web.enqueue({ ...job, id: "keyed", group: "g", unique: "k" });
      await work(RETRIES);
      expect([await attemptsOf("own"), await attemptsOf("keyed")]).toEqual([1, 3]);
      expect(ran).toHaveLength(41 * 3 + 1);
    });

    it("gets them as the run of a schedule", async () => {
      const { clock, web, work, attemptsOf } = setUp();
      const jobTemplate = { work: "a", input: "fail" };
      await web.apply({ name: "s", schedule: "1 * * * *", jobTemplate });
      clock.now += 60_000;
      await web.runDue();
      const triggered = await web.trigger("s");
      await work(RETRIES);
      expect([await attemptsOf("s-202610131201"), await attemptsOf(triggered)]).toEqual([3, 3]);
    });

    it.each([
      [5, ["high", "plain", "zero", "low"]],
      [-5, ["high", "zero", "low", "plain"]],
    ])("takes its place by a default priority of %d", async (priority, order) => {
      const { web, work, ran } = setUp();
      await web.enqueue({ work: "a", id: "low", priority: -1 });
      await web.enqueue({ work: "a", id: "zero", priority: 0 });
      await web.enqueue({ work: "a", id: "plain" });
      await web.enqueue({ work: "a", id: "high", priority: 9 });
      await work({ priority });
      expect(ran).toEqual(order);
    });

    it("is not charged its delay, debounce or dependencies by a default deadline", async () => {
      const { clock, web, work, ran } = setUp();
      await web.enqueue({ work: "a", id: "expired" });
      await web.enqueue({ work: "a", id: "delayed", startAt: START + 100_000 });
      await web.enqueue({ work: "a", id: "blocked", after: ["delayed"] });
      const { id } = await web.enqueue({ work: "a", debounce: { key: "k", seconds: 100 } });
      clock.now += 110_000;
      await work({ activeDeadlineSeconds: 30 });
      expect(ran.sort()).toEqual(["blocked", "delayed", id].sort());
      // `attempts` is 1 if the periodic check of deadlines meets the Job while it is claimed.
      expect(await web.job("expired")).toMatchObject({ status: "failed" });
    });

    it("differs from a later Job, which keeps the defaults of its creation", async () => {
      const { web, work, attemptsOf } = setUp();
      await work(undefined);
      await web.enqueue({ work: "a", id: "later", input: "fail" });
      await work(RETRIES);
      expect(await attemptsOf("later")).toBe(1);
    });
  });
}
