import { setTimeout } from "node:timers/promises";
import type { StepRow } from "@mesh/views";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import type { HandlerContext, UndoContext, WorkDefinition } from "../../src/index.ts";
import { defineWork, PermanentError } from "../../src/index.ts";
import type { StoreAt } from "../contracts/flow.ts";
import { serviceOn } from "../support/dashboard.ts";

const DAY = 86_400_000;
const backoff = { kind: "Constant", delaySeconds: 10 };
const CONFLICT = { code: "conflict", message: expect.stringMatching(/trip|undo/) };

type Handler = (context: HandlerContext, tools: Tools) => unknown;

interface Tools {
  /** A step that notes its name and key, and throws while its name is in `down`. */
  run(name: string, key?: string): Promise<string>;
}

/** What `undo` does after a failure and a cancellation, and where a retry starts. */
export function undoContract(name: string, storeAt: StoreAt): void {
  describe(`undo on ${name}`, () => {
    endings(storeAt);
    waiting(storeAt);
    retries(storeAt);
    keeping(storeAt);
  });
}

const booking: Handler = async (_, { run }) => {
  for (const name of ["quote", "hotel", "mail", "car", "pay"]) await run(name);
};

const approving: Handler = async ({ receive }, { run }) => {
  await run("hotel");
  await receive("approval", { timeoutSeconds: 1e6 });
};

/** A service with the handler `trip`, which can undo `hotel` and `car`. `pay` is down. */
async function agency(storeAt: StoreAt, body: Handler, more: Partial<WorkDefinition> = {}) {
  const effects: string[] = [];
  const undone: UndoContext[] = [];
  const down = new Set(["pay"]);
  const act = (name: string, key: string | undefined): string => {
    if (down.has(name)) throw new Error(`${name} is down`);
    effects.push(key === undefined ? name : `${name} ${key}`);
    return `${name}-id`;
  };
  const undo = (name: string) => (step: UndoContext) => {
    undone.push(step);
    act(`-${name}`, step.key);
  };
  const handler = (context: HandlerContext) =>
    body(context, { run: (name, key) => context.step(name, () => act(name, key), { key }) });
  const trip = { handler, undo: { hotel: undo("hotel"), car: undo("car") }, ...more };
  const parent = ({ children }: HandlerContext) => children("trips", [{ work: "trip", id: "t" }]);
  const work = { trip, parent, part: () => act("part", undefined) };
  const service = await serviceOn(storeAt, { work });
  const { scheduler, clock } = service;
  /** Runs what is due, and returns the new effects. */
  const run = async (afterMs = 0) => {
    clock.now += afterMs;
    await scheduler.runDue();
    return effects.splice(0);
  };
  const start = (fields: object = {}) =>
    scheduler.enqueue({ work: "trip", id: "t", ...fields }).then(() => run());
  const undoers = async () => (await scheduler.jobs({ work: "trip.undo" })).items;
  return { ...service, trip, effects, undone, down, run, start, undoers };
}

