import { describe, expect, it } from "vitest";
import { defineWork } from "../../src/index.ts";
import { failWith, type MakeStore, START, serviceOn } from "../support/dashboard.ts";
import { intercept } from "../support/intercept.ts";

const MINUTE = 60_000;
const iso = (at: number) => new Date(at).toISOString();
const retrying = (work: string, error: string, delaySeconds = 60) => ({
  work,
  input: { error },
  backoffLimit: 3,
  backoff: { kind: "Constant", delaySeconds } as const,
});
const failing = (id: string) => ({ id, work: "mail", backoffLimit: 0, input: { error: "down" } });
const WORK = { mail: failWith, sms: failWith, report() {} };
const REFUSED = "Error: mail to * was refused";
const GROUP = { status: "pending", waiting: "retry", work: "mail", error: REFUSED };

/** What the dashboard shows and offers while a service that handlers depend on is down. */
export function outageContract(name: string, make: MakeStore): void {
  describe(`retrying Jobs on ${name}`, () => retries(make));
  describe(`the dashboard's Delete on ${name}`, () => deleting(make));
  describe(`dependents and schedule names on ${name}`, () => relations(make));
  describe(`shared queues in the overview on ${name}`, () => sharedQueues(make));
}

function retries(make: MakeStore): void {
  it("are grouped by handler and error, and Run now reaches exactly one group", async () => {
    const { scheduler, enqueue, get, post, clock } = await serviceOn(make, { work: WORK });
    await enqueue(10, (i) => ({
      ...retrying("mail", `mail to u${i}@example.com was refused`, 60 + i),
      ...(i % 2 === 0 && { group: "acme" }),
    }));
    await enqueue(2, () => retrying("sms", "mail to ada@example.com was refused"));
    await enqueue(1, () => retrying("mail", "quota exceeded"));
    await enqueue(3, () => ({ work: "mail", delaySeconds: 30 }));
    await scheduler.runDue();
    expect((await get("queue/failures")).groups).toEqual([]);
    const times = { lastAt: iso(START), nextAt: iso(START + MINUTE), countIsExact: true };
    expect(await get("queue/retries")).toMatchObject({
      groups: [
        { work: "mail", error: REFUSED, count: 10, inBackoff: 10, ...times },
        { work: "sms", error: REFUSED, example: "Error: mail to ada@example.com was refused" },
        { work: "mail", error: "Error: quota exceeded", count: 1 },
      ],
      others: 0,
    });
    expect((await get("queue/retries", { work: "sms" })).groups).toMatchObject([{ count: 2 }]);
    expect((await get("queue/jobs", GROUP)).items).toHaveLength(10);

    clock.now += 1000;
    expect((await post("queue/promote", { ...GROUP, dryRun: "true" })).count).toBe(10);
    expect((await post("queue/promote", GROUP)).count).toBe(10);
    // They are still retrying while they wait for a worker.
    expect((await get("queue/retries")).groups).toMatchObject([
      { count: 10, inBackoff: 0, nextAt: iso(clock.now) },
      { inBackoff: 2 },
      { inBackoff: 1 },
    ]);
    expect((await get("queue/jobs", GROUP)).items).toHaveLength(10);
    expect((await post("queue/promote", { status: "pending", dryRun: "true" })).count).toBe(6);
  });

  it("show the last attempt's error, and leave out a Job that has snoozed since", async () => {
    const mail = defineWork({
      handler({ runId, attempt, snooze }) {
        if (runId === "snoozes" && attempt > 1) return snooze({ seconds: 600 });
        throw new Error(attempt === 1 ? "first" : "second");
      },
    });
    const { scheduler, enqueue, get, clock } = await serviceOn(make, { work: { mail } });
    await enqueue(2, (i) => ({ ...retrying("mail", ""), id: i ? "snoozes" : "fails" }));
    await scheduler.runDue();
    clock.now += MINUTE;
    await scheduler.runDue();
    expect((await get("queue/retries")).groups).toMatchObject([
      { error: "Error: second", count: 1 },
    ]);
    const { items } = await get("queue/jobs", { status: "pending", waiting: "retry" });
    expect(items).toMatchObject([{ id: "fails" }]);
  });

  it("are read up to maxJobs, and are counted exactly beside more snoozed Jobs", async () => {
    const report = defineWork({ handler: ({ snooze }) => snooze({ seconds: 30 }) });
    const mail = defineWork({
      handler({ input, snooze }) {
        if (input === undefined) return snooze({ seconds: 30 });
        throw new Error("down");
      },
    });
    const { scheduler, enqueue, get, send } = await serviceOn(make, { work: { mail, report } });
    await enqueue(20, (i) => ({ work: i % 2 ? "mail" : "report" }));
    await enqueue(3, () => retrying("mail", "down"));
    await scheduler.runDue();
    const groups = async (maxJobs: string) => (await get("queue/retries", { maxJobs })).groups;
    expect(await groups("4")).toMatchObject([{ work: "mail", count: 3, countIsExact: true }]);
    expect(await groups("2")).toMatchObject([{ work: "mail", count: 2, countIsExact: false }]);
    for (const path of ["queue/retries", "queue/failures"]) {
      for (const maxJobs of ["0", "1501", "many"]) {
        const response = await send("GET", path, { maxJobs });
        expect([response.status, await response.text()]).toEqual([
          400,
          expect.stringContaining("maxJobs must be a whole number from 1 to 1500"),
        ]);
      }
    }
  });

  it("show every handler, however small maxJobs is", async () => {
    const work = { a: failWith, b: failWith, c: failWith };
    const { scheduler, enqueue, get } = await serviceOn(make, { work });
    await enqueue(3, (i) => retrying("abc"[i] as string, "down"));
    await scheduler.runDue();
    expect((await get("queue/retries", { maxJobs: "1" })).groups).toHaveLength(3);
  });

  it("are grouped and selected by their redacted error", async () => {
    const mail = ({ input }: { input: { password: string } }) => {
      throw new Error(`login with "${input.password}" was refused`);
    };
    const options = { work: { mail }, redact: ["password"] };
    const { scheduler, enqueue, get, post } = await serviceOn(make, options);
    await enqueue(2, (i) => ({ ...retrying("mail", ""), input: { password: `secret${"xy"[i]}` } }));
    await scheduler.runDue();
    const { groups } = await get("queue/retries");
    expect(JSON.stringify(groups)).not.toContain("secret");
    expect(groups).toMatchObject([{ count: 2 }]);
    expect((await post("queue/promote", { ...GROUP, error: groups[0].error })).count).toBe(2);
  });
}

