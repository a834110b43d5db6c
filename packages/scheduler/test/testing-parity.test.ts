// What a handler or a hook does to other Jobs has the same effect on the test scheduler as on a
// real one with one slot.
import { once } from "node:events";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createScheduler, defineWork, type HandlerContext, type Scheduler } from "../src/index.ts";
import { createTestScheduler, memoryStore } from "../src/testing.ts";

const now = "2027-03-01T12:00Z";
const IDS = ["a1", "a2", "b1", "b2"];

type Act = (scheduler: Scheduler, context: HandlerContext, log: string[]) => Promise<unknown>;

interface Row {
  readonly title: string;
  /** What the first Job does. */
  readonly act: Act;
  /** A real worker starts the next Job during `onSucceeded`, so that cannot be compared. */
  readonly from?: "onError";
  /** Puts the Jobs in the groups "a" and "b". */
  readonly hasGroups?: boolean;
  readonly prepare?: (scheduler: Scheduler) => Promise<unknown>;
  readonly log: readonly string[];
}

async function logAbort({ signal }: HandlerContext, log: string[]): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
  log.push(signal.reason.code);
}

const rows: readonly Row[] = [
  { title: "nothing", act: async () => {}, log: IDS },
  {
    title: "nothing, in groups",
    act: async () => {},
    hasGroups: true,
    log: ["a1", "b1", "a2", "b2"],
  },
  { title: "pauses its handler", act: (s) => s.pauseWork("mail"), log: ["a1"] },
  { title: "pauses its queue", act: (s) => s.pauseWork("outbox"), log: ["a1"] },
  {
    title: "pauses its group",
    act: (s) => s.pauseWork("mail", { group: "a" }),
    hasGroups: true,
    log: ["a1", "b1", "b2"],
  },
  {
    title: "resumes a group",
    prepare: (s) => s.pauseWork("mail", { group: "b" }),
    act: (s) => s.resumeWork("mail", { group: "b" }),
    hasGroups: true,
    log: ["a1", "b1", "a2", "b2"],
  },
  {
    title: "cancels in onError",
    from: "onError",
    act: (s) => s.cancel("a2"),
    log: ["a1", "b1", "b2"],
  },
  { title: "cancels a Job", act: (s) => s.cancel("b1"), log: ["a1", "a2", "b2"] },
  {
    title: "cancels all that are pending",
    act: (s) => s.cancelMany({ work: "mail", status: "pending" }),
    log: ["a1"],
  },
  {
    title: "cancels and deletes a Job",
    act: (s) => s.cancel("a2").then(() => s.delete("a2")),
    log: ["a1", "b1", "b2"],
  },
  {
    title: "postpones a Job",
    act: (s) => s.reschedule("a2", { delaySeconds: 3600 }),
    log: ["a1", "b1", "b2"],
  },
  {
    title: "raises a priority",
    act: (s) => s.reschedule("b2", { priority: 5 }),
    log: ["a1", "b2", "a2", "b1"],
  },
  {
    title: "sets a rate limit",
    act: (s) => s.setLimits("outbox", { rateLimit: { starts: 1, perSeconds: 3600 } }),
    log: ["a1", "a2"],
  },
  {
    title: "nothing, in a group with its own rate limit",
    prepare: (s) =>
      s.setLimits("outbox", { rateLimit: { starts: 1, perSeconds: 3600 } }, { group: "a" }),
    act: async () => {},
    hasGroups: true,
    log: ["a1", "b1", "b2"],
  },
  {
    title: "cancels a Job, which leaves its start of a rate limit to the next",
    prepare: (s) => s.setLimits("outbox", { rateLimit: { starts: 2, perSeconds: 3600 } }),
    act: (s) => s.cancel("a2"),
    log: ["a1", "b1"],
  },
  {
    title: "enqueues a Job",
    act: (s) => s.enqueue({ work: "mail", id: "new" }),
    log: [...IDS, "new"],
  },
  {
    title: "enqueues a Job with a higher priority",
    act: (s) => s.enqueue({ work: "mail", id: "new", priority: 5 }),
    log: ["a1", "new", "a2", "b1", "b2"],
  },
  {
    title: "lists the running Jobs",
    async act(s, _, log) {
      const { items } = await s.jobs({ status: "running" });
      log.push(`running: ${items.map(({ id }) => id)}`);
    },
    log: ["a1", "running: a1", "a2", "b1", "b2"],
  },
  {
    title: "cancels itself",
    act: (s, context, log) => s.cancel("a1").then(() => logAbort(context, log)),
    log: ["a1", "cancelled", "a2", "b1", "b2"],
  },
];

