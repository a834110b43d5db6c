import { describe, expect, it, onTestFinished, vi } from "vitest";
import {
  defineWork,
  type HandlerContext,
  type JobContext,
  type Middleware,
  RateLimitError,
} from "../../src/index.ts";
import type { Exchange } from "../../src/stores/exchange.ts";
import type { Scope } from "../../src/stores/flow.ts";
import { pausesIn } from "../../src/stores/notifications.ts";
import { REASON, worldOf } from "../contracts/rate-limit.ts";
import { intercept } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { gate, started } from "../support/started.ts";
import { sqlite } from "../support/stores.ts";
import { waitUntil } from "../support/time.ts";
import { useVirtualTime } from "../support/virtual-time.ts";

useVirtualTime();

/** A provider that refuses its first call. */
function provider() {
  const own = {
    calls: 0,
    call(): string {
      if (++own.calls === 1) throw new RateLimitError({ seconds: 30 });
      return "sent";
    },
  };
  return own;
}

describe("the options of RateLimitError", () => {
  it.each([
    [30, 30],
    [1.2, 2],
    [0.1, 1],
    [0, 1],
    [-5, 1],
    [-Infinity, 1],
    [Number.NaN, 1],
    [1_800_000_000, 86_400],
    [Infinity, 86_400],
  ])("%d seconds pause for %d", (seconds, expected) => {
    expect(new RateLimitError({ seconds, cause: "429" })).toMatchObject({
      name: "RateLimitError",
      message: `rate limited for ${expected} s`,
      seconds: expected,
      scope: undefined,
      cause: "429",
    });
  });

  it.each([
    [{ seconds: 1, scope: "tenant" }, /scope.*queue.*group/s],
    [{ seconds: "30" }, /seconds.*must be a number/s],
    [{ seconds: 1, delay: 5 }, /delay/],
    [{}, /seconds/],
    ["over quota", /invalid options/],
    [undefined, /invalid options/],
  ])("%j is refused", (options, message) => {
    expect(() => new RateLimitError(options as never)).toThrow(message);
  });
});

describe("a RateLimitError snoozes its Job", () => {
  type Call = () => string;
  const other = (): string => "other";

  it.each<[string, (context: HandlerContext, call: Call) => unknown]>([
    ["in the handler", (_, call) => call()],
    ["in a step", ({ step }, call) => step("send", call)],
    ["in a nested step", ({ step }, call) => step("outer", () => step("send", call))],
    ["in a branch", ({ step }, call) => Promise.all([step("x", other), step("send", call)])],
    [
      "beside receive",
      ({ step, receive }, call) =>
        Promise.all([receive("m", { timeoutSeconds: 20 }), step("send", call)]),
    ],
    [
      "beside children",
      ({ step, children }, call) =>
        Promise.all([children("parts", [{ work: "b" }]), step("send", call)]),
    ],
  ])("%s", async (_, run) => {
    const mail = provider();
    const a = defineWork({ handler: (context: HandlerContext) => run(context, mail.call) });
    const { scheduler, runAt, eventsOf } = worldOf(undefined, { a, b() {} });
    await scheduler.enqueue({ work: "a", id: "x" });
    await runAt(29);
    expect([mail.calls, (await scheduler.whyJob("x"))?.reason]).toEqual([1, "paused"]);
    await runAt(30);
    expect(await scheduler.job("x")).toMatchObject({ status: "succeeded", attempts: 1 });
    expect([mail.calls, eventsOf("worker.warning")]).toEqual([2, []]);
  });

  it("after a step beside it is stored, and the pause does not wait for that", async () => {
    const [mail, slow] = [provider(), gate()];
    const charge = vi.fn(() => slow.opened);
    const a = defineWork({
      handler: ({ step }) => Promise.all([step("charge", charge), step("send", mail.call)]),
    });
    const { scheduler, eventOf, reaches } = await started({ a });
    await scheduler.enqueue({ work: "a", id: "x" });
    await eventOf("work.paused");
    slow.open();
    expect((await eventOf("job.snoozed")).message).toBe(`x is snoozed (${REASON})`);
    await scheduler.resumeWork("a");
    await reaches("x", "succeeded");
    expect([charge.mock.calls.length, mail.calls]).toEqual([1, 2]);
  });

  it("from middleware around a plain function, and from another copy of the package", async () => {
    vi.resetModules();
    const copy = await import("../../src/handlers/execution/rate-limit.ts");
    expect(copy.RateLimitError).not.toBe(RateLimitError);
    const seen: number[] = [];
    const middleware: Middleware = ({ attempt }, next) => {
      if (seen.push(attempt) === 1) throw new copy.RateLimitError({ seconds: 30 });
      return next();
    };
    const a = vi.fn(({ snoozes }: HandlerContext) => snoozes);
    const { scheduler, runAt } = worldOf(undefined, { a }, { middleware: [middleware] });
    await scheduler.enqueue({ work: "a" });
    await runAt(30);
    expect(seen).toEqual([1, 1]);
    expect(a).toHaveLastReturnedWith(0);
  });

  it("in a child, whose parent waits", async () => {
    const b = defineWork({ handler: ({ children }) => children("parts", [{ work: "a" }]) });
    const { scheduler, runAt } = worldOf(undefined, { a: { handler: provider().call }, b });
    await scheduler.enqueue({ work: "b", id: "x" });
    await runAt(29);
    expect(await scheduler.job("x")).toMatchObject({ status: "pending" });
    await runAt(30);
    expect(await scheduler.job("x")).toMatchObject({ result: [{ result: "sent" }] });
  });

  it("in a schedule's run, which has started in time", async () => {
    const { scheduler, runAt } = worldOf(undefined, { a: provider().call });
    const schedule = { schedule: "1 12 * * *", startingDeadlineSeconds: 10 };
    await scheduler.apply({ name: "daily", ...schedule, jobTemplate: { work: "a" } });
    await runAt(89);
    expect(await scheduler.runs()).toMatchObject([{ status: "pending" }]);
    await runAt(90);
    expect(await scheduler.runs()).toMatchObject([{ status: "succeeded", attempts: 1 }]);
  });

  it("in onFailed, which pauses only the calls of that hook", async () => {
    const alerts = provider();
    const a = defineWork({ handler: () => Promise.reject(new Error("no")), onFailed: alerts.call });
    const { scheduler, runAt, eventsOf } = worldOf(undefined, { a });
    await scheduler.enqueue({ work: "a" });
    await runAt(1);
    await scheduler.enqueue({ work: "a" });
    await runAt(29);
    expect([eventsOf("job.failed").length, alerts.calls]).toEqual([2, 1]);
    await scheduler.resumeWork("a.onFailed");
    await runAt(29);
    expect(alerts.calls).toBe(3);
  });
});

