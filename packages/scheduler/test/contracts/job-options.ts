import { setTimeout } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  defineWork,
  type FailedJob,
  type FailedJobContext,
  type JobContext,
  type JobView,
  PermanentError,
  type SchedulerEvent,
  type SchedulerOptions,
} from "../../src/index.ts";
import { EXPIRY_LAG_MS } from "../../src/jobs/maintenance.ts";
import type { InternalStore } from "../../src/stores/store.ts";
import { claimJobs } from "../support/claims.ts";
import { intercept } from "../support/intercept.ts";

const START = Date.parse("2027-01-04T00:00Z");
const DAY = 86_400;
const fail = (): never => {
  throw Object.assign(new TypeError("no such file"), { status: 404 });
};

type MakeStore = (now: () => number) => InternalStore;

/** A store on a clock that only `pass` moves, and a scheduler with these handlers. */
function worldOf(make: MakeStore, work: object, options: Partial<SchedulerOptions> = {}) {
  const clock = { now: START };
  const store = make(() => clock.now);
  const events: SchedulerEvent[] = [];
  const connect = (own: object = {}, more: Partial<SchedulerOptions> = {}) => {
    const onEvent = (event: SchedulerEvent) => void events.push(event);
    const shared = intercept(store, { close: async () => {} });
    return createScheduler({ store: shared, onEvent, ...more, work: own as Record<string, never> });
  };
  onTestFinished(() => store.close());
  const scheduler = connect(work, options) as ReturnType<typeof createScheduler>;
  const pass = async (seconds: number) => {
    clock.now += seconds * 1000;
    return (await scheduler.runDue()).count;
  };
  const ids = async (query = {}) => (await scheduler.jobs(query)).items.map(({ id }) => id);
  return { store, clock, events, scheduler, connect, pass, ids };
}

/** What users of other queues expect of a Job, on every store. */
export function jobOptionsContract(name: string, make: MakeStore): void {
  describe(`the context on ${name}`, () => contexts(make));
  describe(`delaySeconds and promote on ${name}`, () => promoting(make));
  describe(`retention by outcome on ${name}`, () => retaining(make));
  describe(`keepDays of several processes on ${name}`, () => sharing(make));
  describe(`rerun on ${name}`, () => rerunning(make));
  describe(`delete on ${name}`, () => deleting(make));
  describe(`keys and ids on ${name}`, () => finding(make));
  describe(`a list of delays on ${name}`, () => delayLists(make));
  describe(`onFailed on ${name}`, () => hooks(make));
  describe(`enqueue in onFailed on ${name}`, () => hookEnqueues(make));
}

function contexts(make: MakeStore): void {
  it("tells the last attempt, also where a rule ignores a failure", async () => {
    const seen: unknown[] = [];
    const w = ({ isLastAttempt, group, priority, enqueuedAt }: JobContext) => {
      seen.push([isLastAttempt, group, priority, enqueuedAt]);
      fail();
    };
    const { scheduler, pass } = worldOf(make, { w });
    const rules = [{ action: "Ignore", onExitCodes: { in: [1] } }] as const;
    const failurePolicy = { rules, maxIgnored: 1 };
    await scheduler.enqueue({ work: "w", group: "g", priority: 2, backoffLimit: 1, failurePolicy });
    await pass(5);
    expect(seen).toEqual([false, false, true].map((is) => [is, "g", 2, new Date(START)]));
  });

  it("has the Dates of an input, also in a rerun, a debounced Job and a run", async () => {
    const inputs: unknown[] = [];
    const { scheduler, store, pass } = worldOf(make, {
      w: ({ input }: JobContext) => inputs.push(input),
    });
    const at = new Date(START);
    const input = { at, list: [{ at }], text: at.toJSON(), link: new URL("https://example.com/") };
    const expected = { ...input, link: "https://example.com/" };
    const { id } = await scheduler.enqueue({ work: "w", input });
    const [record] = await store.loadJobs([{ namespace: "default", id }]);
    expect(JSON.parse(record?.spec ?? "").input).toEqual(JSON.parse(JSON.stringify(input)));
    expect((await scheduler.job(id))?.input).toEqual(expected);
    await scheduler.rerun(id);
    const debounce = { key: "k", seconds: 1 };
    for (const input of [{ text: at }, expected]) {
      await scheduler.enqueue({ work: "w", input, debounce });
    }
    await scheduler.apply({ name: "s", schedule: "* * * * *", jobTemplate: { work: "w", input } });
    expect((await scheduler.schedules())[0]?.jobTemplate).toEqual({ work: "w", input: expected });
    await pass(60);
    expect(inputs).toEqual(Array(4).fill(expected));
  });

  it.each([new Date(Number.NaN), new Set(), new Map()])("refuses %o", async (value) => {
    const { scheduler } = worldOf(make, {});
    const input = { at: new Date(), value };
    await expect(scheduler.enqueue({ work: "w", input })).rejects.toThrow("/input/value");
  });
}