function deleting(make: MakeStore): void {
  it("deletes only the finished Jobs that it counted", async () => {
    const { scheduler, enqueue, post, clock } = await serviceOn(make, { work: WORK });
    await enqueue(3, (i) => failing(`mail-${i}`));
    await scheduler.enqueue({ ...failing("late"), delaySeconds: 1 });
    await scheduler.enqueue(retrying("mail", "down"));
    await scheduler.runDue();
    const { count, asOf } = await post("queue/delete", { status: "failed", dryRun: "true" });
    expect(count).toBe(3);
    clock.now += 1000;
    await scheduler.runDue();
    expect((await post("queue/delete", { status: "failed", asOf })).count).toBe(3);
    expect((await scheduler.counts()).mail).toMatchObject({ failed: 1, pending: 1 });
  });

  it("refuses a status that it does not apply to, and a read-only user", async () => {
    const { scheduler, connect, send } = await serviceOn(make, { work: WORK });
    await scheduler.enqueueMany([failing("failed"), retrying("mail", "down")]);
    await scheduler.runDue();
    const reader = connect({ authorize: () => "read" });
    for (const [path, status, wrong] of [
      ["queue/delete", "failed", "pending"],
      ["queue/promote", "pending", "failed"],
    ] as const) {
      for (const query of [{}, { status: wrong }]) {
        const response = await send("POST", path, query);
        expect([response.status, await response.text()]).toEqual([
          400,
          expect.stringContaining("status"),
        ]);
      }
      expect((await send("POST", path, { status }, reader)).status).toBe(403);
    }
    expect((await scheduler.counts()).mail).toMatchObject({ failed: 1, pending: 1 });
    expect(await scheduler.promoteMany({ dryRun: true })).toEqual({ count: 1 });
  });
}

