import { describe, expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { type MakeStore, START, serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";

const member = () =>
  defineWork({
    queue: "media",
    handler: ({ input, children }: HandlerContext) => {
      if (input === "fail") throw new Error("no disk");
      return input === "wait" ? children("one", [{ work: "unserved" }]) : undefined;
    },
  });

/** Each handler has two failed Jobs, a succeeded one, three ready ones and a delayed one. */
async function withJobs(make: MakeStore) {
  const work = { thumbnail: member(), transcode: member(), mail: () => {} };
  const service = await serviceOn(make, { queues: { media: {} }, work });
  const { scheduler, connect } = service;
  const add = (jobs: readonly object[]) =>
    scheduler.enqueueMany(
      Object.keys(work).flatMap((name) => jobs.map((job) => ({ work: name, ...job }))),
    );
  await add([{ input: "fail" }, { input: "fail" }, {}]);
  await scheduler.runDue();
  await add([{}, { group: "acme" }, { priority: 1 }, { delaySeconds: 60 }]);
  // An admin page has no handlers, and knows the queues from the store.
  return { ...service, admin: connect({ queues: undefined, work: undefined }) };
}

export function queueFilterContract(name: string, make: MakeStore): void {
  describe(`a filter by queue on ${name}`, () => {
    it("lists, counts and changes the Jobs of its handlers, and no others", async () => {
      const { admin } = await withJobs(make);
      const queue = "media";
      const count = async (filter: object) => (await admin.jobs(filter)).items.length;
      expect(await admin.queues()).toMatchObject([
        { name: "mail", counts: { ready: 3, delayed: 1 } },
        { name: "media", counts: { ready: 6, delayed: 2 }, failed: 4 },
      ]);
      expect(await count({ queue })).toBe(14);
      expect(await count({ queue, work: "thumbnail", status: "failed" })).toBe(2);
      expect(await count({ queue, work: "mail" })).toBe(0);
      expect(await count({ queue, group: "acme" })).toBe(2);
      expect(await count({ queue: "mail" })).toBe(7);
      expect(await admin.cancelMany({ queue, isDue: true })).toEqual({ count: 6 });
      expect(await admin.promoteMany({ queue, isDue: false })).toEqual({ count: 2 });
      expect(await admin.retryMany({ queue })).toEqual({ count: 4 });
      expect(await admin.deleteMany({ queue })).toEqual({ count: 8 });
      expect(await admin.cancelMany({ queue })).toEqual({ count: 6 });
      expect((await admin.counts()).mail).toMatchObject({ pending: 4, succeeded: 3, cancelled: 0 });
    });

    it("tells ready Jobs from the others, which show when they are due", async () => {
      const { admin, scheduler, clock } = await withJobs(make);
      const dueTimes = async (filter: object) =>
        (await admin.jobs(filter)).items.map(({ dueAt }) => dueAt && dueAt.getTime() - START);
      expect(await dueTimes({ work: "mail", isDue: true })).toEqual([0, 0, 0]);
      expect(await dueTimes({ isDue: false })).toEqual([60_000, 60_000, 60_000]);
      expect(await dueTimes({ work: "mail", status: "succeeded" })).toEqual(
        Array(3).fill(undefined),
      );
      clock.now += 60_000;
      expect(await dueTimes({ isDue: false })).toEqual([]);
      const { id } = await scheduler.enqueue({ work: "thumbnail", input: "wait" });
      await scheduler.enqueue({ work: "mail", after: [id] });
      await scheduler.runDue();
      expect(await dueTimes({ isDue: false })).toEqual([undefined, undefined]);
    });

    it.each([
      [{ work: "media" }, "invalidArgument", /media is a queue: pass it as queue/],
      [{ queue: "thumbnail" }, "invalidArgument", /pass it as work, or name the queue media/],
      [{ queue: "medai" }, "notFound", /did you mean media/],
    ])("refuses %j in every call", async (filter, code, message) => {
      const { admin, send } = await withJobs(make);
      for (const call of [
        "jobs",
        "cancelMany",
        "retryMany",
        "promoteMany",
        "deleteMany",
      ] as const) {
        await expect(admin[call](filter)).rejects.toMatchObject({
          code,
          message: expect.stringMatching(message),
        });
      }
      for (const path of ["job-list", "queue/jobs", "queue/totals", "queue/failures"]) {
        expect(await (await send("GET", path, filter)).text()).toMatch(message);
      }
      const step = await send("POST", "queue/cancel", { ...filter, status: "pending" });
      expect(await step.text()).toMatch(message);
    });

    it("refuses an undefined queue in a bulk call, which would reach all queues", async () => {
      const { admin } = await withJobs(make);
      await expect(admin.cancelMany({ queue: undefined, isDue: true })).rejects.toThrow(
        "cancelMany's queue is undefined",
      );
    });

    it("spares a Job that has been postponed since it was selected as ready", async () => {
      const { scheduler, store, connect } = await serviceOn(make);
      const { id } = await scheduler.enqueue({ work: "mail" });
      const saveJobs: typeof store.saveJobs = async (writes) => {
        await scheduler.reschedule(id, { delaySeconds: 60 });
        return store.saveJobs(writes);
      };
      const admin = connect({ store: intercept(store, { saveJobs }) });
      expect(await admin.cancelMany({ isDue: true })).toEqual({ count: 0 });
      expect((await scheduler.job(id))?.dueAt).toEqual(new Date(START + 60_000));
    });

    it("lists every status of a queue in which no Job has succeeded", async () => {
      const { admin } = await withJobs(make);
      await admin.deleteMany({ queue: "media", status: "succeeded" });
      await admin.cancelMany({ queue: "media", isDue: false });
      const statuses = (await admin.jobs({ queue: "media" })).items.map(({ status }) => status);
      const count = (status: string) => statuses.filter((one) => one === status).length;
      expect(["pending", "failed", "cancelled"].map(count)).toEqual([6, 4, 2]);
    });

    it("says that a Job whose message has arrived waits for a worker", async () => {
      const approve = ({ receive }: HandlerContext) => receive("approval", { timeoutSeconds: 600 });
      const { scheduler } = await serviceOn(make, { work: { approve } });
      const { id } = await scheduler.enqueue({ work: "approve" });
      await scheduler.runDue();
      await scheduler.send(id, "other", true);
      expect((await scheduler.whyJob(id))?.message).toMatch(/the message "approval"/);
      await scheduler.send(id, "approval", true);
      // On a SQL store, `send` has made the Job due already.
      expect((await scheduler.whyJob(id))?.message).toMatch(
        /a worker to notice that its wait|no running worker has the handler/,
      );
    });

    it("refuses isDue with another status", async () => {
      const { admin } = await withJobs(make);
      await expect(admin.cancelMany({ isDue: true, status: "running" })).rejects.toThrow(
        "isDue applies to pending Jobs",
      );
    });

    it("still selects the Jobs of an undeclared handler, also one named like a queue", async () => {
      const { scheduler: admin, connect } = await serviceOn(make);
      await admin.enqueueMany([{ work: "media" }, { work: "unserved" }]);
      await connect({ queues: { media: {} }, work: { thumbnail: member() } }).runDue();
      expect(await admin.cancelMany({ work: "media" })).toEqual({ count: 1 });
      expect(await admin.cancelMany({ queue: "unserved" })).toEqual({ count: 1 });
    });

    it("is the same over HTTP", async () => {
      const { get, post, send } = await withJobs(make);
      const queue = "media";
      for (const path of ["job-list", "queue/jobs"]) {
        expect((await get(path, { queue, isDue: "false" })).items).toHaveLength(2);
        expect((await send("GET", path, { isDue: "no" })).status).toBe(400);
      }
      expect(await get("queue/totals", { queue })).toMatchObject({
        counts: { pending: 8, failed: 4, succeeded: 2 },
        queues: [queue],
      });
      expect((await get("queue/totals", { queue, group: "acme" })).counts.pending).toBe(2);
      expect((await get("queue/failures", { queue })).groups).toMatchObject([{ count: 4 }]);
      const ready = { queue, isDue: "true", status: "pending" };
      expect((await post("cancel-many", { ...ready, dryRun: "true" })).count).toBe(6);
      expect((await post("queue/cancel", { ...ready, dryRun: "true" })).count).toBe(6);
      expect((await post("queue/cancel", ready)).count).toBe(6);
    });
  });
}