function promoting(make: MakeStore): void {
  it("starts a Job after its delay, which excludes other start times", async () => {
    const { scheduler, pass } = worldOf(make, { w() {} });
    const job = { work: "w", delaySeconds: 30, activeDeadlineSeconds: 5 };
    await scheduler.enqueue(job);
    expect([await pass(29), await pass(1)]).toEqual([0, 1]);
    const debounce = { key: "k", seconds: 1 };
    for (const wrong of [{ startAt: START }, { debounce }, { delaySeconds: Number.NaN }]) {
      await expect(scheduler.enqueue({ ...job, ...wrong })).rejects.toThrow("delaySeconds");
    }
  });

  it.each([{}, { group: "g" }])("ends a delay, a backoff and a snooze of %o", async (fields) => {
    const behaviours = [fail, ({ snooze }: JobContext) => snooze({ seconds: DAY }), () => {}];
    const handler = (context: JobContext) => behaviours.shift()?.(context);
    const { scheduler, pass } = worldOf(make, { w: { handler, ordered: true } });
    const backoff = { kind: "Constant", delaySeconds: DAY } as const;
    const job = { work: "w", delaySeconds: DAY, backoffLimit: 1, backoff, ...fields };
    const { id } = await scheduler.enqueue(job);
    for (const _ of [...behaviours]) {
      expect(await pass(1)).toBe(0);
      expect([await scheduler.promote(id), await scheduler.promote(id)]).toEqual([true, false]);
      expect(await pass(0)).toBe(1);
    }
    const ended = { status: "succeeded", attempts: 2, endedAt: new Date(START + 3_000) };
    expect(await scheduler.job(id)).toMatchObject(ended);
    expect(await scheduler.promote(id)).toBe(false);
  });

  it("does not make the retries of a promoted Job wait for its old start", async () => {
    const { scheduler, pass } = worldOf(make, { fail });
    const { id } = await scheduler.enqueue({ work: "fail", delaySeconds: DAY, backoffLimit: 1 });
    await scheduler.promote(id);
    expect(await pass(0)).toBe(2);
    await scheduler.retry(id);
    expect(await pass(0)).toBe(2);
  });

  it("promotes the matching Jobs, within their pause and dependencies", async () => {
    const { scheduler, pass } = worldOf(make, { w() {}, other() {} });
    const later = { work: "w", delaySeconds: DAY };
    await scheduler.enqueueMany([later, later, { ...later, work: "other", id: "first" }]);
    await scheduler.enqueueMany([{ ...later, after: ["first"] }, { work: "w" }]);
    await scheduler.pauseWork("w");
    expect(await scheduler.promoteMany({ work: "w", dryRun: true })).toEqual({ count: 2 });
    expect(await scheduler.promoteMany({ work: "w" })).toEqual({ count: 2 });
    expect(await pass(0)).toBe(0);
    await scheduler.resumeWork("w");
    expect(await pass(0)).toBe(3);
  });
}

const LAG_SECONDS = EXPIRY_LAG_MS / 1000;

