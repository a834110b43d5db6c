import { setTimeout } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  ChildFailedError,
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  type Middleware,
  type SchedulerEvent,
} from "../../src/index.ts";
import { claimJobs, wakeEarly } from "../support/claims.ts";
import { START, WAIT } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

/** Children and messages, on a worker with one slot. */
export function waitsContract(name: string, storeAt: StoreAt): void {
  describe(`children on ${name}`, () => children(storeAt));
  describe(`children that do not succeed on ${name}`, () => failures(storeAt));
  describe(`a call of children that is refused on ${name}`, () => refusals(storeAt));
  describe(`Jobs that a handler enqueues on ${name}`, () => independent(storeAt));
  describe(`messages on ${name}`, () => messages(storeAt));
}

type Handler = (context: HandlerContext) => unknown;

const DAY = { timeoutSeconds: 86_400 };
const part = (input: unknown, fields: object = {}) => ({ work: "part", input, ...fields });

/** The Job `p` of this handler. A `part` returns its input, unless that is among the `broken`. */
async function worldOf(storeAt: StoreAt, handler: Handler, { job = {}, limits = {} } = {}) {
  const clock = { now: START };
  const [calls, events]: [unknown[], SchedulerEvent[]] = [[], []];
  const broken = new Set<unknown>(["bad"]);
  const work: JobHandlers = {
    parent: {
      ...limits,
      handler(context) {
        calls.push(context.runId);
        return handler(context);
      },
    },
    part: {
      handler({ input }) {
        calls.push(input);
        if (broken.has(input)) throw Object.assign(new Error("no font"), { code: "FONT" });
        return typeof input === "number" ? "x".repeat(input) : input;
      },
    },
  };
  const store = storeAt(() => clock.now);
  const scheduler = createScheduler({ store, work, onEvent: (event) => void events.push(event) });
  onTestFinished(() => scheduler.stop());
  await scheduler.enqueue({ work: "parent", id: "p", ...job });
  /** Runs what is due so many seconds later, and returns the parent. */
  const run = async (seconds = 0) => {
    clock.now += seconds * 1000;
    await scheduler.runDue({ concurrency: 1 });
    return scheduler.job("p");
  };
  const statusOf = async (id: string) => (await scheduler.job(id))?.status;
  return { scheduler, store, calls, events, broken, run, statusOf };
}