function endings(storeAt: StoreAt): void {
  it("undoes the steps of a failed Job newest first, and then calls onFailed", async () => {
    const onFailed = () => void world.effects.push("onFailed");
    const world = await agency(storeAt, booking, { onFailed });
    expect(await world.start({ backoffLimit: 1, backoff })).toEqual([
      "quote",
      "hotel",
      "mail",
      "car",
    ]);
    expect(await world.run(60_000)).toEqual(["-car", "-hotel", "onFailed"]);
    expect((await world.scheduler.jobs()).items).toHaveLength(2);
  });

  it("passes the parsed input, the decoded result, and a key of any length", async () => {
    const keys = ["7", "a b", "x".repeat(5_000), "line\nbreak"];
    const seen: unknown[] = [];
    const trip = defineWork({
      input: z.object({ nights: z.string().transform(Number) }),
      async handler({ step }) {
        for (const key of keys) await step("hotel", () => ({ at: new Date(5) }), { key });
        await step("hotel a", () => {}, { key: "c" });
        throw new Error("no");
      },
      undo: { hotel: ({ signal, idempotencyKey, ...step }) => seen.push(step) },
    });
    const { scheduler } = await serviceOn(storeAt, { work: { trip } });
    await scheduler.enqueue({ work: "trip", id: "t", input: { nights: "2" } });
    await scheduler.runDue();
    const step = { id: "t", namespace: "default", input: { nights: 2 } };
    const result = { at: new Date(5) };
    expect(seen).toEqual(keys.toReversed().map((key) => ({ ...step, result, key })));
  });

  it("undoes the steps that ran before a deploy added undo", async () => {
    const key = "k".repeat(300);
    const { connect, trip, run } = await agency(storeAt, async (context, tools) => {
      await tools.run("car", key);
      await approving(context, tools);
    });
    const before = connect({ work: { trip: trip.handler } });
    await before.enqueue({ work: "trip", id: "t" });
    await before.runDue();
    await before.stop();
    await run();
    await connect().cancel("t");
    expect(await run()).toEqual(["-hotel", `-car ${key}`]);
  });

  type World = Awaited<ReturnType<typeof agency>>;
  it.each<[string, (world: World) => Promise<unknown>]>([
    ["cancel", ({ scheduler }) => scheduler.cancel("t")],
    ["cancelMany", ({ scheduler }) => scheduler.cancelMany({ work: "trip" })],
    ["a process without the handler", ({ connect }) => connect({ work: {} }).cancel("t")],
    ["the end of its parent", ({ scheduler }) => scheduler.cancel("p")],
  ])("undoes a waiting Job that %s cancels, without onFailed", async (_, cancel) => {
    const onFailed = () => void world.effects.push("onFailed");
    const world = await agency(storeAt, approving, { onFailed });
    await world.start({ work: "parent", id: "p" });
    await cancel(world);
    expect(await world.run()).toEqual(["-hotel"]);
    expect((await world.scheduler.job("t"))?.status).toBe("cancelled");
  });

  it("undoes a waiting Job at its deadline", async () => {
    const { start, run } = await agency(storeAt, approving);
    await start({ activeDeadlineSeconds: 60, ttlSecondsAfterFinished: 0 });
    expect(await run(61_000)).toEqual(["-hotel"]);
  });

  it.each(["Replace", "Supersede"] as const)("undoes a run that %s stops", async (policy) => {
    const { scheduler, run } = await agency(storeAt, approving);
    const jobTemplate = { work: "trip" };
    const concurrencyPolicy = policy;
    await scheduler.apply({ name: "s", schedule: "* * * * *", concurrencyPolicy, jobTemplate });
    expect(await run(60_000)).toEqual(["hotel"]);
    expect((await run(60_000)).sort()).toEqual(["-hotel", "hotel"]);
  });

  it("stores no Job for a success, or for a cancellation before the start", async () => {
    const { scheduler, start, down, undoers } = await agency(storeAt, booking);
    down.clear();
    await start();
    await start({ id: "late", delaySeconds: 60 });
    await scheduler.cancel("late");
    expect(await undoers()).toEqual([]);
  });
}

function waiting(storeAt: StoreAt): void {
  it.each([
    ["its cancellation", {}],
    ["its cancellation with a TTL of 0", { ttlSecondsAfterFinished: 0 }],
    ["its deadline", { activeDeadlineSeconds: 1 }],
  ])("waits beyond the grace period for a step that outlasts %s", async (_, fields) => {
    const [started, aborted, gate] = [0, 1, 2].map(() => Promise.withResolvers<void>());
    const world = await agency(storeAt, async ({ step, signal }, { run }) => {
      signal.addEventListener("abort", () => aborted?.resolve());
      await run("hotel");
      await step("car", () => {
        started?.resolve();
        return gate?.promise;
      });
      await run("mail");
    });
    const { scheduler, effects, clock } = world;
    await scheduler.enqueue({ work: "trip", id: "t", ...fields });
    await scheduler.start();
    await started?.promise;
    if (!("activeDeadlineSeconds" in fields)) await scheduler.cancel("t");
    clock.now += 5_000;
    await aborted?.promise;
    await world.connect().runDue();
    await setTimeout(200);
    expect(effects).toEqual(["hotel"]);
    gate?.resolve();
    await expect.poll(() => effects, { timeout: 10_000 }).toEqual(["hotel", "-car", "-hotel"]);
  });

  it("undoes no earlier step while a later one fails, and then needs attention", async () => {
    const world = await agency(storeAt, booking);
    const { scheduler, down, run, undone } = world;
    down.add("-car");
    await world.start();
    for (let retry = 0; retry < 20; retry += 1) expect(await run(7_200_000)).toEqual([]);
    const [{ id = "", status } = {}] = await world.undoers();
    expect(status).toBe("failed");
    expect(JSON.stringify(await world.get("attention"))).toMatch(/trip\.undo.*-car is down/);
    expect((await scheduler.job(id))?.logs?.[0]?.text).toMatch(/"car" of t was not undone/);
    await expect(scheduler.retry("t", { force: true })).rejects.toThrow(/retry that Job/);
    down.delete("-car");
    down.add("-hotel");
    await scheduler.retry(id);
    expect(await run()).toEqual(["-car"]);
    down.clear();
    expect(await run(60_000)).toEqual(["-hotel"]);
    expect(new Set(undone.map((step) => step.idempotencyKey)).size).toBe(2);
  });
}

