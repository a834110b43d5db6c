import { describe, expect, it, onTestFinished, vi } from "vitest";
import { definitionsOf } from "../../src/handlers/definitions.ts";
import {
  createScheduler,
  type FlowLimits,
  type JobContext,
  type SchedulerEvent,
  type SchedulerOptions,
} from "../../src/index.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";
import { WAIT } from "../support/exchange.ts";
import { intercept } from "../support/intercept.ts";

const START = Date.parse("2027-01-04T00:00Z");

export type MakeStore = (now: () => number) => InternalStore;
type Options = Omit<SchedulerOptions, "store" | "work"> & { readonly work?: object };

/** Processes on one store, whose clock only the test moves. */
export function worldOf(make: MakeStore) {
  const clock = { now: START };
  const store = make(() => clock.now);
  onTestFinished(() => store.close());
  const events: SchedulerEvent[] = [];
  const started: string[] = [];
  const gates = new Map<string, () => void>();
  /** A Job whose input is "wait" runs until `finish`. */
  const handler = ({ runId, input, signal }: JobContext): unknown => {
    started.push(runId);
    if (input === "fail") throw new Error("no");
    if (input !== "wait") return;
    return new Promise<void>((resolve) => {
      gates.set(runId, resolve);
      signal.addEventListener("abort", () => resolve());
    });
  };
  const connect = (options: Options = {}) => {
    const scheduler = createScheduler({
      ...(options as object),
      store: intercept(store, { close: async () => {} }),
      onEvent: (event) => void events.push(event),
      authorize: (request) => (request.headers.has("reader") ? "read" : true),
    });
    onTestFinished(() => scheduler.stop({ drainSeconds: 0 }));
    return scheduler;
  };
  const inMedia = { queue: "media", handler };
  const media = (limits: FlowLimits = {}, names = ["a", "b"]) =>
    connect({
      queues: { media: limits },
      work: Object.fromEntries(names.map((name) => [name, inMedia])),
    });
  const producer = connect();
  return {
    clock,
    store,
    events,
    started,
    handler,
    connect,
    media,
    producer,
    finish: (id: string) => gates.get(id)?.(),
    /** The first letter of each id is its handler. */
    enqueue: (ids: string, fields: object = {}) =>
      producer.enqueueMany(ids.split(" ").map((id) => ({ id, work: id.charAt(0), ...fields }))),
    expectStarted: (ids: string) =>
      vi.waitFor(() => expect([...started].sort().join(" ")).toBe(ids), WAIT),
  };
}

export function sharedQueuesContract(name: string, make: MakeStore): void {
  describe(`the order of a shared queue on ${name}`, () => order(make));
  describe(`the limits of a shared queue on ${name}`, () => limits(make));
  describe(`handlers that change their queue on ${name}`, () => moves(make));
  describe(`queues and setLimits on ${name}`, () => operating(make));
}