function children(storeAt: StoreAt): void {
  it("wake their parent once, with the results in order, and use no attempt", async () => {
    const { run, calls, scheduler } = await worldOf(storeAt, async ({ children, attempt }) => {
      const parts = await children("parts", [part("a", { delaySeconds: 60 }), part("b")]);
      return [attempt, ...parts.map(({ result }) => result)];
    });
    expect(await run()).toMatchObject({ status: "pending" });
    expect((await scheduler.runDue()).nextDueAt).toEqual(new Date(START + 60_000));
    expect(await run(60)).toMatchObject({ status: "succeeded", result: [1, "a", "b"] });
    expect(calls).toEqual(["p", "b", "a", "p"]);
  });

  it("are done at once if there are none", async () => {
    const { run, calls } = await worldOf(storeAt, ({ children }) => children("none", []));
    expect([(await run())?.result, calls]).toEqual([[], ["p"]]);
  });

  it("form a tree that one slot finishes under a limit of one", async () => {
    const handler: Handler = async ({ input = 3, children }) => {
      const half = { work: "parent", input: Number(input) - 1 };
      const halves = await children("halves", input === 0 ? [] : [half, half]);
      return halves.reduce((sum, { result }) => sum + Number(result), 1);
    };
    const { run } = await worldOf(storeAt, handler, { limits: { concurrency: { global: 1 } } });
    expect((await run())?.result).toBe(15);
  });

  it("are created once, also if their parent is retried", async () => {
    const handler: Handler = async ({ children, attempt }) => {
      const parts = await children("parts", [part("a")]);
      if (attempt === 1) throw new Error("the merge failed");
      return parts[0]?.result;
    };
    const { run, calls } = await worldOf(storeAt, handler, { job: { backoffLimit: 1 } });
    expect([(await run())?.result, calls]).toEqual(["a", ["p", "a", "p", "p"]]);
  });

  it("wake a parent whose wait is stored after their end", async () => {
    const world = await worldOf(storeAt, ({ children }) =>
      children("parts", [part("a", { id: "a" })]).finally(async () => {
        await expect.poll(() => world.statusOf("a"), WAIT).toBe("succeeded");
        await expect.poll(() => world.store.wakes.checks(1), WAIT).toEqual([]);
      }),
    );
    await world.scheduler.runDue({ concurrency: 2 });
    expect(await world.statusOf("p")).toBe("succeeded");
  });

  it("put their woken parent before one that has not started", async () => {
    const { run, calls, scheduler } = await worldOf(storeAt, ({ children }) =>
      children("parts", [part("a", { delaySeconds: 60 })]),
    );
    await run();
    await scheduler.pauseWork("parent");
    await scheduler.enqueue({ work: "parent", id: "later" });
    await run(60);
    await scheduler.resumeWork("parent");
    await run();
    expect(calls).toEqual(["p", "a", "p", "later"]);
  });

  it("can be awaited in parallel, inside a step, and never", async () => {
    const { run, calls } = await worldOf(storeAt, async ({ children, step }) => {
      const nested = (name: string) => step(name, () => children(name, [part(name)]));
      await Promise.all([nested("a"), nested("b"), children("c", [part("c")])]);
      void children("d", [part("d")]);
    });
    expect((await run())?.status).toBe("succeeded");
    expect(calls.filter((call) => call !== "p").sort()).toEqual(["a", "b", "c", "d"]);
  });

  it.each(["Forbid", "Replace"] as const)("keep a run active for %s", async (policy) => {
    const { run, scheduler } = await worldOf(storeAt, ({ children, scheduledAt }) =>
      children("parts", scheduledAt ? [part("a", { delaySeconds: 9_000 })] : []),
    );
    const fields = { concurrencyPolicy: policy, jobTemplate: { work: "parent" } };
    await scheduler.apply({ name: "hourly", schedule: "0 * * * *", ...fields });
    await run(3_600);
    await run(3_600);
    const { items: jobs } = await scheduler.jobs({ work: "part" });
    const expected = { Forbid: ["pending"], Replace: ["pending", "cancelled"] };
    expect(jobs.map(({ status }) => status)).toEqual(expected[policy]);
  });
}

function independent(storeAt: StoreAt): void {
  it("are in the handler's namespace, and outlive its Job", async () => {
    const { run, scheduler } = await worldOf(storeAt, async ({ id, enqueue, enqueueMany }) => {
      if (id === "p") return;
      await enqueue(part("a", { id: `${id}-a`, delaySeconds: 60 }));
      await enqueueMany([part("b", { id: `${id}-b` })]);
      await enqueue(part("c", { id: `${id}-c` }), { namespace: "other" });
    });
    await scheduler.enqueue({ work: "parent", id: "q" }, { namespace: "shop" });
    await run();
    await run(60);
    const { items } = await scheduler.jobs({ work: "part", status: "succeeded" });
    const ids = items.map(({ namespace, id }) => `${namespace}/${id}`);
    expect(ids.sort()).toEqual(["other/q-c", "shop/q-a", "shop/q-b"]);
  });

  it("are not enqueued by a catch block around a wait", async () => {
    const { run, calls } = await worldOf(storeAt, ({ receive, enqueue }) =>
      receive("approval", DAY).catch(() => enqueue(part("refund"))),
    );
    expect([(await run())?.status, calls]).toEqual(["pending", ["p"]]);
  });
}