function retries(storeAt: StoreAt): void {
  it("a retry does not repeat a parallel step that has ended after an undone one", async () => {
    const world = await agency(storeAt, async ({ step }, { run }) => {
      const charge = () => setTimeout(50).then(() => world.effects.push("charge"));
      await Promise.all([run("hotel"), step("charge", charge)]);
      await run("pay");
    });
    expect(await world.start()).toEqual(["hotel", "charge", "-hotel"]);
    world.down.clear();
    await world.scheduler.retry("t");
    expect(await world.run()).toEqual(["hotel", "pay"]);
  });

  it("a failed undoing can be retried, but not rerun", async () => {
    const undo = { hotel: () => Promise.reject(new PermanentError("no")) };
    const { start, undoers, scheduler } = await agency(storeAt, booking, { undo });
    await start();
    const [undoer] = await undoers();
    await expect(scheduler.rerun(`${undoer?.id}`)).rejects.toThrow(/undoes .* retry it instead/);
  });

  it("retries from the earliest undone step, each time with new keys", async () => {
    const keys: string[] = [];
    const world = await agency(storeAt, (context, tools) => {
      keys.push(context.idempotencyKey);
      return booking(context, tools);
    });
    const { scheduler, run, down, undone } = world;
    await world.start();
    await scheduler.retry("t");
    expect(await run()).toEqual(["hotel", "mail", "car", "-car", "-hotel"]);
    down.clear();
    await scheduler.retry("t");
    expect(await run()).toEqual(["hotel", "mail", "car", "pay"]);
    expect(new Set([...keys, ...undone.map((step) => step.idempotencyKey)]).size).toBe(7);
  });

  it("keeps the key over the attempts of a retry, and if nothing was undone", async () => {
    const keys: string[] = [];
    const { scheduler, start, run, down } = await agency(storeAt, (context, tools) => {
      keys.push(context.idempotencyKey);
      return booking(context, tools);
    });
    down.add("hotel");
    await start({ backoffLimit: 1, backoff });
    for (let retry = 0; retry < 2; retry += 1) {
      await run(60_000);
      down.delete("hotel");
      await scheduler.retry("t");
      await run();
    }
    await run(60_000);
    expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 0, 0, 0, 4, 4]);
  });

  it("refuses every retry and deletion while the undoing lasts", async () => {
    const { scheduler, start, down, run, send } = await agency(storeAt, booking);
    down.add("-hotel");
    await start();
    await expect(scheduler.retry("t", { force: true })).rejects.toMatchObject(CONFLICT);
    await expect(scheduler.delete("t")).rejects.toMatchObject(CONFLICT);
    expect((await send("POST", "jobs/t/retry")).status).toBe(409);
    for (const dryRun of [true, false]) {
      expect(await scheduler.retryMany({ work: "trip", dryRun })).toEqual({ count: 0 });
      expect(await scheduler.deleteMany({ work: "trip", dryRun })).toEqual({ count: 0 });
    }
    down.clear();
    await run(60_000);
    expect(await scheduler.retryMany({ work: "trip" })).toEqual({ count: 1 });
  });

  it("allows a deletion, but no retry, once the undoing is cancelled", async () => {
    const { scheduler, start, down } = await agency(storeAt, booking);
    down.add("-hotel");
    await start();
    await scheduler.cancelMany({ work: "trip.undo" });
    await expect(scheduler.retry("t")).rejects.toThrow(/by hand, and use rerun/);
    expect(await scheduler.delete("t")).toBe(true);
  });

  it("lets a parent reopen its child only once that is undone", async () => {
    const { scheduler, start, down, run } = await agency(storeAt, booking);
    down.add("-hotel");
    await start({ work: "parent", id: "p" });
    await scheduler.retry("p");
    expect(await run()).toEqual([]);
    down.clear();
    const effects = [...(await run(60_000)), ...(await run(60_000))];
    expect(effects).toEqual(["-hotel", "hotel", "mail", "car", "pay"]);
    expect((await scheduler.job("p"))?.status).toBe("succeeded");
  });

  it("forgets later delays, caught errors, children and messages, and keeps earlier ones", async () => {
    const world = await agency(storeAt, async ({ step, children, receive }, { run }) => {
      await children("before", [{ work: "part" }]);
      await run("hotel");
      await run("card").catch(() => run("invoice"));
      await step("rest", () => void world.effects.push("rested"), { delaySeconds: 60 });
      await children("after", [{ work: "part" }]);
      await run("mail", await receive<string>("approval", { timeoutSeconds: 600 }));
      await run("pay");
    });
    const { scheduler, down, run } = world;
    down.add("card");
    expect(await world.start()).toEqual(["part", "hotel", "invoice"]);
    await scheduler.send("t", "approval", "Ada");
    expect(await run(60_000)).toEqual(["rested", "part", "mail Ada", "-hotel"]);
    down.clear();
    await scheduler.retry("t");
    expect(await run(DAY / 2)).toEqual(["hotel", "card"]);
    expect(await run(60_000)).toEqual(["rested", "part"]);
    await scheduler.send("t", "approval", "Bob");
    expect(await run()).toEqual(["mail Bob", "pay"]);
  });

  it("takes a message for a forgotten call as in time, and for a kept one as late", async () => {
    const { scheduler, start, run } = await agency(storeAt, async ({ receive }, tools) => {
      await receive("approval", { key: "kept", timeoutSeconds: 600 });
      await tools.run("hotel");
      await receive("approval", { key: "forgotten", timeoutSeconds: 600 });
      await tools.run("pay");
    });
    const send = () =>
      Promise.all(["kept", "forgotten"].map((key) => scheduler.send("t", "approval", 1, { key })));
    await start();
    await send();
    await run();
    await scheduler.retry("t");
    expect((await send()).map(({ isLate }) => isLate)).toEqual([true, undefined]);
  });

  it("does not run children again that began before the undone step", async () => {
    const { scheduler, start, down, run } = await agency(storeAt, async ({ children }, tools) => {
      await Promise.all([children("parts", [{ work: "part" }]), tools.run("hotel")]);
      await tools.run("pay");
    });
    await start();
    down.clear();
    await scheduler.retry("t");
    expect(await run()).toEqual(["hotel", "pay"]);
  });

  it("repeats the steps inside and around an undone step", async () => {
    const { scheduler, start, down, run } = await agency(storeAt, async ({ step }, tools) => {
      await tools.run("quote");
      await step("all", () => step("hotel", () => tools.run("reserve")));
      await tools.run("pay");
    });
    expect(await start()).toEqual(["quote", "reserve", "-hotel"]);
    down.clear();
    await scheduler.retry("t");
    expect(await run()).toEqual(["reserve", "pay"]);
  });

  it.each([
    ["needs no force for a step after the failure that is forgotten", "hotel", true],
    ["needs force for a step after the failure if nothing was undone", "quote", false],
  ])("%s", async (_, first, isAllowed) => {
    const { scheduler, start } = await agency(storeAt, async (_context, { run }) => {
      await run(first);
      await run("pay").catch(async (cause) => {
        await run("alert");
        throw new PermanentError("not paid", { cause });
      });
    });
    await start();
    expect(await scheduler.retry("t").catch(() => false)).toBe(isAllowed);
  });
}

