import { getEventListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  type SchedulerOptions,
  StoreError,
  type StreamEntry,
} from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { interceptAll } from "../support/intercept.ts";
import { gate } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";

type Handler = (context: HandlerContext) => unknown;

/** Returns a function that opens one more store on a new database. */
export type NewDatabase = () => Promise<() => InternalStore>;

export const textOf = (entry: StreamEntry): string =>
  entry.type === "end" ? entry.status : entry.type === "reset" ? "reset" : `${entry.value}`;

export function watchContract(name: string, newDatabase: NewDatabase, { polls = false } = {}) {
  async function setUp(handler: Handler, job: object = {}) {
    const newStore = await newDatabase();
    const schedulerOf = (options: SchedulerOptions<JobHandlers>) => {
      const scheduler = createScheduler({ onEvent() {}, graceSeconds: 1, ...options });
      onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
      return scheduler;
    };
    const calls: string[] = [];
    const faults: unknown[] = [];
    let subscriptions = 0;
    const store = interceptAll(newStore(), (name, proceed) => {
      calls.push(name);
      if (name === "streams.pages" && faults.length > 0) return Promise.reject(faults.pop());
      if (name !== "jobChanges.onOwn") return proceed();
      const leave = proceed() as () => void;
      subscriptions += 1;
      return () => {
        subscriptions -= 1;
        leave();
      };
    });
    const reader = schedulerOf({ store });
    const worker = schedulerOf({ store: newStore(), work: { a: handler } });
    await worker.enqueue({ work: "a", id: "job", ...job });
    const count = (pattern: RegExp): number => calls.filter((one) => pattern.test(one)).length;
    /** Starts a reader, and waits until its first checks are over. */
    const idleReader = async (options: { signal?: AbortSignal } = {}) => {
      const entries = reader.watch("job", options);
      const next = entries.next();
      next.catch(() => undefined);
      await waitUntil(() => count(/digests/) > 0, "the first check");
      await sleep(400);
      return { entries, next };
    };
    const texts = (options = {}) => Array.fromAsync(reader.watch("job", options), textOf);
    const isReleased = (): boolean => subscriptions === 0;
    return { reader, worker, calls, faults, count, idleReader, texts, isReleased };
  }

  // The timeout is shorter than the poll for lost notifications.
  describe(`watch on ${name}`, { timeout: 9_000 }, () => {
    it("yields values and progress while the Job runs, and then its end", async () => {
      const [first, second] = [gate(), gate()];
      const { worker, idleReader } = await setUp(async ({ emit, step, progress }) => {
        await emit(new Date(5));
        await first.opened;
        progress(50);
        await second.opened;
        await step("model", () => emit("a"), { key: "1" });
      });
      const { entries, next } = await idleReader();
      await worker.start();
      const cursor = expect.stringMatching(/^[\w.-]{13}$/);
      expect((await next).value).toStrictEqual({ cursor, type: "value", value: new Date(5) });
      first.open();
      expect((await entries.next()).value).toStrictEqual({ cursor, type: "progress", value: 50 });
      second.open();
      expect(await Array.fromAsync(entries)).toStrictEqual([
        { cursor, type: "value", value: "a", step: "model", key: "1" },
        { cursor, type: "end", status: "succeeded" },
      ]);
    });

    it("goes on after any cursor, with resets and the latest progress", async () => {
      const { reader, worker, texts } = await setUp(
        ({ emit, step, progress, attempt }) =>
          step("model", async () => {
            await Promise.all([emit(`${attempt}a`), emit(`${attempt}b`)]);
            progress(attempt);
            if (attempt === 1) throw new Error("broken");
          }),
        { backoffLimit: 1, backoff: { kind: "None" } },
      );
      await worker.start();
      await reader.waitFor("job");
      const all = await Array.fromAsync(reader.watch("job"));
      expect(all.map(textOf).join()).toBe("1a,1b,reset,2a,2b,2,succeeded");
      expect(all[2]).toStrictEqual({ cursor: expect.any(String), type: "reset", step: "model" });
      for (const after of [undefined, null, ""]) expect(await texts({ after })).toHaveLength(7);
      for (const [index, { cursor }] of all.entries()) {
        const rest = all.slice(Math.min(index + 1, 5));
        expect(await texts({ after: cursor })).toEqual(rest.map(textOf));
      }
    });

    it("ends only when a cancelled attempt has stopped", async () => {
      const [running, stopping] = [gate(), gate()];
      const { worker, idleReader } = await setUp(() => {
        running.open();
        return stopping.opened;
      });
      await worker.start();
      await running.opened;
      await worker.cancel("job");
      const { next } = await idleReader();
      expect(await Promise.race([next, "open"])).toBe("open");
      stopping.open();
      expect((await next).value).toMatchObject({ type: "end", status: "cancelled" });
    });

    it("refuses a cursor that is malformed, foreign or beyond the stream", async () => {
      const { reader, worker, texts } = await setUp(({ emit }) => emit(1));
      await worker.enqueue({ work: "a", id: "other" });
      await worker.runDue();
      const cursorOf = async (id: string): Promise<string> =>
        (await Array.fromAsync(reader.watch(id)))[0]?.cursor as string;
      const refuses = (options: object, text: string) =>
        expect(texts(options)).rejects.toMatchObject({
          code: "invalidArgument",
          message: expect.stringContaining(text),
        });
      const own = await cursorOf("job");
      await refuses({ after: "12" }, '"12" is not a cursor');
      await refuses({ after: 12 }, "the cursor of an entry");
      await refuses({ from: own }, "from");
      await refuses({ work: "b" }, "it is a Job of a, not of b");
      await refuses({ after: await cursorOf("other") }, "belongs to another Job");
      await refuses({ after: own.replace(/1$/, "2") }, "at item 2, but the stream has 1");
      await worker.delete("job");
      await expect(texts()).rejects.toThrow("there is no Job job in default");
      await worker.enqueue({ work: "a", id: "job" });
      await worker.runDue();
      await refuses({ after: own }, "an earlier one with this id");
    });

    it("reads a bounded page, and only when it is asked", async () => {
      const { reader, worker, count } = await setUp(async ({ emit }) => {
        for (let i = 0; i < 100; i += 1) await emit(`${i}`.padEnd(50_000));
      });
      await worker.runDue();
      const entries = reader.watch("job");
      await entries.next();
      await sleep(50);
      expect(count(/pages/)).toBe(1);
      const rest = await Array.fromAsync(entries, (entry) => textOf(entry).trim());
      expect(rest).toEqual([...Array.from({ length: 99 }, (_, i) => `${i + 1}`), "succeeded"]);
      expect(count(/pages/)).toBeGreaterThan(4);
      expect(count(/onOwn|digests/)).toBe(0);
    });

    it("rejects if its Job is deleted between two pages", async () => {
      const { reader, worker } = await setUp(async ({ emit }) => {
        for (let i = 0; i < 100; i += 1) await emit("".padEnd(50_000));
      });
      await worker.runDue();
      const entries = reader.watch("job");
      await entries.next();
      await worker.delete("job");
      await worker.enqueue({ work: "a", id: "job" });
      await expect(Array.fromAsync(entries)).rejects.toMatchObject({
        code: "notFound",
        message: "job was deleted from default while watched",
      });
    });

    it("shares its reads between the readers of a Job", async () => {
      const { worker, texts, count, idleReader, calls } = await setUp(async ({ emit }) => {
        for (let i = 0; i < 5; i += 1) await sleep(10).then(() => emit(i));
      });
      const all = Promise.all(Array.from({ length: 200 }, () => texts()));
      await idleReader();
      calls.length = 0;
      await worker.runDue();
      expect(new Set((await all).map(String))).toEqual(new Set(["0,1,2,3,4,succeeded"]));
      expect(count(/pages/)).toBeLessThan(25);
    });

    it.skipIf(polls)("and waitFor read nothing while nothing happens", async () => {
      const { reader, idleReader, count, calls } = await setUp(() => 1);
      reader.waitFor("job").catch(() => undefined);
      await idleReader();
      await sleep(300);
      calls.length = 0;
      await sleep(1_000);
      expect(count(/^(streams|jobData|mailbox)\.|flags/)).toBe(0);
    });

    it("is released by return while next is pending", async () => {
      const { signal } = new AbortController();
      const { idleReader, isReleased } = await setUp(() => 1);
      const { entries, next } = await idleReader({ signal });
      expect(isReleased()).toBe(false);
      await entries.return?.();
      expect([await next, await entries.next()]).toMatchObject([{ done: true }, { done: true }]);
      expect([isReleased(), getEventListeners(signal, "abort")]).toEqual([true, []]);
    });

    it("rejects with the reason of its signal, also between two entries", async () => {
      const { reader, worker, idleReader, isReleased } = await setUp(({ emit }) => emit(1));
      const [waiting, reading] = [new AbortController(), new AbortController()];
      const { next } = await idleReader({ signal: waiting.signal });
      waiting.abort(new Error("gone"));
      await expect(next).rejects.toThrow("gone");
      expect(isReleased()).toBe(true);
      await expect(reader.watch("job", { signal: waiting.signal }).next()).rejects.toThrow("gone");
      await worker.runDue();
      const entries = reader.watch("job", { signal: reading.signal });
      await entries.next();
      reading.abort(new Error("gone"));
      await expect(entries.next()).rejects.toThrow("gone");
    });

    it("is released if nobody asks for its next entry, and can still go on", async () => {
      const { opened, open } = gate();
      const { worker, idleReader, isReleased } = await setUp(({ emit }) =>
        emit(1).then(() => opened),
      );
      const { entries, next } = await idleReader();
      await worker.start();
      await next;
      await waitUntil(isReleased, "the release");
      const rest = Array.fromAsync(entries, textOf);
      await sleep(50).then(open);
      expect(await rest).toEqual(["succeeded"]);
    });

    it("rejects when its scheduler stops", async () => {
      const { reader, idleReader, isReleased } = await setUp(() => 1);
      const { next } = await idleReader();
      await reader.stop();
      await expect(next).rejects.toMatchObject({ code: "notOpen" });
      expect(isReleased()).toBe(true);
    });

    it("outlasts an outage", async () => {
      const { worker, idleReader, faults } = await setUp(({ emit }) => emit(1));
      const { next } = await idleReader();
      faults.push(...Array(3).fill(new StoreError("unreachable", "down", "wait")));
      await worker.runDue();
      expect((await next).value).toMatchObject({ value: 1 });
      expect(faults).toEqual([]);
    });

    it("and waitFor are told when the removal of a schedule cancels its run", async () => {
      const { reader, worker, idleReader } = await setUp(() => 1);
      await worker.apply({
        name: "nightly",
        schedule: "0 0 29 2 *",
        jobTemplate: { work: "none" },
      });
      const id = await worker.trigger("nightly");
      const told = Promise.all([reader.watch(id).next(), reader.waitFor(id)]);
      await idleReader();
      await worker.remove("nightly");
      const status = "cancelled";
      expect(await told).toMatchObject([{ value: { status } }, { status }]);
    });

    type Worker = Awaited<ReturnType<typeof setUp>>["worker"];
    const dependent = { work: "a", id: "job", after: ["first"] };
    it.each<[string, string, (worker: Worker) => Promise<unknown>, object?]>([
      ["cancel", "cancelled", (worker) => worker.cancel("job")],
      ["cancelMany", "cancelled", (worker) => worker.cancelMany({ work: "a" })],
      [
        "a deadline",
        "failed",
        (worker) => worker.start(),
        { work: "none", activeDeadlineSeconds: 1 },
      ],
      [
        "a cancelled dependency",
        "cancelled",
        (worker) => worker.cancel("first").then(() => worker.runDue()),
        dependent,
      ],
    ])("and waitFor are told of %s", async (_, status, end, job) => {
      const { reader, worker, idleReader } = await setUp(() => 1, { ...job, after: undefined });
      if (job === dependent) {
        await worker.cancel("job").then(() => worker.delete("job"));
        await worker.enqueue({ work: "a", id: "first" });
        await worker.enqueue(dependent);
      }
      const waiting = reader.waitFor("job");
      const { next } = await idleReader();
      await end(worker);
      expect([(await next).value, await waiting]).toMatchObject([{ status }, { status }]);
    });
  });
}
