import { describe, expect, it, onTestFinished } from "vitest";
import { attentionOf } from "../../src/dashboard/attention.ts";
import {
  createScheduler,
  type HandlerContext,
  type JobHandlers,
  PermanentError,
  type SchedulerEvent,
} from "../../src/index.ts";
import { PLAIN } from "../../src/inspect/job-page.ts";
import type { JobRecord } from "../../src/model/records.ts";
import { NO_TIMEOUT } from "../../src/model/waits.ts";
import { runtimeOf } from "../../src/service/runtime.ts";
import { deadlineNameOf } from "../../src/stores/waits.ts";
import { START, WAIT } from "../support/exchange.ts";
import type { StoreAt } from "./flow.ts";

/** Late and unread messages, and what is read of a Job's children. */
export function mailboxContract(name: string, storeAt: StoreAt): void {
  describe(`late messages on ${name}`, () => lateMessages(storeAt));
  describe(`unread messages on ${name}`, () => unread(storeAt));
  describe(`summaries of children on ${name}`, () => summaries(storeAt));
  describe(`counts of children on ${name}`, () => counts(storeAt));
}

type Handler = (context: HandlerContext) => unknown;

const KEY = { namespace: "default", id: "p" };
const HOUR = { timeoutSeconds: 3_600 };
const CONTINUE = { onFailure: "Continue" } as const;
const part = (input: unknown, fields: object = {}) => ({ work: "part", input, ...fields });
const bad = (fields: object = {}) => part({ error: "no font" }, fields);

/** The Job `p` of this handler. A `part` throws the `error` of its input, or returns the input. */
export async function worldOf(storeAt: StoreAt, handler: Handler, job: object = {}) {
  const clock = { now: START };
  const events: SchedulerEvent[] = [];
  const work: JobHandlers = {
    parent: { handler },
    part: {
      handler({ input, attempt }: HandlerContext) {
        const { error, until = Infinity } = Object(input);
        if (error && attempt <= until)
          throw new Error(`${attempt}: ${error}`, { cause: "a cause" });
        return input;
      },
    },
  };
  const store = storeAt(() => clock.now);
  const scheduler = createScheduler({ store, work, onEvent: (event) => void events.push(event) });
  onTestFinished(() => scheduler.stop());
  await scheduler.enqueue({ work: "parent", id: "p", ...job });
  const record = async () => (await store.loadJobs([KEY]))[0] as JobRecord;
  return {
    scheduler,
    store,
    clock,
    record,
    /** Runs what is due so many seconds later, and returns the Job. */
    async run(seconds = 0) {
      clock.now += seconds * 1000;
      await scheduler.runDue();
      return scheduler.job("p");
    },
    problems: () => events.filter(({ type }) => type === "job.problem"),
    async setDeadline(name: string, at: number) {
      const entry = { kind: "outcome", name: deadlineNameOf(name), value: "{}", at } as const;
      expect(await store.jobData.writeStep(await record(), entry)).toBe(true);
    },
    /** The children of the Job's only call, in their order. */
    async children(maxBytes = 1e6) {
      const steps = await store.jobData.read(await record(), "step");
      const [, call] = /"call":"(.*?)"/.exec(steps.map(({ value }) => value).join()) ?? [];
      const { rows, bytes } = await store.waits.children(KEY, call as string, maxBytes);
      return { rows: rows.toSorted((a, b) => a.index - b.index), bytes };
    },
  };
}