function failures(storeAt: StoreAt): void {
  const parts = [part("a"), part("bad", { id: "b" }), part("c", { id: "c", delaySeconds: 60 })];

  it("fail their parent without a retry; retry then runs only those", async () => {
    const { run, calls, broken, scheduler, statusOf } = await worldOf(
      storeAt,
      async ({ children }) => (await children("parts", parts)).map(({ result }) => result),
      { job: { backoffLimit: 5 } },
    );
    expect((await run())?.message).toContain("the child b (jobs[1]) failed: Error: no font");
    expect([await statusOf("p"), await statusOf("c")]).toEqual(["failed", "cancelled"]);
    broken.clear();
    await scheduler.retry("p");
    expect((await run(60))?.result).toEqual(["a", "bad", "c"]);
    expect(calls).toEqual(["p", "a", "bad", "p", "p", "bad", "c", "p"]);
  });

  it("count as succeeded after their own retry, and are created again if deleted", async () => {
    const { run, calls, broken, scheduler, store } = await worldOf(storeAt, ({ children }) =>
      children("parts", parts),
    );
    await run();
    broken.clear();
    await scheduler.retry("b");
    const cancelled = await store.loadJobs([{ namespace: "default", id: "c" }]);
    await store.saveJobs(cancelled.map((before) => ({ before })));
    expect((await run())?.status).toBe("failed");
    await scheduler.retry("p");
    await run();
    expect((await run(60))?.status).toBe("succeeded");
    expect(calls.slice(4)).toEqual(["bad", "p", "c", "p"]);
  });

  it("each have an outcome with Continue, however they have ended", async () => {
    const idle = (id: string, fields = {}) => ({ work: id, id, ...fields });
    const all = [
      part("bad"),
      idle("cancelled"),
      idle("deleted"),
      idle("late", { activeDeadlineSeconds: 10 }),
      idle("crashed", { countsLost: true }),
    ];
    const { run, scheduler, store } = await worldOf(storeAt, ({ children }) =>
      children("parts", all, { onFailure: "Continue" }),
    );
    await run();
    await scheduler.cancel("cancelled");
    await claimJobs(store, { works: ["crashed"], worker: "dead", limit: 1, leaseMs: 1_000 });
    expect((await run(60))?.status).toBe("pending");
    const last = await store.loadJobs([{ namespace: "default", id: "deleted" }]);
    await store.saveJobs(last.map((before) => ({ before })));
    expect((await run())?.result).toMatchObject([
      { status: "failed", error: { message: "no font", code: "FONT" } },
      { id: "cancelled", status: "cancelled" },
      { id: "deleted", status: "cancelled", error: { message: "it was deleted" } },
      { id: "late", status: "failed", error: { message: expect.stringContaining("deadline") } },
      { id: "crashed", status: "failed" },
    ]);
  });

  it.each(["a", "bad"])("run a step in a catch block only if one has failed: %s", async (input) => {
    const refunds: unknown[] = [];
    const { run } = await worldOf(storeAt, async ({ children, step }) => {
      try {
        await children("parts", [part(input, { id: "child" })]);
      } catch (error) {
        await step("refund", () =>
          refunds.push(error instanceof ChildFailedError && error.childId),
        );
      }
    });
    expect([(await run())?.status, refunds]).toEqual(["succeeded", input === "a" ? [] : ["child"]]);
  });

  it("leave Promise.any to the call that succeeds", async () => {
    const { run } = await worldOf(storeAt, ({ children }) =>
      Promise.any([children("a", [part("bad")]), children("b", [part("b")])]),
    );
    expect((await run())?.result).toMatchObject([{ result: "b" }]);
  });

  it("wait after their parent's retry until another Job has freed their key", async () => {
    const { run, scheduler, broken } = await worldOf(storeAt, ({ children }) =>
      children("parts", [part("bad", { unique: "key" })]),
    );
    await run();
    broken.clear();
    await scheduler.enqueue(part("other", { id: "other", unique: "key", delaySeconds: 60 }));
    await scheduler.retry("p");
    await run();
    expect((await scheduler.whyJob("p"))?.message).toContain("in use by the Job other");
    await run(60);
    expect((await run(60))?.result).toMatchObject([{ result: "bad" }]);
  });

  describe.each([
    ["at most 256 are allowed", [part(300_000)]],
    ["more than 16 MiB in all", Array(68).fill(part(250_000))],
  ])("whose results were not stored (%s)", (why, jobs) => {
    it("do not fail a parent that reads none", async () => {
      const { run } = await worldOf(storeAt, async ({ children }) => {
        return (await children("parts", jobs)).filter(({ status }) => status === "succeeded")
          .length;
      });
      expect((await run())?.result).toBe(jobs.length);
    });

    it("fail the parent that reads one", async () => {
      const { run } = await worldOf(storeAt, async ({ children }) => {
        return (await children("parts", jobs))[0]?.result;
      });
      expect(await run()).toMatchObject({
        status: "failed",
        message: expect.stringContaining(why),
      });
    });
  });

  it.each(["cancel", "deadline"])("are cancelled to any depth by a parent's %s", async (end) => {
    const below = [{ work: "parent", id: "middle" }, part("c", { id: "c", delaySeconds: 600 })];
    const { run, scheduler, statusOf } = await worldOf(
      storeAt,
      ({ children, runId }) =>
        children("parts", runId === "p" ? below.slice(0, 1) : below.slice(1)),
      { job: { activeDeadlineSeconds: 30, ttlSecondsAfterFinished: 0 } },
    );
    await run();
    if (end === "cancel") await scheduler.cancel("p");
    await run(end === "cancel" ? 0 : 30);
    expect([await statusOf("middle"), await statusOf("c")]).toEqual(["cancelled", "cancelled"]);
  });
}