function retaining(make: MakeStore): void {
  const keepDays = { jobs: 3, succeeded: 1, failed: 2 };
  const all = { ttlSecondsAfterFinished: 30, ttlSecondsAfterSucceeded: 10 };

  it.each([
    ["ok", {}, DAY],
    ["fail", {}, 2 * DAY],
    ["cancelled", {}, 3 * DAY],
    ["ok", { ttlSecondsAfterFinished: 5 * DAY }, 5 * DAY],
    ["ok", { ttlSecondsAfterFailed: 20 }, DAY],
    ["ok", all, 10],
    ["fail", all, 30],
    ["fail", { ...all, ttlSecondsAfterFailed: 40 }, 40],
    ["cancelled", { ...all, ttlSecondsAfterFailed: 40 }, 30],
  ])("keeps a Job of %s with %o for %i s", async (work, ttls, seconds) => {
    const { scheduler, pass, ids } = worldOf(make, { ok() {}, fail }, { keepDays });
    await scheduler.enqueue({ work, id: "a", ...ttls });
    if (work === "cancelled") await scheduler.cancel("a");
    await pass(0);
    await pass(seconds + LAG_SECONDS - 1);
    expect(await ids()).toEqual(["a"]);
    await pass(1);
    expect(await ids()).toEqual([]);
  });

  it("applies a changed setting to the stored Jobs of its status", async () => {
    const work = { ok() {}, fail };
    const { scheduler, connect, clock, pass, ids } = worldOf(make, work);
    await scheduler.enqueueMany(["ok", "fail"].map((work) => ({ work, id: work })));
    await pass(0);
    const changed = connect(work, { keepDays: { succeeded: 1, failed: 9 } });
    for (const left of [["fail"], ["fail"], []]) {
      clock.now += 4 * DAY * 1000;
      await changed.runDue();
      expect(await ids()).toEqual(left);
    }
  });

  it("shows the outcome of a Job that is not kept to waitFor and to dependents", async () => {
    const w = defineWork({ defaults: { ttlSecondsAfterSucceeded: 0 }, handler: () => 7 });
    const { scheduler, pass, ids } = worldOf(make, { w });
    await scheduler.enqueue({ work: "w", id: "a" });
    await scheduler.enqueue({ work: "w", after: ["a"] });
    const waiting = scheduler.waitFor("a");
    expect(await pass(0)).toBe(2);
    expect(await waiting).toMatchObject({ status: "succeeded", result: 7 });
    await pass(LAG_SECONDS);
    expect(await ids()).toEqual([]);
  });

  it("shows that outcome to a waitFor of another process, which polls after runDue", async () => {
    const w = defineWork({ defaults: { ttlSecondsAfterSucceeded: 0 }, handler: () => 7 });
    const { scheduler, connect, pass } = worldOf(make, { w });
    await scheduler.enqueue({ work: "w", id: "a" });
    await pass(0);
    expect(await connect().waitFor("a")).toMatchObject({ status: "succeeded", result: 7 });
  });
}

function sharing(make: MakeStore): void {
  const DAY = 86_400;

  it.each(["service", "script"] as const)(
    "a script without it deletes nothing that a service keeps, if the %s ran the Job",
    async (runner) => {
      const work = { w() {} };
      const {
        scheduler: service,
        connect,
        clock,
      } = worldOf(make, work, { keepDays: { jobs: 365 } });
      await service.runDue();
      await service.enqueue({ work: "w", id: "a" });
      await (runner === "service" ? service : connect(work)).runDue();
      for (const [days, isKept] of [
        [30, true],
        [300, true],
        [40, false],
      ] as const) {
        clock.now += days * DAY * 1000;
        await connect(work).runDue();
        expect((await service.job("a")) !== undefined).toBe(isKept);
      }
    },
  );

  it("a worker without it deletes nothing that a process which only enqueues keeps", async () => {
    const { scheduler: worker, connect, clock } = worldOf(make, { w() {} });
    const web = connect({}, { keepDays: { jobs: 30 } }) as typeof worker;
    // The later rounds are beyond the period that the first call has stored.
    for (const id of ["a", "b", "c"]) {
      await web.enqueue({ work: "w", id });
      await web.job(id);
      await worker.runDue();
      clock.now += 20 * DAY * 1000;
      await worker.runDue();
      expect(await worker.job(id)).toBeDefined();
    }
  });

  it("a script without it keeps the history of schedules", async () => {
    const work = { w() {} };
    const { scheduler, connect, clock, pass } = worldOf(make, work, { keepDays: { ledger: 400 } });
    await scheduler.apply({ name: "s", everySeconds: 100 * DAY, jobTemplate: { work: "w" } });
    await pass(100 * DAY);
    const before = (await scheduler.runs({ schedule: "s" })).length;
    clock.now += 100 * DAY * 1000;
    await connect(work).runDue();
    expect(before).toBeGreaterThan(0);
    expect(await scheduler.runs({ schedule: "s" })).toHaveLength(before + 1);
  });

  it("a process that sets one outcome does not shorten the others", async () => {
    const work = { w() {} };
    const { scheduler, connect, clock, pass } = worldOf(make, work, { keepDays: { jobs: 365 } });
    await scheduler.enqueue({ work: "w", id: "a" });
    await pass(0);
    clock.now += 30 * DAY * 1000;
    await connect(work, { keepDays: { failed: 1 } }).runDue();
    expect(await scheduler.job("a")).toBeDefined();
    await connect(work, { keepDays: { jobs: 7 } }).runDue();
    expect(await scheduler.job("a")).toBeUndefined();
  });
}