function lateMessages(storeAt: StoreAt): void {
  it.each([
    ["before its deadline", START + 1, { isNew: true }],
    ["without a timeout", NO_TIMEOUT, { isNew: true }],
    ["at its deadline", START, { isNew: true, isLate: true }],
    ["after its deadline", START - 1, { isNew: true, isLate: true }],
  ])("send tells whether a message is late: %s", async (_, at, result) => {
    const { scheduler, setDeadline } = await worldOf(storeAt, () => {});
    await setDeadline("offer", at);
    expect(await scheduler.send("p", "offer", 1)).toStrictEqual(result);
    expect(await scheduler.send("p", "other", 1)).toStrictEqual({ isNew: true });
  });

  it("a repeat is late while its first message was late and is unread", async () => {
    const { scheduler, setDeadline, clock, run } = await worldOf(storeAt, async ({ receive }) => [
      await receive("offer", { ...HOUR, key: "1" }),
      await receive("offer", { ...HOUR, key: "2" }),
    ]);
    const send = (key: string) => scheduler.send("p", "offer", key, { idempotencyKey: key });
    await setDeadline("offer", START + 1);
    await send("early");
    clock.now += 1;
    await send("late");
    expect(await send("early")).toStrictEqual({ isNew: false });
    expect(await send("late")).toStrictEqual({ isNew: false, isLate: true });
    expect((await run())?.result).toEqual(["early", "late"]);
    expect(await send("late")).toStrictEqual({ isNew: false });
  });
}

function unread(storeAt: StoreAt): void {
  const EVENT = {
    code: "unreadMessages",
    jobId: "p",
    message: 'p has ended with 1 unread message: "item"',
  };

  it("are listed oldest first, with the times at which they were sent", async () => {
    const { scheduler, store, record, clock, run, problems } = await worldOf(storeAt, () => {});
    expect(await scheduler.job("p")).not.toHaveProperty("unreadMessages");
    for (const [i, name] of ["b", "a", "b"].entries()) {
      clock.now += 1;
      await scheduler.send("p", name, i, { idempotencyKey: `k-${i}` });
    }
    const sent = ["b", "a", "b"].map((name, i) => ({ name, sentAt: START + i + 1 }));
    expect(await store.mailbox.unread(await record())).toEqual(
      sent.map((message, i) => ({ ...message, idempotencyKey: `k-${i}` })),
    );
    const listed = sent.map(({ name, sentAt }) => ({ name, sentAt: new Date(sentAt) }));
    expect((await scheduler.job("p"))?.unreadMessages).toEqual(listed);
    expect((await run())?.unreadMessages).toEqual(listed);
    expect((await scheduler.waitFor("p")).unreadMessages).toEqual(listed);
    expect(problems()).toMatchObject([
      { message: 'p has ended with 3 unread messages: "b" (2), "a"' },
    ]);
  });

  it("leave no trace once they were read", async () => {
    const world = await worldOf(storeAt, ({ receive }) => receive("item", HOUR));
    await world.scheduler.send("p", "item", 1);
    expect(await world.run()).not.toHaveProperty("unreadMessages");
    expect(await world.scheduler.waitFor("p")).not.toHaveProperty("unreadMessages");
    expect(world.problems()).toEqual([]);
  });

  it("include one that is sent during the step after the last receive", async () => {
    const world = await worldOf(storeAt, async ({ receive, step }) => {
      await receive("item", HOUR);
      await step("store", () => world.scheduler.send("p", "item", "second"));
    });
    await world.run();
    expect(await world.run(3_600)).toMatchObject({
      status: "succeeded",
      unreadMessages: [{ name: "item" }],
    });
    expect(world.problems()).toMatchObject([EVENT]);
    expect(await attentionOf(runtimeOf({ store: world.store }), PLAIN)).toEqual([]);
  });

  const fail: Handler = () => Promise.reject(new PermanentError("no"));
  const wait: Handler = ({ receive }) => receive("other", HOUR);
  it.each<[string, Handler, object, string | undefined]>([
    ["succeeds", () => {}, {}, "succeeded"],
    ["fails", fail, {}, "failed"],
    ["times out", wait, { activeDeadlineSeconds: 600 }, "failed"],
    ["has a TTL of 0", () => {}, { ttlSecondsAfterFinished: 0 }, undefined],
  ])("are reported once when a Job that %s ends", async (_, handler, job, status) => {
    const { scheduler, run, problems } = await worldOf(storeAt, handler, {
      delaySeconds: 60,
      ...job,
    });
    await scheduler.send("p", "item", 1);
    await run();
    expect(problems()).toEqual([]);
    await run(60);
    await run(1_000);
    expect((await run(10))?.status).toBe(status);
    expect(problems()).toMatchObject([EVENT]);
  });

  it.each([true, false])("are reported on a cancellation (pass before: %s)", async (hasPass) => {
    const { scheduler, run, problems } = await worldOf(storeAt, wait, { delaySeconds: 60 });
    await scheduler.send("p", "item", 1);
    if (hasPass) await run();
    await scheduler.cancel("p");
    await run();
    expect(problems()).toMatchObject([EVENT]);
  });

  it("are reported by a worker that keeps running", async () => {
    const world = await worldOf(storeAt, async () => {
      await world.scheduler.send("p", "item", 1);
      await expect.poll(() => world.store.wakes.checks(1), WAIT).toEqual([]);
    });
    await world.scheduler.start();
    await expect.poll(world.problems, WAIT).toMatchObject([EVENT]);
  });

  it("are not reported again for a later notice, but after a retry", async () => {
    const { scheduler, run, problems } = await worldOf(storeAt, async (context) => {
      await context.children("parts", [bad(), part("slow", { delaySeconds: 60 })]);
    });
    await scheduler.send("p", "item", 1);
    // The cancellation of the second child adds a notice for the parent that has ended.
    expect((await run())?.children).toMatchObject({ failed: 1, cancelled: 1 });
    expect(problems()).toMatchObject([EVENT]);
    await scheduler.retry("p");
    expect((await run())?.status).toBe("failed");
    expect(problems()).toMatchObject([EVENT, EVENT]);
  });
}