function order(make: MakeStore): void {
  it("is by priority, due time and enqueue order, also for Jobs from before it", async () => {
    const { media, enqueue, started, clock } = worldOf(make);
    await enqueue("a0", { delaySeconds: 1 });
    await enqueue("b1 b2 a3 b4 a5");
    await enqueue("a6 b7", { priority: -1 });
    await enqueue("b8 a9", { priority: 3 });
    clock.now += 1_000;
    await media().runDue({ concurrency: 1 });
    expect(started.join(" ")).toBe("b8 a9 b1 b2 a3 b4 a5 a0 a6 b7");
  });

  it("gives a group one turn, whatever its handlers", async () => {
    const { media, enqueue, started } = worldOf(make);
    const scheduler = media();
    await scheduler.runDue();
    await enqueue("a1 b2 a3", { group: "x" });
    await enqueue("b4 b5 b6", { group: "y" });
    await scheduler.runDue({ concurrency: 1 });
    expect(started.filter((id) => id < "a4" || id === "b2")).toEqual(["a1", "b2", "a3"]);
    expect(started.slice(0, 4).sort()).toEqual(["a1", "b2", "b4", "b5"]);
  });

  it("keeps an ordered group in order across handlers and retries", async () => {
    const { media, enqueue, started, clock, producer } = worldOf(make);
    const backoff = { kind: "Constant", delaySeconds: 5 };
    await enqueue("a1", { group: "x", input: "fail", backoffLimit: 1, backoff });
    await enqueue("b2 a3 b4", { group: "x" });
    const scheduler = media({ ordered: true });
    await scheduler.runDue();
    expect(await producer.whyJob("b2")).toMatchObject({ reason: "ordered", blockedBy: ["a1"] });
    clock.now += 5_000;
    await scheduler.runDue();
    expect(started.join(" ")).toBe("a1 a1 b2 a3 b4");
  });

  it("leaves a Job to a worker that has its handler", async () => {
    const { media, enqueue, started, producer } = worldOf(make);
    const [onlyA, onlyB] = [media({ ordered: true }, ["a"]), media({ ordered: true }, ["b"])];
    await enqueue("a1 b2");
    await enqueue("b3 a4 b5", { group: "x" });
    await onlyB.pauseWork("b");
    await onlyB.runDue();
    await producer.resumeWork("a");
    await producer.resumeWork("b");
    await onlyA.runDue();
    expect(started.splice(0)).toEqual(["a1"]);
    await onlyB.runDue();
    expect(started.splice(0).sort()).toEqual(["b2", "b3"]);
    await onlyA.runDue();
    await onlyB.runDue();
    expect(started).toEqual(["a4", "b5"]);
  });

  it("reaches its own group behind many that wait for another worker", async () => {
    const { media, producer, enqueue, expectStarted } = worldOf(make);
    await media({}, ["b"]).runDue();
    const onlyA = media({}, ["a"]);
    await onlyA.runDue();
    await producer.enqueueMany(
      Array.from({ length: 300 }, (_, i) => ({ work: "b", group: `g${i}` })),
    );
    await enqueue("a1", { group: "x" });
    await onlyA.start();
    await expectStarted("a1");
    // It ends, so the other groups do not keep it busy.
    expect(await onlyA.runDue()).toEqual({ count: 0, timedOut: false });
  });

  it("refuses a Job or schedule that names the queue instead of a handler", async () => {
    const { media, producer } = worldOf(make);
    const [scheduler, job] = [media(), { work: "media" }];
    const message = "work: media is a queue: name one of its handlers, such as a";
    await expect(scheduler.enqueue(job)).rejects.toThrow(message);
    await scheduler.runDue();
    await expect(producer.enqueueMany([{ work: "a" }, job])).rejects.toThrow(`jobs[1]: ${message}`);
    const schedule = { name: "s", everySeconds: 5, jobTemplate: job };
    await expect(producer.apply(schedule)).rejects.toThrow(message);
    expect([await producer.counts(), await producer.schedules()]).toEqual([{}, []]);
  });

  it("keeps keys, counts and lists by handler", async () => {
    const { media, enqueue, producer } = worldOf(make);
    await media().runDue();
    await enqueue("a1 b2 a3", { unique: "key" });
    expect((await producer.jobs({ work: "b" })).items.map(({ id }) => id)).toEqual(["b2"]);
    expect(await producer.counts()).toMatchObject({ a: { pending: 1 }, b: { pending: 1 } });
  });
}