function relations(make: MakeStore): void {
  it("links a failed Job and its waiting dependents both ways", async () => {
    const { scheduler, enqueue, get } = await serviceOn(make, { work: WORK });
    await scheduler.enqueue(failing("invoice"));
    await enqueue(3, (i) => ({ work: "report", id: `report-${i}`, after: ["invoice"] }));
    await scheduler.enqueue({ work: "report", id: "summary", after: ["report-0"] });
    await scheduler.runDue();
    await scheduler.cancel("report-2");
    const dependents = { count: 2, countIsExact: true, ids: ["report-0", "report-1"] };
    const { items } = await get("queue/jobs");
    const rows = Object.fromEntries(items.map((row: { id: string }) => [row.id, row]));
    expect(rows.invoice.dependents).toEqual(dependents);
    expect(rows["report-0"].failedDependency).toBe("invoice");
    expect(rows["report-2"].failedDependency).toBeUndefined();
    expect(rows.summary.failedDependency).toBeUndefined();
    expect(await get("queue/jobs/invoice")).toMatchObject({ dependents });
    expect(await get("queue/jobs/report-0")).toMatchObject({
      failedDependency: "invoice",
      dependents: { ids: ["summary"] },
    });
    expect(await get("attention")).toMatchObject([{ jobId: "invoice", dependents }]);
    const summary = async () => (await get("queue/overview")).backlog.summary;
    expect(await summary()).toBe(
      "3 queued: 2 blocked by a failed Job, 1 blocked by unfinished Jobs",
    );
    await scheduler.retry("invoice");
    expect(await summary()).toContain("3 blocked by unfinished Jobs");
    expect((await get("queue/jobs/report-0")).failedDependency).toBeUndefined();
  });

  it("keeps a failed Job in Needs attention after a rerun, while Jobs wait for it", async () => {
    const { scheduler, connect, get } = await serviceOn(make, { work: WORK });
    await scheduler.enqueue(failing("invoice"));
    await scheduler.enqueue({ work: "report", id: "report", after: ["invoice"] });
    await scheduler.runDue();
    await scheduler.rerun("invoice");
    await connect({ work: { mail() {} } }).runDue();
    expect(await get("attention")).toMatchObject([{ dependents: { ids: ["report"] } }]);
    await scheduler.cancel("report");
    expect(await get("attention")).toEqual([]);
  });

  it("finds the dependents of the oldest among many failed Jobs", async () => {
    const { scheduler, enqueue, get } = await serviceOn(make, { work: WORK });
    await enqueue(150, (i) => failing(`mail-${1000 + i}`));
    await enqueue(2, (i) => ({ work: "report", id: `report-${i}`, after: ["mail-1000"] }));
    await scheduler.runDue();
    const dependents = { count: 2, countIsExact: true, ids: ["report-0", "report-1"] };
    expect(await get("attention")).toMatchObject([{ count: 150, dependents }]);
  });

  it("leaves a failure out of Needs attention if it is deleted between two reads", async () => {
    const deleting: MakeStore = (now) => {
      const store = make(now);
      return intercept(store, {
        async listJobs(filter) {
          const jobs = await store.listJobs(filter);
          if (jobs.length > 0) await scheduler.delete("invoice");
          return jobs;
        },
      });
    };
    const { scheduler, get } = await serviceOn(deleting, { work: WORK });
    await scheduler.enqueue(failing("invoice"));
    await scheduler.runDue();
    expect(await get("attention")).toEqual([]);
  });

  it("stops counting the dependents of one Job at 100", async () => {
    const { scheduler, enqueue, get } = await serviceOn(make);
    await scheduler.enqueue(failing("invoice"));
    await enqueue(101, () => ({ work: "report", after: ["invoice"] }));
    const { dependents } = await get("queue/jobs/invoice");
    expect(dependents).toMatchObject({ count: 100, countIsExact: false, ids: { length: 20 } });
  });

  it.each([
    ["Library.Scan", undefined, "Library.Scan"],
    ["digest", "acme", "digest (acme)"],
    ["nightly", undefined, undefined],
  ])("names the schedule %s of a run, also after its removal", async (name, key, label) => {
    const { scheduler, get, clock } = await serviceOn(make, { work: WORK });
    await scheduler.apply({ name, key, schedule: "* * * * *", jobTemplate: { work: "report" } });
    clock.now += MINUTE;
    await scheduler.runDue();
    const [{ id }] = (await get("queue/jobs")).items;
    const page = await get(`queue/jobs/${id}`);
    expect(page.scheduleLabel).toBe(label);
    expect(page.why).toHaveLength(1);
    expect(page.why[0]).not.toMatch(/-k[\da-f]{16}(?!-)/);
    await scheduler.remove(name, { key });
    expect((await get(`jobs/${id}`)).scheduleLabel).toBe(label);
  });
}

