import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { createScheduler, type Handlers, type SchedulerEvent } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { waitUntil } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const getter = Object.defineProperty(new Error("hidden"), "message", {
  get() {
    throw new Error("not to be read");
  },
});
const { proxy: revoked, revoke } = Proxy.revocable({}, {});
revoke();

const thrown: readonly [what: string, value: unknown, message: RegExp][] = [
  ["null", null, /^null$/],
  ["nothing", undefined, /^undefined$/],
  ["a string", "no paper", /^no paper$/],
  ["a symbol", Symbol("odd"), /^Symbol\(odd\)$/],
  ["a map without a prototype", Object.create(null), /has no text/],
  ["a revoked proxy", revoked, /has no text/],
  ["an error whose message cannot be read", getter, /has no text/],
  ["a message with NULs and half a character", new Error("a\0b\ud83d"), /^Error: ab/],
  ["a message of 10 MB", new Error("ж\n".repeat(5_000_000)), /^Error: ж/],
];

describe("a handler that misbehaves harms only its own Job", () => {
  it.each(thrown)("it throws %s", async (_, value, message) => {
    const work = {
      odd: () => {
        throw value;
      },
      good: () => undefined,
    };
    const test = createTestScheduler({ now: "2026-10-13T00:00Z", work });
    await test.enqueue({ work: "odd", id: "a" });
    await test.enqueue({ work: "good", id: "b" });
    await test.runUntil("2026-10-13T00:00Z");
    const [failed, succeeded] = test.events;
    expect([failed?.type, succeeded?.type]).toEqual(["job.failed", "job.succeeded"]);
    expect(failed?.reason).toMatch(message);
    expect(new TextEncoder().encode(failed?.reason).length).toBeLessThanOrEqual(4096);
    expect(failed?.reason).not.toContain("\0");
  });

  it("a stop during a start leaves the scheduler stopped", async () => {
    const store = memoryStore(Date.now);
    const ran: string[] = [];
    const scheduler = createScheduler({ store, work: { a: ({ runId }) => ran.push(runId) } });
    await Promise.all([scheduler.start(), scheduler.stop()]);
    await scheduler.enqueue({ work: "a", id: "one" });
    await sleep(50);
    expect(ran).toEqual([]);
    await Promise.all([scheduler.stop(), scheduler.start()]);
    onTestFinished(() => scheduler.stop());
    await waitUntil(() => ran.length === 1);
  });

  it("an onEvent listener that rejects stops no Job", async () => {
    const received: string[] = [];
    const scheduler = createScheduler({
      store: memoryStore(Date.now),
      work: { quick: () => undefined },
      async onEvent({ type }) {
        received.push(type);
        throw new Error("nobody listens");
      },
    });
    onTestFinished(() => scheduler.stop());
    await scheduler.start();
    await scheduler.enqueue({ work: "quick" });
    await scheduler.enqueue({ work: "quick" });
    await waitUntil(() => received.length === 2);
  });

  it("it returns a value that is not JSON: the Job succeeds without a result", async () => {
    const cyclic: unknown[] = [];
    cyclic.push(cyclic, 1n, () => 0);
    const test = createTestScheduler({ now: "2026-10-13T00:00Z", work: { odd: () => cyclic } });
    await test.enqueue({ work: "odd" });
    await test.runUntil("2026-10-13T00:00Z");
    expect(test.events.map(({ type }) => type)).toEqual(["job.succeeded"]);
  });

  async function started<W extends Handlers>(work: W) {
    const events: SchedulerEvent[] = [];
    const store = memoryStore(Date.now);
    const onEvent = (event: SchedulerEvent) => void events.push(event);
    const scheduler = createScheduler({ store, work, onEvent, graceSeconds: 0.1 });
    onTestFinished(() => scheduler.stop());
    await scheduler.start();
    return { scheduler, store, events };
  }

  it("it hangs and ignores its signal: that is reported, and stop does not wait for it", async () => {
    const { scheduler, store, events } = await started({ hang: () => new Promise(() => {}) });
    await scheduler.enqueue({ work: "hang", id: "a", attemptDeadlineSeconds: 1 });
    await scheduler.enqueue({ work: "hang", id: "b" });
    await waitUntil(() => events.some(({ type }) => type === "job.notStopping"));
    expect(events.find(({ type }) => type === "job.notStopping")).toMatchObject({
      jobId: "a",
      message: "a was asked to stop, because its deadline has passed, and still runs",
    });
    await scheduler.stop();
    // Another process can take it at once.
    const [left] = await store.loadJobs([{ namespace: "default", id: "b" }]);
    expect(left).toMatchObject({ status: "pending", worker: undefined });
  });
});