function limits(make: MakeStore): void {
  it.each([
    [{ concurrency: { global: 2 } }, "globalLimit", "the queue media is at its limit of 2"],
    [{ concurrency: { perGroup: 2 } }, "groupLimit", "the queue media in the group x is at"],
    [{ concurrency: { perProcess: 2 } }, "workersBusy", "the queue media is at its limit of 2"],
  ])("counts all handlers against %j", async (given, reason, message) => {
    const { media, enqueue, expectStarted, finish, producer } = worldOf(make);
    await enqueue("a1 b2 b3 a4", { input: "wait", group: "x" });
    await media(given).start();
    await expectStarted("a1 b2");
    const wait = await producer.whyJob("b3");
    expect(wait).toMatchObject({ reason, blockedBy: ["a1", "b2"] });
    expect(wait?.message).toContain(message);
    finish("a1");
    await expectStarted("a1 b2 b3");
  });

  it("counts the starts of all handlers against one rate", async () => {
    const { media, enqueue, clock } = worldOf(make);
    await enqueue("a1 b2 a3 b4 a5");
    const scheduler = media({ rateLimit: { starts: 3, perSeconds: 60 } });
    expect((await scheduler.runDue()).count).toBe(3);
    expect((await scheduler.whyJob("b4"))?.reason).toBe("rateLimit");
    clock.now += 61_000;
    expect((await scheduler.runDue()).count).toBe(2);
  });

  it.each([
    ["a", "b", undefined],
    ["media", "a", undefined],
    ["b", "media", "x"],
  ])("is paused by the name %s and resumed by %s, group %s", async (first, second, group) => {
    const { media, enqueue, producer } = worldOf(make);
    const scope = group ? { group } : {};
    await producer.pauseWork(first, { ...scope, reason: "full disk" });
    await enqueue("a1 b2", { group: "x" });
    const scheduler = media();
    expect((await scheduler.runDue()).count).toBe(0);
    expect((await producer.whyJob("b2"))?.message).toContain("is paused (full disk)");
    await producer.resumeWork(second, scope);
    expect((await scheduler.runDue()).count).toBe(2);
  });

  it("lets a handler of another service join the queue of a handler", async () => {
    const { connect, handler, enqueue, expectStarted, finish, producer } = worldOf(make);
    const concurrency = { global: 1 };
    await enqueue("a1 b2 a3", { input: "wait" });
    await connect({ work: { a: { handler, concurrency, defaults: { priority: 0 } } } }).start();
    await expectStarted("a1");
    await connect({ queues: { a: { concurrency } }, work: { b: { handler, queue: "a" } } }).start();
    expect(await producer.whyJob("b2")).toMatchObject({ reason: "globalLimit", blockedBy: ["a1"] });
    expect(await producer.queues()).toMatchObject([{ name: "a", handlers: ["a", "b"] }]);
    await producer.cancel("a3");
    finish("a1");
    await expectStarted("a1 b2");
  });
}

function moves(make: MakeStore): void {
  it("gives a claim nothing under the handler's former queue", async () => {
    const { media, enqueue, store } = worldOf(make);
    await media().runDue();
    await enqueue("a1");
    const request = { works: ["a"], worker: "w", limit: 1, leaseMs: 1_000 };
    expect(await claimJobs(store, request)).toEqual([]);
    const queues = [{ name: "media", works: ["a"], running: 0, mayReserve: false }];
    await definitionsOf(store, { a() {} }).declare(() => {});
    expect(
      (await store.exchange({ ...request, queues, writes: [], slots: 1, ahead: 0 })).jobs,
    ).toEqual([]);
    expect(await claimJobs(store, request)).toHaveLength(1);
  });

  it("makes an older worker follow the new queue, and return after a rollback", async () => {
    const world = worldOf(make);
    const { connect, handler, media, enqueue, expectStarted, finish, clock, producer } = world;
    await connect({ work: { a: handler, b: handler } }).start();
    await enqueue("a1", { input: "wait", group: "x" });
    await expectStarted("a1");
    clock.now += 1;
    const newer = media({ concurrency: { perGroup: 1 } }, ["a", "b", "c"]);
    await newer.start({ concurrency: 1 });
    await enqueue("c1", { input: "wait" });
    await expectStarted("a1 c1");
    await enqueue("b2 a3 b4", { input: "wait", group: "x" });
    expect(await producer.whyJob("b2")).toMatchObject({ reason: "groupLimit", blockedBy: ["a1"] });
    finish("a1");
    await expectStarted("a1 b2 c1");
    await newer.stop({ drainSeconds: 0 });
    await expectStarted("a1 a3 b2 b4 c1");
    expect(world.events.map(({ message }) => message)).toContain(
      "a changed from limits {} and defaults {} to the queue media and defaults {}",
    );
  });

  it("warns of limits that apply to no handler", async () => {
    const { connect, handler, events, media } = worldOf(make);
    await media().runDue();
    await connect({ queues: { media: {}, mial: {} }, work: { mail: handler } }).runDue();
    await connect({ queues: { media: { ordered: true } }, work: { mail: handler } }).runDue();
    const warning = { type: "worker.warning", code: "unusedQueue" };
    expect(events).toMatchObject(["mial", "media"].map((work) => ({ ...warning, work })));
  });
}

