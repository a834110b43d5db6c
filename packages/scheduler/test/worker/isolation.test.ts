import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { createScheduler, type JobContext, StoreError } from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { gate, started } from "../support/started.ts";
import { waitUntil } from "../support/time.ts";
import { blockEventLoop, useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

const hang = () => new Promise(() => {});

describe("AsyncLocalStorage", () => {
  const request = new AsyncLocalStorage<string>();

  it("is empty in handlers, abort listeners and onEvent, whoever started or enqueued", async () => {
    const seen: unknown[] = [];
    const record = () => void seen.push(request.getStore());
    const wait = ({ signal }: JobContext) => {
      record();
      request.enterWith("a handler");
      signal.addEventListener("abort", record);
      return sleep(10_000, undefined, { signal });
    };
    const { scheduler, reaches } = await request.run("boot", () =>
      started({ wait }, { onEvent: record }),
    );
    const ids = ["a", "b", "c"];
    await Promise.all(
      ids.map((id) => request.run(id, () => scheduler.enqueue({ work: "wait", id }))),
    );
    await reaches("c", "running");
    await request.run("admin", () => scheduler.cancel("a"));
    await request.run("shutdown", () => scheduler.stop());
    expect(seen).toEqual(Array(7).fill(undefined));
  });

  it("is empty in a lazy thenable that onEvent returns, such as an ORM query", async () => {
    const seen: unknown[] = [];
    const onEvent = () => ({
      // biome-ignore lint/suspicious/noThenProperty: the thenable is the subject
      then: (done: (value: unknown) => void) => done(seen.push(request.getStore())),
    });
    const scheduler = createScheduler({ store: memoryStore(Date.now), onEvent });
    await scheduler.enqueue({ work: "mail", id: "a" });
    await request.run("admin", () => scheduler.cancel("a"));
    await scheduler.stop();
    expect(seen).toEqual([undefined]);
  });

  it("is empty although the package was first imported during a request", async () => {
    vi.resetModules();
    await request.run("first", async () => {
      const { inNeutralContext } = await import("../../src/model/neutral-context.ts");
      expect(inNeutralContext(() => request.getStore())).toBeUndefined();
      expect(request.getStore()).toBe("first");
    });
  });

  it("is empty in the handlers of the test scheduler", async () => {
    const seen: unknown[] = [];
    const test = createTestScheduler({ now: 0, work: { a: () => seen.push(request.getStore()) } });
    await test.enqueue({ work: "a" });
    await request.run("test", () => test.runUntil(0));
    expect(seen).toEqual([undefined]);
  });
});

describe("a handler that ignores its signal", () => {
  it("is abandoned after its deadline, and its late end frees no second slot", async () => {
    const first = gate();
    const call = ({ attempt }: JobContext) => (attempt === 1 ? first.opened : undefined);
    const { scheduler, reaches, eventOf } = await started({ call, hang }, { concurrency: 1 });
    await scheduler.enqueue({ work: "call", id: "a", attemptDeadlineSeconds: 1, backoffLimit: 1 });
    await reaches("a", "succeeded");
    expect((await eventOf("job.retried")).reason).toMatch(/^abandoned: its deadline has passed/);
    first.open();
    for (const id of ["b", "c"]) await scheduler.enqueue({ work: "hang", id });
    await reaches("b", "running");
    await sleep(100);
    expect(await scheduler.job("c")).toMatchObject({ status: "pending" });
  });

  it.each(["failed", "cancelled"])("loses its slot once its Job is %s", async (status) => {
    const { scheduler, reaches } = await started({ hang, next() {} }, { concurrency: 1 });
    const activeDeadlineSeconds = status === "failed" ? 1 : undefined;
    await scheduler.enqueue({ work: "hang", id: "a", activeDeadlineSeconds });
    await reaches("a", "running");
    await scheduler.enqueue({ work: "next", id: "b" });
    if (status === "cancelled") await scheduler.cancel("a");
    await reaches("b", "succeeded");
    expect(await scheduler.job("a")).toMatchObject({ status });
  });

  it("is waited for under Supersede, which promises no overlap", async () => {
    const end = gate();
    const { scheduler, reaches, eventOf } = await started({ w: () => end.opened });
    const spec = { name: "s", schedule: "0 0 1 1 *", concurrencyPolicy: "Supersede" } as const;
    await scheduler.apply({ ...spec, jobTemplate: { work: "w" } });
    const id = await scheduler.trigger("s");
    await reaches(id, "running");
    const next = await scheduler.rerun(id);
    await scheduler.cancel(id);
    await eventOf("job.notStopping");
    await sleep(200);
    expect(await scheduler.job(next)).toMatchObject({ status: "pending" });
    end.open();
    await reaches(next, "succeeded");
  });

  it("is named in an event when it has no deadline and stalls the worker", async () => {
    const { scheduler, eventOf } = await started({ hang }, { concurrency: 1, leaseSeconds: 0.1 });
    for (const id of ["a", "b"]) await scheduler.enqueue({ work: "hang", id });
    expect((await eventOf("worker.stalled")).message).toMatch(/every slot .*: a \(hang\)/);
  });
});

describe("an expired lease", () => {
  it("is renewed, and for longer, by a process whose event loop was blocked", async () => {
    const end = gate();
    const aborted: boolean[] = [];
    const block = async ({ signal }: JobContext) => {
      blockEventLoop(700);
      await end.opened;
      aborted.push(signal.aborted);
    };
    const { scheduler, store, reaches, eventOf } = await started({ block }, { leaseSeconds: 0.5 });
    await scheduler.enqueue({ work: "block", id: "a" });
    expect((await eventOf("worker.blocked")).message).toContain("while running block");
    const leaseLeft = async () => Number(await store.nextLeaseEnd(["block"])) - Date.now();
    await waitUntil(async () => (await leaseLeft()) > 1_000);
    const listings = async () => (await store.flow.workers()) ?? [];
    await waitUntil(async () =>
      (await listings()).some((one) => one.expiresAt - one.seenAt > 1_000),
    );
    end.open();
    await reaches("a", "succeeded");
    expect(aborted).toEqual([false]);
  });

  it("does not void the success of a handler that never saw an abort", async () => {
    const store = memoryStore(Date.now);
    const silent: InternalStore = intercept(store, {
      keepJobs: () => Promise.reject(new Error("down")),
    });
    const end = gate();
    const options = { leaseSeconds: 0.3, concurrency: 1 };
    const first = await started({ w: () => end.opened }, { ...options, store: silent });
    await first.scheduler.enqueue({ work: "w", id: "a" });
    await first.reaches("a", "running");
    const retry = () => {
      end.open();
      return hang();
    };
    const { scheduler, reaches } = await started({ w: retry }, { ...options, store });
    await reaches("a", "succeeded");
    expect((await scheduler.job("a"))?.message).toMatch(/^attempt 1 succeeded after its lease/);
  });

  it("repeats no work that ended during an outage, and each cause is reported once", async () => {
    const inner = memoryStore(Date.now);
    let error: StoreError | undefined;
    const store = intercept(inner, {
      exchange: (request) => (error ? Promise.reject(error) : inner.exchange(request)),
      keepJobs: (...given) => (error ? Promise.reject(error) : inner.keepJobs(...given)),
      saveJobs: (...given) => (error ? Promise.reject(error) : inner.saveJobs(...given)),
    });
    let calls = 0;
    const w = () => {
      calls += 1;
      if (calls === 1) error = new StoreError("unreachable", "down", "wait");
    };
    const { scheduler, events, reaches, eventOf } = await started(
      { w },
      { store, leaseSeconds: 0.2 },
    );
    await scheduler.enqueue({ work: "w", id: "a" });
    await eventOf("store.unreachable");
    error = new StoreError("full", "no space", "free some");
    await sleep(1_000);
    error = undefined;
    await reaches("a", "succeeded");
    await eventOf("store.reachable");
    expect(calls).toBe(1);
    expect(events.flatMap(({ code }) => code ?? [])).toEqual(["unreachable", "full"]);
  });
});

it("an event carries the thrown value itself, and can still be logged as JSON", async () => {
  const error = Object.assign(new Error("no"), { toJSON: () => 1n });
  const { scheduler, eventOf } = await started({ w: () => Promise.reject(error) });
  await scheduler.enqueue({ work: "w" });
  const event = await eventOf("job.failed");
  expect(event.error).toBe(error);
  expect(JSON.stringify(event)).toContain("Error: no");
});
