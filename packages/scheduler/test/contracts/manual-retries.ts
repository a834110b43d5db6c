import { setTimeout } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { type EnqueuedJob, type HandlerContext, PermanentError } from "../../src/index.ts";
import { releaseUnstarted } from "../../src/worker/reserved-jobs.ts";
import { reserveJobs } from "../support/claims.ts";
import { serviceOn } from "../support/dashboard.ts";
import type { StoreAt } from "./flow.ts";

/** What a manual retry refuses and `force` decides, and which lists of children are the same. */
export function manualRetriesContract(name: string, storeAt: StoreAt): void {
  describe(`a step after the failure on ${name}`, () => undoneSteps(storeAt));
  describe(`edited children on ${name}`, () => editedChildren(storeAt));
  describe(`a prefetched child on ${name}`, () => prefetchedChild(storeAt));
}

type Undo = (context: HandlerContext, cause: unknown) => Promise<unknown>;

function undoneSteps(storeAt: StoreAt): void {
  const release: Undo = async ({ step }, cause) => {
    await step("release", () => {});
    throw new PermanentError("undone", { cause });
  };

  async function shop(undo = release) {
    const provider = { isUp: false };
    const effects: string[] = [];
    async function order(context: HandlerContext) {
      const { step } = context;
      const charge = () => provider.isUp || Promise.reject(new Error("down"));
      await step("reserve", () => void effects.push("reserved"));
      await step("charge", charge).catch((cause) => undo(context, cause));
      await step("ship", () => void effects.push("shipped"));
    }
    const tree = ({ children, input }: HandlerContext<number>) =>
      children("below", [input > 1 ? { work: "tree", input: input - 1 } : { work: "order" }]);
    const work = { order, tree, other() {}, plain: () => Promise.reject(new Error("no")) };
    const service = await serviceOn(storeAt, { work });
    const run = async (id = "o") => {
      await service.scheduler.runDue();
      service.clock.now += 1_000;
      await service.scheduler.runDue();
      return service.scheduler.job(id);
    };
    return { ...service, provider, effects, run };
  }

  it.each<[string, string, Undo, number]>([
    ["a step", "release", release, 0],
    [
      "a step, in each of three attempts",
      "alert",
      ({ step }, cause) => step("alert", () => {}).then(() => Promise.reject(cause)),
      2,
    ],
    [
      "a step after a wait",
      "release",
      async (context, cause) => {
        await context.receive("go", { timeoutSeconds: 1 });
        return release(context, cause);
      },
      0,
    ],
    [
      "a child",
      "refund",
      ({ children }, cause) =>
        children("refund", [{ work: "other" }]).then(() => Promise.reject(cause)),
      0,
    ],
  ])("is refused if it is %s, until force decides", async (_, later, undo, backoffLimit) => {
    const { scheduler, provider, effects, run } = await shop(undo);
    await scheduler.enqueue({ work: "order", id: "o", backoffLimit });
    const failed = await run();
    provider.isUp = true;
    const message = new RegExp(`"${later}".*"charge".*force: true.*rerun`);
    await expect(scheduler.retry("o")).rejects.toMatchObject({
      code: "conflict",
      message: expect.stringMatching(message),
    });
    expect(await run()).toEqual(failed);
    expect(await scheduler.retry("o", { force: true })).toBe(true);
    expect([(await run())?.status, effects]).toEqual(["succeeded", ["reserved", "shipped"]]);
  });

  it("is refused again after a forced retry has failed, and a rerun starts over", async () => {
    const { scheduler, provider, effects, run } = await shop();
    await scheduler.enqueue({ work: "order", id: "o" });
    await run();
    await scheduler.retry("o", { force: true });
    await run();
    await expect(scheduler.retry("o")).rejects.toThrow("force");
    provider.isUp = true;
    await scheduler.rerun("o");
    await run();
    expect(effects).toEqual(["reserved", "reserved", "shipped"]);
  });

  it.each<[string, Undo]>([
    ["no step follows", (_, cause) => Promise.reject(cause)],
    [
      "the step that follows fails too",
      ({ step }, cause) =>
        step("alert", () => Promise.reject(1)).catch(() => Promise.reject(cause)),
    ],
  ])("is not refused if %s", async (_, undo) => {
    const { scheduler, provider, run } = await shop(undo);
    await scheduler.enqueue({ work: "order", id: "o" });
    await run();
    provider.isUp = true;
    expect([await scheduler.retry("o"), (await run())?.status]).toEqual([true, "succeeded"]);
  });

  it("is skipped and counted by retryMany, also in a dry run", async () => {
    const { scheduler, enqueue, run } = await shop();
    await enqueue(5, (index) => ({ work: index < 2 ? "order" : "plain" }));
    await run();
    for (const dryRun of [true, false])
      expect(await scheduler.retryMany({ dryRun })).toEqual({ count: 3, needsForce: 2 });
    for (const dryRun of [true, false])
      expect(await scheduler.retryMany({ dryRun, force: true })).toEqual({ count: 2 });
    await expect(scheduler.retryMany({ force: "yes" as never })).rejects.toThrow("force");
  });

  it("is refused and forced over HTTP", async () => {
    const { enqueue, run, send, get, post } = await shop();
    await enqueue(3, (index) => ({ work: "order", id: `o${index}` }));
    await run();
    expect(await get("jobs/o0/refusals")).toEqual({
      retry: expect.stringContaining("force"),
      force: { kind: "stepAfterFailure", failed: "charge", later: "release" },
    });
    const statusOf = async (force?: string) =>
      (await send("POST", "jobs/o0/retry", { force })).status;
    expect([await statusOf(), await statusOf("1"), await statusOf("true")]).toEqual([
      409, 400, 200,
    ]);
    const failed = { status: "failed" };
    expect(await post("queue/retry", failed)).toMatchObject({ count: 0, needsForce: 2 });
    expect(await post("retry-many", { search: "o1", force: "true" })).toEqual({ count: 1 });
    expect(await post("queue/retry", { ...failed, force: "true" })).toMatchObject({ count: 1 });
  });

  it.each([1, 2])("is not reopened by an ancestor %i above without force", async (input) => {
    const { scheduler, provider, effects, run } = await shop();
    await scheduler.enqueue({ work: "tree", id: "o", input });
    await run();
    provider.isUp = true;
    await scheduler.retry("o");
    const message = expect.stringMatching(/was not retried.*"release"/);
    expect([await run(), effects]).toMatchObject([{ status: "failed", message }, ["reserved"]]);
    await scheduler.retry("o", { force: true });
    expect([(await run())?.status, effects]).toEqual(["succeeded", ["reserved", "shipped"]]);
  });
}