function operating(make: MakeStore): void {
  const NO_JOBS = { ready: 0, delayed: 0, backoff: 0, blocked: 0, running: 0 };

  it("lists each queue with its handlers, limits, pause and counts", async () => {
    const { media, enqueue, expectStarted, producer } = worldOf(make);
    const backoff = { kind: "Constant", delaySeconds: 5 };
    await enqueue("a1", { input: "fail", backoffLimit: 1, backoff });
    await enqueue("b2 a3 b4 c5", { input: "wait" });
    await enqueue("a6", { delaySeconds: 9 });
    await enqueue("b7", { after: ["a6"] });
    await media({ concurrency: { global: 1 } }).start();
    await expectStarted("a1 b2");
    await producer.pauseWork("b", { reason: "full disk", until: START + 1_000 });
    const plain = { limits: {}, override: false, isEstimate: false };
    expect(await producer.queues()).toEqual([
      { ...plain, name: "c", handlers: ["c"], counts: { ...NO_JOBS, ready: 1 } },
      {
        ...plain,
        name: "media",
        handlers: ["a", "b"],
        limits: { concurrency: { global: 1 } },
        pause: { reason: "full disk", until: new Date(START + 1_000) },
        counts: { ready: 2, delayed: 1, backoff: 1, blocked: 1, running: 1 },
      },
    ]);
  });

  it.each(["media", "a"])("overrides the limits of %s across deploys, until null", async (name) => {
    const { media, connect, handler, enqueue, expectStarted, producer, clock } = worldOf(make);
    const deploy = async (global: number) => {
      clock.now += 1;
      const limits = { concurrency: { global } };
      const own = connect({ work: { a: { handler, ...limits } } });
      await (name === "media" ? media(limits) : own).start();
    };
    await enqueue("a1 a2 a3 a4 a5", { input: "wait" });
    await deploy(1);
    await expectStarted("a1");
    await producer.setLimits(name, { concurrency: { global: 2 } });
    await expectStarted("a1 a2");
    await deploy(4);
    expect(await producer.queues()).toMatchObject([
      { limits: { concurrency: { global: 2 } }, override: true, counts: { running: 2 } },
    ]);
    await producer.setLimits(name, null);
    await expectStarted("a1 a2 a3 a4");
    await producer.setLimits(name, { concurrency: { global: null } });
    await expectStarted("a1 a2 a3 a4 a5");
    expect(await producer.queues()).toMatchObject([{ limits: {}, override: true }]);
  });

  it("takes an override before the first start, and keeps a queue ordered", async () => {
    const { media, enqueue, started } = worldOf(make);
    const scheduler = media({ ordered: true });
    await scheduler.setLimits("media", { rateLimit: { starts: 2, perSeconds: 60 } });
    await enqueue("b1 a2 b3", { group: "x" });
    await scheduler.runDue();
    expect(started).toEqual(["b1", "a2"]);
    expect((await scheduler.queues())[0]?.limits.ordered).toBe(true);
    await scheduler.setLimits("media", { ordered: false });
    expect((await scheduler.queues())[0]?.limits).toEqual({
      rateLimit: { starts: 2, perSeconds: 60 },
    });
  });

  it("lets a deploy order a queue that has an override, and undo that", async () => {
    const { media, producer, clock } = worldOf(make);
    const limitsAfter = async (limits: FlowLimits) => {
      clock.now += 1;
      await media(limits).runDue();
      return (await producer.queues())[0]?.limits;
    };
    await limitsAfter({});
    await producer.setLimits("media", { concurrency: { global: 8, perGroup: 2 } });
    const concurrency = { global: 8, perGroup: 2 };
    expect(await limitsAfter({ ordered: true })).toEqual({ concurrency, ordered: true });
    expect(await limitsAfter({})).toEqual({ concurrency });
  });

  it("resets the override of a handler that has since moved to a queue", async () => {
    const { media, connect, handler, producer, clock } = worldOf(make);
    const alone = connect({ work: { a: handler } });
    await alone.runDue();
    await producer.setLimits("a", { concurrency: { global: 1 } });
    clock.now += 1;
    await media({}, ["a"]).runDue();
    await producer.setLimits("a", null);
    clock.now += 1;
    await alone.runDue();
    expect(await producer.queues()).toMatchObject([{ name: "a", override: false }]);
  });

  it("counts earlier starts against an overridden rate", async () => {
    const { media, enqueue, clock } = worldOf(make);
    const scheduler = media({ rateLimit: { starts: 2, perSeconds: 10 } });
    await enqueue("a1 b2 a3 b4");
    await scheduler.runDue();
    await scheduler.setLimits("media", { rateLimit: { starts: 3, perSeconds: 600 } });
    clock.now += 60_000;
    expect((await scheduler.runDue()).count).toBe(1);
  });

  it.each([
    ["medai", {}, "there is no queue medai: did you mean media?"],
    ["a", {}, "a is a handler in the queue media: set the limits of media"],
    ["media", { concurrency: { global: 0 } }, /global.*from 1.*pause/s],
    ["media", { concurrency: 2 }, /concurrency/],
    ["media", { concurrency: { globl: null } }, /globl.*global/s],
    ["media", { ratelimit: null }, /ratelimit.*rateLimit/s],
    ["media", { rateLimit: {} }, /starts is missing/],
    ["media", [], /a map/],
    ["media", { concurrency: { perGroup: 2 } }, /perGroup.*contradicts ordered/],
    ["media", undefined, "setLimits takes limits, or null to reset them"],
  ])("refuses setLimits(%s, %j), and stores nothing", async (name, given, message) => {
    const { media, producer } = worldOf(make);
    await media({ ordered: true }).runDue();
    const before = await producer.queues();
    await expect(producer.setLimits(name, given as never)).rejects.toThrow(message);
    expect(await producer.queues()).toEqual(before);
  });

  it("offers both over HTTP, and lets a reader change nothing", async () => {
    const { media } = worldOf(make);
    const scheduler = media();
    await scheduler.runDue();
    const send = (method: string, path: string, headers = {}) =>
      scheduler.handler(
        new Request(`http://localhost/api/${path}`, {
          method,
          headers: { ...headers, "content-type": "application/json" },
        }),
      );
    const limits = async () => ((await (await send("GET", "queues")).json()) as [object])[0];
    const path = "queues/media/limits?global=3&starts=5&perSeconds=0.5&ratePerGroup=true";
    expect((await send("POST", path, { reader: "yes" })).status).toBe(403);
    for (const bad of [
      "global=0",
      "global=",
      "global=many",
      "starts=1",
      "starts=null&perSeconds=1",
      "ordered=maybe",
    ]) {
      expect((await send("POST", `queues/media/limits?${bad}`)).status).toBe(400);
    }
    expect(await limits()).toMatchObject({ limits: {}, override: false });
    expect((await send("POST", path)).status).toBe(200);
    const rateLimit = { starts: 5, perSeconds: 0.5, perGroup: true };
    expect(await limits()).toMatchObject({ limits: { concurrency: { global: 3 }, rateLimit } });
    await send("POST", "queues/media/limits?global=null&perProcess=2&starts=4&perSeconds=0.5");
    expect(await limits()).toHaveProperty("limits", {
      concurrency: { perProcess: 2 },
      rateLimit: { ...rateLimit, starts: 4 },
    });
    await send("POST", "queues/media/limits?starts=null&perSeconds=null");
    expect(await limits()).toHaveProperty("limits", { concurrency: { perProcess: 2 } });
    expect((await send("POST", "queues/media/reset-limits")).status).toBe(200);
    expect(await limits()).toMatchObject({ override: false });
  });
}