function rerunning(make: MakeStore): void {
  const release = (defaults: object) => ({ w: defineWork({ defaults, handler: fail }) });

  it.each<[string, object, object, object]>([
    ["changed defaults", { backoffLimit: 1, priority: 1 }, {}, { attempts: 4, priority: 9 }],
    ["new defaults", {}, {}, { attempts: 4, priority: 9 }],
    ["given fields", { backoffLimit: 1 }, { backoffLimit: 0, priority: 0 }, { attempts: 1 }],
    ["a field that equals its default", { backoffLimit: 1 }, { backoffLimit: 1 }, { attempts: 2 }],
  ])(
    "takes only what its caller never gave from the present: %s",
    async (_, old, given, wanted) => {
      const { scheduler, connect, pass } = worldOf(make, release(old));
      let { id } = await scheduler.enqueue({ work: "w", ...given });
      await pass(0);
      const deployed = connect(release({ backoffLimit: 3, priority: 9 }));
      for (const _rerun of [1, 2]) {
        id = await deployed.rerun(id);
        await deployed.runDue();
        expect(await deployed.job(id)).toMatchObject(wanted);
      }
    },
  );

  it("keeps a priority that reschedule has set", async () => {
    const { scheduler, pass } = worldOf(make, release({ priority: 1 }));
    const { id } = await scheduler.enqueue({ work: "w" });
    await scheduler.reschedule(id, { priority: 5 });
    await pass(0);
    expect(await scheduler.job(await scheduler.rerun(id))).toMatchObject({ priority: 5 });
  });
}

function deleting(make: MakeStore): void {
  it("deletes only finished Jobs, with their steps, and frees their ids", async () => {
    let steps = 0;
    const ok = ({ step }: JobContext) => step("count", () => ++steps);
    const { scheduler, pass, ids } = worldOf(make, { ok, fail });
    await scheduler.enqueueMany(["ok", "fail", "idle"].map((work) => ({ work, id: work })));
    await pass(0);
    expect([await scheduler.delete("ok"), await scheduler.delete("idle")]).toEqual([true, false]);
    await expect(scheduler.delete("ok")).rejects.toMatchObject({ code: "notFound" });
    await scheduler.enqueue({ work: "ok", id: "ok" });
    await pass(0);
    expect(steps).toBe(2);
    for (const field of ["namespace", "work", "group", "unique", "status", "until", "search"]) {
      await expect(scheduler.deleteMany({ [field]: undefined })).rejects.toMatchObject({
        code: "invalidArgument",
        message: expect.stringContaining(`${field} is undefined`),
      });
    }
    expect(await scheduler.deleteMany({ dryRun: true })).toEqual({ count: 2 });
    expect(await scheduler.deleteMany({ status: "failed" })).toEqual({ count: 1 });
    await expect(scheduler.deleteMany({ status: "pending" })).rejects.toThrow("status");
    expect(await scheduler.deleteMany({})).toEqual({ count: 1 });
    expect(await ids()).toEqual(["idle"]);
  });

  it("spares a Job that was retried after it was read", async () => {
    const { scheduler, store, connect, pass } = worldOf(make, { fail });
    const { id } = await scheduler.enqueue({ work: "fail" });
    await pass(0);
    const saveJobs: InternalStore["saveJobs"] = (writes) =>
      scheduler.retry(id).then(() => store.saveJobs(writes));
    const racing = connect({}, { store: intercept(store, { saveJobs }) });
    expect(await racing.deleteMany({})).toEqual({ count: 0 });
    expect((await scheduler.job(id))?.status).toBe("pending");
  });

  it("keeps a run's result, and only delete cancels what waits for a failed Job", async () => {
    const { scheduler, pass } = worldOf(make, { ok() {}, fail });
    await scheduler.apply({ name: "s", schedule: "1 0 * * *", jobTemplate: { work: "ok" } });
    await scheduler.enqueue({ work: "fail", id: "a" });
    await scheduler.enqueue({ work: "ok", id: "b", after: ["a"] });
    await pass(60);
    expect(await scheduler.deleteMany({ dryRun: true })).toEqual({ count: 1 });
    expect(await scheduler.deleteMany({})).toEqual({ count: 1 });
    await pass(1);
    expect((await scheduler.job("b"))?.status).toBe("pending");
    await scheduler.delete("a");
    await pass(1);
    expect(await scheduler.runs()).toMatchObject([{ status: "succeeded" }]);
    expect((await scheduler.job("b"))?.status).toBe("cancelled");
  });
}