it("a RateLimitError that is caught pauses nothing, and is replayed like any error", async () => {
  const mail = provider();
  const a = defineWork({
    async handler({ step, receive }) {
      const result = await step("send", mail.call).catch(() => "refused");
      await receive("m", { timeoutSeconds: 5 });
      return result;
    },
  });
  const { scheduler, runAt, eventsOf } = worldOf(undefined, { a });
  await scheduler.enqueue({ work: "a", id: "x" });
  await runAt(5);
  expect(await scheduler.job("x")).toMatchObject({ result: "refused" });
  expect(eventsOf("work.paused")).toEqual([]);
});

describe("a store", () => {
  it.each([
    ["fails", () => Promise.reject(new Error("down")), 1],
    ["hangs", () => new Promise<boolean>(() => {}), 0],
  ])("whose pause %s still has the Job snoozed", async (_, extendPause, warnings) => {
    const { scheduler, runAt, eventsOf } = worldOf(
      (now) => intercept(memoryStore(now), { flow: { extendPause } }),
      { a: provider().call },
    );
    await scheduler.enqueue({ work: "a", id: "x" });
    await runAt(0);
    expect((await scheduler.whyJob("x"))?.message).toMatch(/snoozed.*rate limit.*12:00:30/);
    expect(eventsOf("worker.warning").map(({ code }) => code)).toEqual(
      Array(warnings).fill("pauseNotStored"),
    );
    await runAt(30);
    expect(await scheduler.job("x")).toMatchObject({ status: "succeeded", attempts: 1 });
  });
});

it("SQLite names a pause that another process has stored", async () => {
  const { store, transact, end } = await sqlite();
  const paused: Scope[] = [];
  let count = 0;
  const unsubscribe = store.onNews((topic, works) => {
    if (topic === "jobs") count += 1;
    paused.push(...pausesIn(works));
  });
  onTestFinished(() => Promise.resolve(unsubscribe()).then(end));
  for (const [i, group] of ["g", "h"].entries()) {
    const row = `('a', '${group}', ${Date.now() + 60_000}, null)`;
    await transact("commit", async (own) =>
      (own as { exec(text: string): void }).exec(`insert into mesh_work_pauses values ${row}`),
    );
    await waitUntil(() => count > i);
  }
  expect(paused.map(({ groupKey }) => groupKey)).toEqual(["g", "h"]);
});

describe("a Job does not start after a refusal", () => {
  /** Two processes' views of one store. The first reports each result of its exchange. */
  function stores(after: (jobs: readonly { id: string; worker?: unknown }[]) => unknown) {
    const plain = memoryStore(Date.now);
    const exchange: Exchange = async (request) => {
      const result = await plain.exchange(request);
      await after(result.jobs.map(({ record }) => record));
      return result;
    };
    return { plain, watched: intercept(plain, { exchange }) };
  }

  it.each(["this", "another"])("if its claim is under way in %s process", async (where) => {
    const [refuse, claimed, reply] = [gate(), gate(), gate()];
    const { plain, watched } = stores((jobs) => {
      if (!jobs.some(({ id }) => id === "late")) return undefined;
      claimed.open();
      return reply.opened;
    });
    const ran: string[] = [];
    const a = async ({ runId: id }: JobContext) => {
      ran.push(id);
      await refuse.opened;
      throw new RateLimitError({ seconds: 3_600 });
    };
    const isHere = where === "this";
    const first = await started(
      { a },
      isHere ? { store: watched } : { store: plain, concurrency: 1 },
    );
    await first.scheduler.enqueue({ work: "a", id: "refused" });
    await waitUntil(() => ran.length === 1);
    if (!isHere) await started({ a }, { store: watched });
    await first.scheduler.enqueue({ work: "a", id: "late" });
    await claimed.opened;
    refuse.open();
    await first.eventOf("work.paused");
    reply.open();
    // The claim has leased it, so it is pending only once it was released or has run.
    await first.reaches("late", "pending");
    expect(ran).toEqual(["refused"]);
  });
});