function refusals(storeAt: StoreAt): void {
  it.each([
    [part("b", { backoffLimit: -1 }), /jobs\[1\].*backoffLimit/s],
    [part("b", { id: "p" }), /jobs\[1\]: its id "p" is in use/],
    [part("b", { id: "a" }), /jobs\[1\]: its id "a" is in use/],
    [part("b", { after: ["p"] }), /jobs\[1\]: a child cannot have after/],
    [{ work: "parent", unique: "key" }, /jobs\[1\]: its unique key "key" is in use/],
    [{ work: "parent", group: "g" }, /jobs\[1\]: .* p in an ordered group/],
  ])("creates nothing, and names the index: %j", async (child, message) => {
    const { run, calls, statusOf } = await worldOf(
      storeAt,
      ({ children }) => children("parts", [part("a", { id: "a" }), child]),
      { job: { unique: "key", group: "g", backoffLimit: 3 }, limits: { ordered: true } },
    );
    expect((await run())?.message).toMatch(message);
    expect([await statusOf("p"), await statusOf("a"), calls]).toEqual(["failed", undefined, ["p"]]);
  });

  it("refuses a child without a group behind its parent without one", async () => {
    const { run, calls } = await worldOf(
      storeAt,
      ({ children }) => children("parts", [{ work: "parent" }]),
      { limits: { ordered: true } },
    );
    expect((await run())?.message).toMatch(/jobs\[0\]: .* p in an ordered group: give it/);
    expect(calls).toEqual(["p"]);
  });

  it("fails one of two parents that wait for each other, of which one has no group", async () => {
    const { run, scheduler } = await worldOf(
      storeAt,
      ({ children, input }) => children("other", input ? [{ work: "parent", ...input }] : []),
      { job: { input: { group: "b" } }, limits: { ordered: true } },
    );
    await scheduler.enqueue({ work: "parent", id: "q", group: "b", input: {} });
    const parents = [await run(), await scheduler.job("q")];
    expect(parents.map((job) => job?.status).sort()).toEqual(["failed", "succeeded"]);
    expect(parents.map((job) => job?.message).join()).toMatch(/behind [pq], which waits/);
  });

  it("fails one of two parents whose children are behind each other", async () => {
    const { run, scheduler, statusOf } = await worldOf(
      storeAt,
      ({ children, input }) =>
        children("other", input ? [{ work: "parent", group: `${input}` }] : []),
      { job: { group: "a", input: "b" }, limits: { ordered: true } },
    );
    await scheduler.enqueue({ work: "parent", id: "q", group: "b", input: "a" });
    expect((await run())?.status).toBe("succeeded");
    expect(await statusOf("q")).toBe("failed");
    expect((await scheduler.job("q"))?.message).toMatch(/jobs\[0\]: .* behind p, which waits/);
  });

  it.each([
    ["at most 10000 Jobs, found 10001", Array(10_001).fill(part("a"))],
    ["at most 32 levels", [{ work: "parent" }]],
  ])("states the limit: %s", async (limit, jobs) => {
    const { run, events } = await worldOf(storeAt, ({ children }) => children("parts", jobs));
    expect((await run())?.message).toContain(limit);
    expect(events.filter(({ type }) => type === "job.retried")).toEqual([]);
  });
}