function finding(make: MakeStore): void {
  it("lists the holders of a unique key, and then its finished Jobs", async () => {
    const { scheduler, pass, ids } = worldOf(make, { w() {} });
    await scheduler.enqueue({ work: "idle", id: "old", unique: "k" });
    await pass(1);
    await scheduler.enqueue({ work: "w", id: "done", unique: "k" });
    await pass(1);
    await scheduler.enqueue({ work: "w", id: "new", unique: "k" });
    await scheduler.enqueue({ work: "w", unique: "other" });
    await scheduler.enqueue({ work: "w", unique: "k" }, { namespace: "other" });
    expect(await ids({ unique: "k" })).toEqual(["new", "old", "done"]);
    expect(await ids({ unique: "k", work: "w", status: "pending" })).toEqual(["new"]);
    const { items, cursor } = await scheduler.jobs({ unique: "k", limit: 2 });
    expect([items.length, await ids({ unique: "k", cursor })]).toEqual([2, ["done"]]);
    expect(await scheduler.cancelMany({ unique: "k" })).toEqual({ count: 2 });
  });

  it("refuses an id that a Job of another handler has, and stores nothing of its list", async () => {
    const { scheduler, ids } = worldOf(make, {});
    await scheduler.enqueueMany(["a", "a"].map((work) => ({ work, id: "x" })));
    const conflict = { code: "conflict", message: expect.stringContaining("is a Job of a") };
    const taken = { work: "b", id: "x" };
    for (const more of [{}, { unique: "k" }, { after: ["x"] }]) {
      await expect(scheduler.enqueue({ ...taken, ...more })).rejects.toMatchObject(conflict);
      for (const list of [
        [{ work: "b", ...more }, taken],
        ["a", "b"].map((work) => ({ work, id: "y", ...more })),
      ])
        await expect(scheduler.enqueueMany(list)).rejects.toMatchObject(conflict);
    }
    expect(await ids()).toEqual(["x"]);
    const together = [taken, { work: "b", id: "z" }].map((job) => scheduler.enqueue(job));
    const settled = await Promise.allSettled(together);
    expect(settled.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
  });

  it("gives another handler the id of a Job that has expired", async () => {
    const { scheduler, pass, clock } = worldOf(make, { a() {} });
    await scheduler.enqueue({ work: "a", id: "x" });
    await pass(0);
    clock.now += 8 * 86_400_000;
    const [job] = await scheduler.enqueueMany([{ work: "b", id: "x" }, { work: "b" }]);
    expect(job).toMatchObject({ work: "b", isNew: true });
  });
}

function delayLists(make: MakeStore): void {
  const backoff = { kind: "List", delaysSeconds: [5, 300, 1800, 60] } as const;
  const cronJob = { name: "s", schedule: "1 0 * * *", jobTemplate: { work: "w", backoff } };
  const limited = { w: { handler: fail, defaults: { backoffLimit: 5 } } };

  it("waits each delay in turn, and repeats the last up to the handler's limit", async () => {
    const { scheduler, pass } = worldOf(make, limited);
    await scheduler.enqueue({ work: "w", id: "a", backoff });
    await pass(0);
    for (const seconds of [5, 300, 1800, 60, 60]) {
      expect([await pass(seconds - 1), await pass(1)]).toEqual([0, 1]);
    }
    expect(await scheduler.job("a")).toMatchObject({ status: "failed" });
  });

  it("is refused if the default limit would leave a delay unused", async () => {
    const { scheduler, connect } = worldOf(make, { w: fail });
    const fix = "add backoffLimit: 4";
    await expect(scheduler.enqueue({ work: "w", backoff })).rejects.toThrow(fix);
    await expect(scheduler.apply(cronJob)).rejects.toThrow(fix);
    expect(() => connect({ w: { handler: fail, defaults: { backoff } } })).toThrow(fix);
  });

  it("takes its limit from the defaults that another process declared", async () => {
    const { connect, pass } = worldOf(make, limited);
    await pass(0);
    const producer = () => connect() as ReturnType<typeof createScheduler>;
    await producer().enqueue({ work: "w", backoff });
    await producer().apply(cronJob);
    await producer().sync([{ ...cronJob, name: "t" }], { owner: "app" });
  });

  it("that is stored still runs after the handler has lost its limit", async () => {
    const { scheduler, connect, clock } = worldOf(make, limited);
    await scheduler.apply(cronJob);
    await scheduler.enqueue({ work: "w", id: "a", backoff });
    await scheduler.cancel("a");
    const next = connect({ w() {} }) as ReturnType<typeof createScheduler>;
    await next.rerun("a");
    await next.trigger("s");
    clock.now += 60_000;
    await next.runDue();
    expect(await next.counts()).toMatchObject({ w: { succeeded: 3 } });
  });
}

function hooks(make: MakeStore): void {
  function hooked(handler: (context: JobContext) => unknown = fail, hook = (): unknown => null) {
    const calls: FailedJob[] = [];
    const w = defineWork({ handler, onFailed: (job) => calls.push(job) && hook() });
    return { calls, ...worldOf(make, { w }) };
  }

  it("runs once after each final failure, even of a Job that is not kept", async () => {
    const { scheduler, pass, calls, ids } = hooked();
    const input = { at: new Date(START) };
    await scheduler.enqueue({ work: "w", id: "a", input, backoffLimit: 2 });
    await pass(0);
    expect(calls).toMatchObject([{ id: "a", input, attempts: 3, reason: "backoffLimit" }]);
    expect(String(calls[0]?.error)).toBe("TypeError: no such file");
    expect(calls[0]?.error.stack).toContain("{ status: 404 }");
    await scheduler.retry("a");
    await pass(0);
    expect(new Set(calls.map(({ idempotencyKey }) => idempotencyKey)).size).toBe(2);
    await scheduler.deleteMany({});
    await scheduler.enqueue({ work: "w", id: "b", ttlSecondsAfterFailed: 0 });
    await pass(0);
    await pass(LAG_SECONDS);
    expect([calls.map(({ id }) => id), await ids()]).toEqual([["a", "a", "b"], []]);
  });

  it("runs for a schedule's run, and not after a success or a cancellation", async () => {
    const { scheduler, pass, calls } = hooked(({ scheduledAt }) => scheduledAt && fail());
    await scheduler.apply({ name: "s", schedule: "1 0 * * *", jobTemplate: { work: "w" } });
    await scheduler.enqueueMany([{ work: "w" }, { work: "w", id: "a" }]);
    await scheduler.cancel("a");
    await pass(60);
    expect(calls).toMatchObject([{ id: "s-202701040001" }]);
  });

  it("runs after a process without the handler has applied the deadline", async () => {
    const { scheduler, connect, clock, pass, calls } = hooked();
    await pass(0);
    await scheduler.enqueue({ work: "w", activeDeadlineSeconds: 5, ttlSecondsAfterFailed: 0 });
    clock.now += 5_000;
    await connect().runDue();
    clock.now += EXPIRY_LAG_MS;
    await connect().runDue();
    expect(Object.keys(await scheduler.counts())).toEqual(["w.onFailed"]);
    await pass(0);
    expect(calls).toMatchObject([{ attempts: 0, reason: "deadlineExceeded" }]);
    expect(calls[0]?.error.message).toBe("the deadline has passed");
  });

  it("runs once for a deadline that passed before the handler's first worker", async () => {
    const { connect, store, clock, pass, calls } = hooked();
    const other = connect() as ReturnType<typeof createScheduler>;
    await other.enqueueMany(["a", "b"].map((id) => ({ id, work: "w", activeDeadlineSeconds: 5 })));
    clock.now += 5_000;
    await other.runDue();
    const saveHandlers = () => Promise.reject(new Error("crash"));
    const crashing = intercept(store, { flow: { saveHandlers } });
    const w = { handler() {}, onFailed() {} };
    await expect(connect({ w }, { store: crashing }).runDue()).rejects.toThrow("crash");
    await pass(0);
    await pass(1);
    expect(calls.map(({ id }) => id).sort()).toEqual(["a", "b"]);
    expect(new Set(calls.map(({ idempotencyKey }) => idempotencyKey)).size).toBe(2);
  });

  it("runs after the last attempt was lost with its worker", async () => {
    const { scheduler, store, pass, calls } = hooked();
    await scheduler.enqueue({ work: "w", countsLost: true });
    await claimJobs(store, { works: ["w"], worker: "dead", limit: 1, leaseMs: 1_000 });
    await pass(120);
    await pass(120);
    expect(calls.map(({ error }) => error.message)).toEqual(["the worker was lost"]);
  });

  it("runs when a decision of its schedule finds the run lost", async () => {
    const { scheduler, store, clock, pass, calls } = hooked();
    const jobTemplate = { work: "w", countsLost: true };
    await scheduler.apply({ name: "s", schedule: "1,5 0 * * *", jobTemplate });
    await scheduler.pauseWork("w");
    await pass(60);
    await scheduler.resumeWork("w");
    await claimJobs(store, { works: ["w"], worker: "dead", limit: 1, leaseMs: 1_000 });
    clock.now += 240_000;
    await pass(0);
    expect(calls.map(({ id }) => id).sort()).toEqual(["s-202701040001", "s-202701040005"]);
  });

  it("runs in the same runDue while the write of the loss still holds its rows", async () => {
    const { scheduler, connect, store, clock } = hooked();
    const calls: string[] = [];
    const w = defineWork({ handler() {}, onFailed: ({ id }) => calls.push(id) });
    await scheduler.enqueue({ work: "w", id: "a", countsLost: true });
    await claimJobs(store, { works: ["w"], worker: "dead", limit: 1, leaseMs: 1_000 });
    clock.now += 2_000;
    // As on PostgreSQL, a second reader skips the rows that the first one is writing.
    let isLocked = false;
    const slow: InternalStore = intercept(store, {
      async lapsedJobs(...args) {
        if (isLocked) return [];
        isLocked = true;
        const records = await store.lapsedJobs(...args);
        await setTimeout(records.length * 100);
        return records;
      },
      close: async () => {},
    });
    await connect({ w }, { store: slow }).runDue();
    expect(calls).toEqual(["a"]);
  });

  it("lets the runDue that applies a run's deadline create the run that waited", async () => {
    const { scheduler, pass, ids } = worldOf(make, {});
    const jobTemplate = { work: "w", activeDeadlineSeconds: 90 };
    const schedule = "1,2 0 * * *";
    await scheduler.apply({ name: "s", schedule, concurrencyPolicy: "Forbid", jobTemplate });
    for (const seconds of [60, 60, 40]) await pass(seconds);
    expect(await ids({ status: "pending" })).toEqual(["s-202701040002"]);
  });

  it("is retried, and then fails as a Job of its own", async () => {
    const errors = [new Error("later"), new PermanentError("never")];
    const { scheduler, pass, calls, ids } = hooked(fail, () => Promise.reject(errors.shift()));
    await scheduler.enqueue({ work: "w", id: "a" });
    await pass(0);
    await pass(1);
    expect(calls.map(({ idempotencyKey }) => idempotencyKey)).toEqual(
      Array(2).fill(calls[0]?.idempotencyKey),
    );
    expect((await scheduler.jobs({ work: "w.onFailed" })).items).toMatchObject([
      { status: "failed", message: expect.stringContaining("never") },
    ]);
    errors.push(new Error("again"));
    await scheduler.rerun((await ids({ work: "w.onFailed" }))[0] as string);
    await pass(0);
    expect(calls.map(({ id }) => id)).toEqual(["a", "a", "a"]);
  });

  it("is refused for a taken name", async () => {
    const { connect, store } = worldOf(make, {});
    await store.open();
    const w = { handler() {}, onFailed() {} };
    expect(() => connect({ w, "w.onFailed"() {} })).toThrow("onFailed of w");
  });
}

function hookEnqueues(make: MakeStore): void {
  type Hook = (job: FailedJobContext, call: number) => unknown;

  /** Fails the Job `a`. Its hook throws after its first call, and succeeds in its second. */
  async function failWith(hook: Hook, makeStore: MakeStore = make) {
    const inputs: unknown[] = [];
    let calls = 0;
    const note = ({ input }: JobContext) => void inputs.push(input);
    const w = defineWork({
      handler: fail,
      async onFailed(job) {
        await hook(job, ++calls);
        if (calls === 1) fail();
      },
    });
    const world = worldOf(makeStore, { w, alert: note, audit: note });
    await world.scheduler.enqueue({ work: "w", id: "a" }, { namespace: "shop" });
    for (const seconds of [0, 600, 600]) await world.pass(seconds);
    expect(calls).toBe(2);
    expect((await world.scheduler.counts())["w.onFailed"]?.succeeded).toBe(1);
    return { ...world, inputs };
  }

  it("creates one Job for each failure, in its namespace", async () => {
    const views: JobView[] = [];
    const { scheduler, pass, inputs } = await failWith(async ({ enqueue }, call) => {
      views.push(await enqueue({ work: "alert", input: call }));
    });
    const view = { id: views[0]?.id, namespace: "shop" };
    expect(views).toMatchObject([true, false].map((isNew) => ({ ...view, isNew })));
    await scheduler.retry("a", { namespace: "shop" });
    await pass(0);
    expect(inputs).toEqual([1, 3]);
  });

  it.each([
    ["is not retained", { ttlSecondsAfterFinished: 0 }],
    ["is unique", { unique: "k" }],
    ["is debounced", { debounce: { key: "k", seconds: 0 } }],
    ["has its own id", { id: "mine" }],
  ])("does not repeat a Job that %s", async (_, fields) => {
    const hook: Hook = ({ enqueue }, input) => enqueue({ work: "alert", input, ...fields });
    expect((await failWith(hook)).inputs).toEqual([1]);
  });

  it("does not repeat a Job whose step was not stored, as after a crash", async () => {
    const errors = [new Error("crashed")];
    const crashing: MakeStore = (now) => {
      const store = make(now);
      const tryWriteSteps: typeof store.jobData.tryWriteSteps = (writes) =>
        errors.length > 0 ? Promise.reject(errors.pop()) : store.jobData.tryWriteSteps(writes);
      return intercept(store, { jobData: { tryWriteSteps } });
    };
    const hook: Hook = ({ enqueue }, input) => enqueue({ work: "alert", input });
    expect((await failWith(hook, crashing)).inputs).toEqual([1]);
  });

  it("keeps equal calls apart, and the calls for other handlers", async () => {
    const { inputs } = await failWith(async ({ enqueue }, call) => {
      if (call === 2) await enqueue({ work: "audit", input: "audit" });
      await Promise.all([1, 2].map(() => enqueue({ work: "alert", input: "alert" })));
    });
    expect(inputs.toSorted()).toEqual(["alert", "alert", "audit"]);
  });

  it("adds only the new Jobs of a list that has grown", async () => {
    const { inputs } = await failWith(({ enqueueMany }, call) =>
      enqueueMany([1, 2, 3].slice(0, call + 1).map((input) => ({ work: "alert", input }))),
    );
    expect(inputs.toSorted()).toEqual([1, 2, 3]);
  });

  it("rejects an invalid call as a handler's does", async () => {
    await failWith(async ({ enqueue, enqueueMany }) => {
      await expect(enqueue(undefined as never)).rejects.toMatchObject({ code: "invalidArgument" });
      await expect(enqueueMany(7 as never)).rejects.toThrow("takes an array");
    });
  });
}