function schedulerOf(kind: string, options: object) {
  if (kind === "test") {
    const test = createTestScheduler({ now, work: {}, ...options });
    return { scheduler: test as unknown as Scheduler, run: () => test.runDue() };
  }
  const store = memoryStore(Date.now);
  // `runDue` learns of a cancellation with its next heartbeat.
  const settings = { store, work: {}, leaseSeconds: 4, onEvent() {} };
  const scheduler: Scheduler = createScheduler({ ...settings, ...options });
  onTestFinished(() => scheduler.stop());
  return { scheduler, run: () => scheduler.runDue({ concurrency: 1 }) };
}

describe.each(["real", "test"])("on the %s scheduler with one slot", (kind) => {
  it.each(rows)("the first Job does this: $title", async (row) => {
    const log: string[] = [];
    const actIn = async (place: Row["from"], context: { id: string }): Promise<void> => {
      if (context.id === "a1" && row.from === place)
        await row.act(scheduler, context as HandlerContext, log);
    };
    const mail = defineWork({
      queue: "outbox",
      async handler(context) {
        log.push(context.id);
        await actIn(undefined, context);
        if (context.id === "a1" && row.from === "onError") throw new Error("HTTP 429");
      },
      onError: (attempt) => actIn("onError", attempt),
    });
    const { scheduler, run } = schedulerOf(kind, { work: { mail }, queues: { outbox: {} } });
    await run();
    await row.prepare?.(scheduler);
    await scheduler.enqueueMany(
      IDS.map((id) => ({ work: "mail", id, group: row.hasGroups ? id[0] : undefined })),
    );
    await run();
    expect(log).toEqual(row.log);
  });

  it("a child that fails its parent is the last to start", async () => {
    const log: string[] = [];
    const leaf = ({ id }: HandlerContext): void => {
      log.push(id);
      if (id === "a2") throw new Error("the card was declined");
    };
    const jobs = IDS.map((id) => ({ work: "leaf", id }));
    const root = ({ children }: HandlerContext): Promise<unknown> => children("cards", jobs);
    const { scheduler, run } = schedulerOf(kind, { work: { leaf, root } });
    await scheduler.enqueue({ work: "root" });
    await run();
    expect(log).toEqual(["a1", "a2"]);
  });

  it("a parent learns of the child that failed first", async () => {
    const leaf = async (): Promise<void> => {
      // On a real clock, two children must not end in the same millisecond.
      const startedAt = Date.now();
      await vi.waitUntil(() => Date.now() > startedAt, { interval: 1 });
      throw new Error("the card was declined");
    };
    const jobs = IDS.map((id, priority) => ({ work: "leaf", id, priority }));
    const root = defineWork({
      queue: "leaf",
      handler: ({ children }) => children("cards", jobs).catch((error) => error.childId),
    });
    const { scheduler, run } = schedulerOf(kind, { work: { leaf, root } });
    await scheduler.enqueue({ work: "root", id: "root", priority: -1 });
    await run();
    expect(await scheduler.job("root")).toMatchObject({ result: "b2" });
  });

  it.each([0, 1])("a child that cancels the Job %i above its parent is aborted", async (depth) => {
    const log: string[] = [];
    const leaf = async (context: HandlerContext): Promise<void> => {
      log.push(context.id);
      await scheduler.cancel("root");
      await logAbort(context, log);
    };
    const node = ({ input, children }: HandlerContext<number>): Promise<unknown> =>
      children(
        "parts",
        input > 0 ? [{ work: "node", input: input - 1 }] : IDS.map((id) => ({ work: "leaf", id })),
      );
    const { scheduler, run } = schedulerOf(kind, { work: { leaf, node } });
    await scheduler.enqueue({ work: "node", id: "root", input: depth });
    await run();
    expect(log).toEqual(["a1", "cancelled"]);
    expect((await scheduler.jobs({ work: "leaf", status: "cancelled" })).items).toHaveLength(4);
  });
});