function editedChildren(storeAt: StoreAt): void {
  type List = readonly Partial<EnqueuedJob>[];

  /** The parent gets `after` from its second run on, and returns the inputs of its children. */
  async function deploy(before: List, after: List) {
    let list = before;
    let caught = 0;
    async function parent({ children, step, snooze, snoozes, attempt }: HandlerContext) {
      if (attempt > 1 && snoozes === 0) return snooze({ seconds: 1 });
      const jobs = list.map((job) => ({ work: "echo", delaySeconds: 60, ...job }));
      const outcomes = await children("files", jobs).catch((error) => {
        caught += 1;
        throw error;
      });
      await step("rest", () => {}, { delaySeconds: 1 });
      return outcomes.map(({ result }) => result);
    }
    const echo = ({ input }: HandlerContext) => input ?? null;
    const service = await serviceOn(storeAt, { work: { parent, echo, other: echo } });
    const run = async () => {
      for (let round = 0; round < 4; round += 1) {
        service.clock.now += 60_000;
        await service.scheduler.runDue();
      }
      return service.scheduler.job("p");
    };
    await service.scheduler.enqueue({ work: "parent", id: "p" });
    await service.scheduler.runDue();
    list = after;
    return { ...service, run, caught: () => caught };
  }
  const inputs = (...all: unknown[]): List => all.map((input) => ({ input }));
  const [a, b, at] = [{ file: "a" }, { file: "b" }, new Date(0)];

  it.each<[string, List, List, unknown[]]>([
    ["a new field", inputs(a, b), inputs({ ...a, csv: true }, { ...b, csv: true }), [a, b]],
    ["a removed field", inputs({ ...a, at }), inputs(a), [{ ...a, at }]],
    ["a new field beside a Date", inputs({ at }), inputs({ at, ...a }), [{ at }]],
    ["a new field, in another order", inputs(a, b), inputs({ ...b, n: 1 }, { ...a, n: 1 }), [b, a]],
    [
      "a new inner field",
      inputs({ rows: [a] }),
      inputs({ rows: [{ ...a, n: 1 }] }),
      [{ rows: [a] }],
    ],
    [
      "a new field beside an optional one, in another order",
      inputs(a, { ...a, size: 1 }),
      inputs({ ...a, size: 1, n: 1 }, { ...a, n: 1 }),
      [{ ...a, size: 1 }, a],
    ],
    ["a first input", [{}], inputs(a), [null]],
    ["a new handler and option", inputs(a), [{ input: a, work: "other", group: "g" }], [a]],
    ["an equal Job, which is matched first", inputs(a, {}), inputs({ n: 1 }, a), [{}, a]],
    [
      "new fields for two handlers, in another order",
      [{ input: { x: 1 } }, { input: { y: 1 }, work: "other" }],
      [{ input: { y: 1, n: 1 }, work: "other" }, { input: { x: 1, n: 1 } }],
      [{ y: 1 }, { x: 1 }],
    ],
    [
      "a new field beside an id",
      [{ id: "c", input: a }],
      [{ id: "c", input: { ...a, n: 1 } }],
      [a],
    ],
  ])("keep their outcomes with %s", async (_, before, after, result) => {
    const { run } = await deploy(before, after);
    expect((await run())?.result).toEqual(result);
  });

  it.each<[string, List, List]>([
    ["jobs[1].input.file", inputs(a, b), inputs(a, { file: "c", n: 1 })],
    ["jobs[0].input", inputs(0, 1), inputs(2, 3)],
    ["jobs[0].input.rows", inputs({ rows: [1] }), inputs({ rows: [1, 2] })],
    ["jobs[0].input.cart", inputs({ cart: { apple: 1 } }), inputs({ cart: { pear: 1 } })],
    ["jobs[0].id", [{ input: a }], [{ input: a, id: "c" }]],
    ["jobs[0].unique", [{ input: a, unique: "x" }], [{ input: a, unique: "y" }]],
  ])("fail if %s changes, until force pairs them by position", async (field, before, after) => {
    const { scheduler, run, get, caught } = await deploy(before, after);
    const message = expect.stringMatching(/changing data.*deploy.*force: true/);
    expect((await run())?.message).toContain(`${field} has changed`);
    expect(await scheduler.retry("p")).toBe(true);
    expect([await run(), caught()]).toMatchObject([{ status: "failed", message }, 0]);
    expect(await get("jobs/p/refusals")).toEqual({ force: { kind: "changedChildren" } });
    await scheduler.retry("p", { force: true });
    expect((await run())?.result).toEqual(before.map(({ input }) => input));
  });

  it("fail if their number changes, also with force", async () => {
    const { scheduler, run } = await deploy(inputs(a, b), inputs(a));
    await run();
    await scheduler.retry("p", { force: true });
    expect((await run())?.message).toContain("the list had 2 Jobs");
  });
}