function keeping(storeAt: StoreAt): void {
  it("keeps an expired Job and its id until it is undone", async () => {
    const { scheduler, start, down, run } = await agency(storeAt, booking);
    down.add("-hotel");
    await start({ ttlSecondsAfterFinished: 0 });
    await run(DAY);
    expect(await scheduler.enqueue({ work: "part", id: "t" }).catch(() => ({}))).not.toMatchObject({
      isNew: true,
    });
    down.clear();
    expect(await run(DAY)).toEqual(["-hotel"]);
    await run(DAY);
    expect(await scheduler.job("t")).toBeUndefined();
  });

  it("keeps a run beyond its history limit until it is undone", async () => {
    const { scheduler, down, run } = await agency(storeAt, booking);
    down.add("-hotel");
    const jobTemplate = { work: "trip" };
    const schedule = "1 12 * * *";
    await scheduler.apply({ name: "s", schedule, failedJobsHistoryLimit: 0, jobTemplate });
    await run(60_000);
    await run(60_000);
    down.clear();
    expect(await run(60_000)).toEqual(["-hotel"]);
  });

  it("shows the undone and forgotten steps beside those of the retry", async () => {
    const { scheduler, start, get, down, run } = await agency(storeAt, booking);
    await start();
    down.clear();
    await scheduler.retry("t");
    await run();
    const { steps } = await get("queue/jobs/t");
    const rows = steps.map(({ label, status }: StepRow) => (status ? `${status} ${label}` : label));
    expect(rows.slice(0, 4)).toEqual(["quote", "undone hotel", "forgotten mail", "undone car"]);
    expect(rows.slice(4)).toEqual(["hotel", "mail", "car", "pay"]);
  });

  it("still masks what an error quotes of an undone or forgotten step", async () => {
    const { start, get } = await agency(storeAt, async ({ step }) => {
      const hotel = await step("hotel", () => ({ password: "hunter-2222" }));
      throw new Error(`${hotel.password} ${await step("accessToken", () => "secret-3333")}`);
    });
    await start();
    expect(JSON.stringify([await get("queue/jobs/t"), await get("queue/jobs")])).not.toMatch(
      /2222|3333/,
    );
  });
}