function summaries(storeAt: StoreAt): void {
  it("have the status, end, result and last error of each child", async () => {
    const jobs = [
      part("a"),
      part({ error: "once", until: 1 }, { backoffLimit: 1, delaySeconds: 10 }),
      bad({ backoffLimit: 2, delaySeconds: 20 }),
      part("cancelled", { id: "c", delaySeconds: 600 }),
      part("waits", { delaySeconds: 600 }),
      part("expires", { work: "unknown", activeDeadlineSeconds: 5 }),
    ];
    const world = await worldOf(storeAt, ({ children }) => children("parts", jobs, CONTINUE));
    for (const seconds of [0, 5, 5, 10]) await world.run(seconds);
    await world.scheduler.cancel("c");
    const { rows } = await world.children();
    const error = expect.stringMatching(/^Error: 3: no font\nCaused by: .*a cause/);
    expect(rows).toMatchObject([
      { index: 0, status: "succeeded", endedAt: START, error: undefined },
      { index: 1, status: "succeeded", endedAt: START + 10_000, error: undefined },
      { index: 2, status: "failed", endedAt: START + 20_000, result: undefined, error },
      { index: 3, id: "c", status: "cancelled", endedAt: START + 20_000 },
      { index: 4, status: "pending", endedAt: undefined, error: undefined },
      { index: 5, status: "failed", error: expect.stringContaining("deadline") },
    ]);
    expect(rows[0]?.result).toContain('"a"');
    expect(rows[3]?.error).toBe("it was cancelled");
  });

  it("keep the text of any error, up to 1000 characters", async () => {
    const texts = ["a\0b\ud800", 'C:\\users\\\\u0000 "completedAt":1 }]}', "😀é".repeat(900)];
    const jobs = texts.map((error) => part({ error }));
    const world = await worldOf(storeAt, ({ children }) => children("parts", jobs, CONTINUE));
    await world.run();
    const { rows } = await world.children();
    expect(rows[1]?.error).toContain('"completedAt":1');
    expect(rows[2]?.error).toHaveLength(1_000);
  });

  it("include all errors of more children than one page has", async () => {
    const jobs = Array.from({ length: 260 }, (_, i) => part({ error: `#${i};` }));
    const world = await worldOf(storeAt, ({ children }) => children("parts", jobs, CONTINUE));
    await world.run();
    const { rows } = await world.children();
    expect(rows.map(({ error }) => Number(/#(\d+);/.exec(error ?? "")?.[1]))).toEqual([
      ...jobs.keys(),
    ]);
  }, 30_000);

  it("have no results if those are too large in all", async () => {
    const jobs = [part("a"), part("b")];
    const world = await worldOf(storeAt, ({ children }) => children("parts", jobs));
    await world.run();
    const { bytes } = await world.children();
    const resultsOf = async (maxBytes: number) =>
      (await world.children(maxBytes)).rows.flatMap(({ result }) => result ?? []);
    expect(await resultsOf(bytes)).toHaveLength(2);
    expect(await resultsOf(bytes - 1)).toEqual([]);
    expect((await world.children(0)).bytes).toBe(bytes);
  });
}

/** The characters that `readChildren` receives, as `received` counts them, do not grow. */
export async function checkBytesOfChildren(
  storeAt: StoreAt,
  received: () => number,
): Promise<void> {
  const bytesAfter = async (backoffLimit: number): Promise<number> => {
    const error = "The service is unavailable. ".repeat(100);
    const jobs = [Infinity, backoffLimit].map((until) =>
      part({ error, until: Math.min(until, 99) }, { backoffLimit, unique: `${until}`.repeat(20) }),
    );
    const world = await worldOf(storeAt, ({ children }) => children("parts", jobs, CONTINUE));
    await world.run();
    const before = received();
    const { rows } = await world.children(0);
    expect(rows.map(({ status }) => status)).toEqual(["failed", "succeeded"]);
    return received() - before;
  };
  const [few, many] = [await bytesAfter(1), await bytesAfter(15)];
  expect(few).toBeGreaterThan(1_000);
  expect(many).toBeLessThan(few + 200);
}

function counts(storeAt: StoreAt): void {
  const NONE = { succeeded: 0, failed: 0, cancelled: 0, unfinished: 0 };

  it("cover all calls of the Job", async () => {
    const { run, scheduler } = await worldOf(storeAt, async ({ children }) => {
      await children("first", [part("a"), bad()], CONTINUE);
      const later = ["b", "c"].map((id) => part(id, { id, delaySeconds: 60 }));
      await children("second", later, CONTINUE);
    });
    await run();
    await scheduler.cancel("c");
    const counted = { total: 4, succeeded: 1, failed: 1, cancelled: 1, unfinished: 1 };
    expect((await scheduler.job("p"))?.children).toStrictEqual(counted);
    expect((await run(60))?.children).toStrictEqual({ ...counted, succeeded: 2, unfinished: 0 });
  });

  it("are absent without children", async () => {
    const { run } = await worldOf(storeAt, async ({ children, step }) => {
      await step("own", () => ({ call: "x", count: 3 }));
      await children("none", []);
    });
    expect(await run()).not.toHaveProperty("children");
  });

  it("keep their total when retention deletes children", async () => {
    const jobs = [part("a", { ttlSecondsAfterFinished: 0 }), part("b")];
    const { run } = await worldOf(storeAt, ({ children }) => children("parts", jobs));
    await run();
    const counted = { ...NONE, total: 2, succeeded: 1, deleted: 1 };
    expect((await run(7_200))?.children).toStrictEqual(counted);
  });

  it("leave out the children of an earlier Job with the same id", async () => {
    const handler: Handler = ({ children, input = 2 }) =>
      children(
        "parts",
        Array.from({ length: Number(input) }, () => part("a")),
      );
    const { run, scheduler } = await worldOf(storeAt, handler, { ttlSecondsAfterFinished: 0 });
    await run();
    expect(await run(60)).toBeUndefined();
    await scheduler.enqueue({ work: "parent", id: "p", input: 1 });
    expect((await run())?.children).toStrictEqual({ ...NONE, total: 1, succeeded: 1 });
  });
}