describe("the test scheduler", () => {
  it("runs a retry without a backoff after the Jobs that were already due", async () => {
    const log: string[] = [];
    const mail = ({ id, attempt }: HandlerContext): void => {
      log.push(id);
      if (id === "a1" && attempt === 1) throw new Error("HTTP 503");
    };
    const test = createTestScheduler({ now, work: { mail } });
    await test.enqueueMany(IDS.map((id) => ({ work: "mail", id, backoffLimit: 1 })));
    await test.runDue();
    expect(log).toEqual([...IDS, "a1"]);
  });

  it("runs schedules on a clock before 1970", async () => {
    const test = createTestScheduler({ now: "1960-01-01T00:00Z", work: { mail() {} } });
    await test.apply({ name: "s", schedule: "* * * * *", jobTemplate: { work: "mail" } });
    await test.runUntil("1960-01-01T00:02:10Z");
    expect(await test.runs()).toMatchObject([{ status: "succeeded" }, { status: "succeeded" }]);
  });

  it("keeps a retry at the head of its ordered group", async () => {
    const log: string[] = [];
    const handler = ({ id, attempt }: HandlerContext): void => {
      log.push(id);
      if (id === "a1" && attempt === 1) throw new Error("HTTP 503");
    };
    const test = createTestScheduler({ now, work: { mail: { ordered: true, handler } } });
    await test.enqueueMany(IDS.map((id) => ({ work: "mail", id, group: "g", backoffLimit: 1 })));
    await test.runDue();
    expect(log).toEqual(["a1", ...IDS]);
  });

  it("starts no Job in waitFor once its own has finished", async () => {
    const log: string[] = [];
    const mail = defineWork({ ordered: true, handler: ({ id }) => log.push(id) });
    const test = createTestScheduler({ now, work: { mail } });
    await test.enqueueMany(IDS.map((id) => ({ work: "mail", id, group: id[0] })));
    await test.waitFor("a1");
    expect(log).toEqual(["a1"]);
  });

  it("runs Jobs under fake timers, and has no timer while a handler waits", async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const timers: number[] = [];
    const mail = (): number => timers.push(vi.getTimerCount());
    const test = createTestScheduler({ now, work: { mail } });
    await test.enqueueMany(IDS.map((id) => ({ work: "mail", id, attemptDeadlineSeconds: 5 })));
    await test.runDue();
    expect([...timers, vi.getTimerCount()]).toEqual([0, 0, 0, 0, 0]);
  });

  it("lets a handler wait for another Job", async () => {
    const outer = async (): Promise<unknown> => (await test.waitFor("inner")).result;
    const test = createTestScheduler({ now, work: { outer, inner: () => 7 } });
    await test.enqueue({ work: "outer", id: "outer" });
    await test.enqueue({ work: "inner", id: "inner", delaySeconds: 5 });
    expect(await test.waitFor("outer")).toMatchObject({ status: "succeeded", result: 7 });
  });

  it("runs no child of a parent that has ended", async () => {
    const log: string[] = [];
    const leaf = ({ id }: HandlerContext): number => log.push(id);
    const root = defineWork({
      handler: ({ children }) =>
        children(
          "parts",
          IDS.map((id) => ({ work: "leaf", id })),
        ),
    });
    const stop = defineWork({
      handler: () => undefined,
      onSucceeded: (): Promise<unknown> => test.cancel("root"),
    });
    const test = createTestScheduler({ now, work: { root, stop, leaf } });
    await test.enqueueMany([{ work: "root", id: "root" }, { work: "stop" }]);
    await test.runDue();
    expect(log).toEqual([]);
  });
});