function prefetchedChild(storeAt: StoreAt): void {
  it.each([
    ["would have expired", false, ["cancelled", "cancelled", "pending"]],
    ["is released", true, ["cancelled", "pending", "pending"]],
  ])("is not reopened before its reservation %s", async (_, isReleased, expected) => {
    const parent = ({ children }: HandlerContext) =>
      children("parts", [
        { work: "part", id: "slow" },
        { work: "part", id: "bad" },
      ]);
    const { scheduler, store, clock } = await serviceOn(storeAt, { work: { parent } });
    await scheduler.enqueue({ work: "parent", id: "p" });
    await scheduler.runDue();
    await scheduler.cancel("bad");
    const reserved = await reserveJobs(store, {
      works: ["part"],
      worker: "stalled",
      limit: 1,
      leaseMs: 30_000,
    });
    const statusAfter = async (ms: number) => {
      clock.now += ms;
      await scheduler.runDue();
      return (await scheduler.job("slow"))?.status;
    };
    // The cancellation waits in real time for the stalled worker.
    while ((await statusAfter(0)) !== "cancelled") await setTimeout(10);
    await scheduler.retry("p");
    const statuses = [await statusAfter(0)];
    if (isReleased) await releaseUnstarted(store, reserved);
    statuses.push(await statusAfter(29_999), await statusAfter(1));
    expect(statuses).toEqual(expected);
  });
}