function messages(storeAt: StoreAt): void {
  it.each(["before", "during", "after"])("arrive when sent %s the call", async (when) => {
    const send = async (at: string) => at === when && world.scheduler.send("p", "approval", "yes");
    const sendDuring = async () => {
      await send("during");
      const checks = await world.store.wakes.checks(9);
      await world.store.wakes.commit({ notices: checks.flatMap(({ notices }) => notices) });
    };
    const middleware: Middleware[] = [(_, next) => next().catch(sendDuring)];
    const world = await worldOf(storeAt, ({ receive }) => receive("approval", DAY), {
      limits: { middleware },
    });
    await send("before");
    await world.run();
    await send("after");
    expect(await world.run()).toMatchObject({ status: "succeeded", result: "yes" });
    expect(world.calls).toHaveLength(when === "before" ? 1 : 2);
  });

  it("time out from the first call, and keep that outcome", async () => {
    const { run, scheduler, store, calls } = await worldOf(storeAt, async ({ receive }) => [
      (await receive("approval", { timeoutSeconds: 60 })) ?? "timeout",
      await receive("end", DAY),
    ]);
    await run();
    await wakeEarly(store, "p");
    await run(59);
    await run(1);
    await scheduler.send("p", "approval", "late");
    await run();
    expect(calls).toHaveLength(3);
    await scheduler.send("p", "end", undefined);
    expect((await run())?.result).toEqual(["timeout", null]);
  });

  it("are each read once, oldest first, and a repeated key is dropped", async () => {
    const { run, scheduler } = await worldOf(storeAt, ({ receive }) =>
      Promise.all(["1", "2", "3"].map((key) => receive("vote", { ...DAY, key }))),
    );
    const send = async (key: string) =>
      (await scheduler.send("p", "vote", key, { idempotencyKey: key })).isNew;
    expect([await send("z"), await send("z"), await send("a")]).toEqual([true, false, true]);
    await run();
    expect([await send("z"), await send("m")]).toEqual([false, true]);
    expect([(await run())?.result, await send("m")]).toEqual([["z", "a", "m"], false]);
  });

  it("let the steps beside their wait run first", async () => {
    const { run, calls } = await worldOf(storeAt, async ({ receive, step }) => {
      const approval = receive("approval", DAY);
      await step("draft", () => calls.push("draft"));
      const ask = async () => {
        for (const name of ["link", "mail"]) await step(name, () => calls.push(name));
      };
      await Promise.all([approval, ask()]);
    });
    expect([(await run())?.status, calls]).toEqual(["pending", ["p", "draft", "link", "mail"]]);
  });

  it("leave no wait open that has lost a race", async () => {
    const { run, scheduler } = await worldOf(storeAt, async ({ receive, step }) => {
      const answer = await Promise.race([receive("approve", DAY), receive("reject", DAY)]);
      return step("record", () => answer);
    });
    await run();
    await scheduler.send("p", "reject", "no");
    expect(await run()).toMatchObject({ status: "succeeded", result: "no" });
  });

  it.each([
    ["directly", (wait: Promise<unknown>) => wait],
    ["through then", (wait: Promise<unknown>) => wait.then((value) => value).finally(() => {})],
  ])("do not wait for the loser of a race that is awaited %s", async (_, wrap) => {
    const { run, scheduler } = await worldOf(storeAt, async ({ receive, children, step }) => {
      const slow = children("slow", [part("a", { delaySeconds: 600 })]);
      const answer = await Promise.race([slow, receive("yes", DAY), receive("no", DAY)].map(wrap));
      // Work outside a step gives a loser the time to end the attempt.
      await setTimeout(30);
      return step("record", () => answer);
    });
    await run();
    await scheduler.send("p", "no", "no");
    expect(await run()).toMatchObject({ status: "succeeded", result: "no" });
  });

  it.each(["one call", "a call per round"])(
    "keep each race's winner, with %s to stop",
    async (how) => {
      const { run, scheduler } = await worldOf(storeAt, async ({ receive }) => {
        const shared = how === "one call" ? receive("stop", DAY) : undefined;
        const items: unknown[] = [];
        while (items.at(-1) !== "stop") {
          const options = { ...DAY, key: `${items.length}` };
          items.push(
            await Promise.race([shared ?? receive("stop", options), receive("item", options)]),
          );
        }
        return items;
      });
      for (const value of [1, 2, "stop"]) {
        await scheduler.send("p", value === "stop" ? "stop" : "item", value);
        await run();
      }
      expect((await run())?.result).toEqual([1, 2, "stop"]);
    },
  );

  it("end a handler that catches every wait in an endless loop", async () => {
    let rounds = 0;
    const { run, scheduler } = await worldOf(storeAt, async ({ receive }) => {
      for (let i = 0; rounds++ < 10_000; i += 1) {
        const value = await receive("a", { ...DAY, key: `${i}` }).catch(() => undefined);
        if (value !== undefined) return value;
      }
      return undefined;
    });
    expect([(await run())?.status, rounds < 1_000]).toEqual(["pending", true]);
    await scheduler.send("p", "a", 1);
    expect((await run())?.result).toBe(1);
  });

  it("can be awaited by a step that begins later", async () => {
    const { run, scheduler } = await worldOf(storeAt, async ({ receive, step }) => {
      const approval = receive("a", DAY);
      return step("use", async () => [await setTimeout(1, "got"), await approval]);
    });
    expect((await run())?.status).toBe("pending");
    await scheduler.send("p", "a", 1);
    expect((await run())?.result).toEqual(["got", 1]);
  });

  it("are still awaited after losing a race, if the handler needs them too", async () => {
    const { run, scheduler } = await worldOf(storeAt, ({ receive }) => {
      const [a, b] = [receive("a", DAY), receive("b", DAY)];
      return Promise.all([Promise.race([a, b]), b]);
    });
    await scheduler.send("p", "a", 1);
    expect((await run())?.status).toBe("pending");
    await scheduler.send("p", "b", 2);
    expect((await run())?.result).toEqual([1, 2]);
  });

  it("do not delay a handler that returns without awaiting them", async () => {
    const { run } = await worldOf(storeAt, ({ receive }) => void receive("cancel", DAY));
    expect((await run())?.status).toBe("succeeded");
  });

  it.each([
    ["a later message", ["approve"]],
    ["a timeout", []],
  ])("win a race by their arrival, also against %s that is listed first", async (_, later) => {
    const { run, scheduler } = await worldOf(storeAt, ({ receive }) =>
      Promise.race([receive("approve", DAY), receive("reject", DAY)]),
    );
    await run();
    for (const name of ["reject", ...later]) await scheduler.send("p", name, name);
    expect((await run(100_000))?.result).toBe("reject");
  });

  it("wait for all of allSettled, although one has come", async () => {
    const { run, scheduler } = await worldOf(storeAt, async ({ receive }) => {
      const all = await Promise.allSettled([receive("a", DAY), receive("b", DAY)]);
      return setTimeout(30, all);
    });
    await scheduler.send("p", "a", 1);
    expect((await run())?.status).toBe("pending");
    await scheduler.send("p", "b", 2);
    expect((await run())?.result).toMatchObject([{ value: 1 }, { value: 2 }]);
  });

  it("are refused if too large, too many, or for a Job that is unknown or finished", async () => {
    const { run, scheduler } = await worldOf(storeAt, () => {});
    const codeOf = (id: string, value: unknown) =>
      scheduler.send(id, "note", value).catch(({ code }) => code);
    expect(await codeOf("nobody", 1)).toBe("notFound");
    expect(await codeOf("p", "x".repeat(70_000))).toBe("limitExceeded");
    expect(await codeOf("p", new Map())).toBe("invalidArgument");
    await Promise.all(Array.from({ length: 1_000 }, (_, i) => scheduler.send("p", "note", i)));
    expect(await codeOf("p", 1)).toBe("limitExceeded");
    await run();
    expect(await codeOf("p", 1)).toBe("conflict");
  });

  it("do not count as snoozes", async () => {
    const { run, calls } = await worldOf(storeAt, async ({ receive, snooze, snoozes }) => {
      await receive("approval", { timeoutSeconds: 1 });
      return snoozes < 2 ? snooze({ seconds: 0, reason: "not ready" }) : snoozes;
    });
    await run();
    expect([(await run(1))?.result, calls.length]).toEqual([2, 4]);
  });
}