function sharedQueues(make: MakeStore): void {
  const inMedia = defineWork({ queue: "media", handler() {} });
  const declared = { rateLimit: { starts: 1, perSeconds: 60 } };
  const media = { queues: { media: declared }, work: { crop: inMedia, mail() {}, scale: inMedia } };
  const handlers = ["crop", "scale"];

  it("name each handler's queue, and the limits that an override replaces", async () => {
    const { scheduler, enqueue, get, post } = await serviceOn(make, media);
    await enqueue(6, (i) => ({ work: ["crop", "scale", "mail"][i % 3] as string }));
    await scheduler.runDue();
    const queue = { name: "media", handlers, handlerCount: 2, limits: declared };
    const own = { name: "mail", handlers: ["mail"], handlerCount: 1, limits: {} };
    const queues = async () =>
      (await get("queue/overview")).handlers.map((one: { queue: object }) => one.queue);
    expect(await queues()).toEqual([queue, own, queue]);
    await post("queues/media/limits", { global: "2" });
    await post("queues/mail/limits", { global: "null" });
    const changed = {
      ...queue,
      limits: { ...declared, concurrency: { global: 2 } },
      overriddenLimits: declared,
    };
    expect(await queues()).toEqual([changed, { ...own, overriddenLimits: {} }, changed]);
    await post("queues/media/reset-limits", {});
    expect((await queues())[0]).toEqual(queue);
  });

  it("show the longest pause once for every handler, as one cause of the backlog", async () => {
    const { scheduler, enqueue, get } = await serviceOn(make, media);
    await scheduler.runDue();
    await enqueue(4, (i) => ({ work: handlers[i % 2] as string }));
    await scheduler.pauseWork("crop", { until: START + MINUTE });
    await scheduler.pauseWork("scale", { reason: "disk full" });
    const overview = await get("queue/overview");
    const pauses = [{ reason: "disk full" }];
    expect(overview.handlers).toMatchObject(handlers.map((work) => ({ work, pauses })));
    expect(overview.backlog.summary).toBe("4 queued: 4 paused in queue media");
  });
}

/** Retrying Jobs beside many other queued Jobs. */
export function outageVolumeContract(name: string, make: MakeStore): void {
  describe(`retrying Jobs among many on ${name}`, () => {
    it("are sampled evenly, so that a large outage hides no later error", async () => {
      const { scheduler, enqueue, get } = await serviceOn(make, { work: WORK });
      await enqueue(1600, () => retrying("sms", "down"));
      await enqueue(400, () => retrying("sms", "throttled", 120));
      await scheduler.runDue({ concurrency: 200 });
      expect((await get("queue/retries")).groups).toMatchObject([
        { error: "Error: down", count: expect.closeTo(1200, -1.5), countIsExact: false },
        { error: "Error: throttled", count: expect.closeTo(300, -1.5), countIsExact: false },
      ]);
    });

    it("are found behind a backlog and delayed Jobs, and beside a larger outage", async () => {
      const { scheduler, enqueue, get, post, clock } = await serviceOn(make, { work: WORK });
      await enqueue(10, (i) => retrying("mail", `mail to u${i}@example.com was refused`));
      await enqueue(1600, () => retrying("sms", "down"));
      await scheduler.runDue({ concurrency: 200 });
      clock.now += 1;
      await enqueue(22_000, (i) => ({ work: "mail", ...(i % 2 === 0 && { delaySeconds: 30 }) }));
      expect((await get("queue/retries")).groups).toMatchObject([
        { work: "sms", count: 1490, countIsExact: false },
        { work: "mail", count: 10, countIsExact: true },
      ]);
      expect((await post("queue/promote", GROUP)).count).toBe(10);
    });
  });
}
