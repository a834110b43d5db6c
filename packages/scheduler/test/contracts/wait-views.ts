import { describe, expect, it } from "vitest";
import type { HandlerContext, JobHandlers, SchedulerEvent } from "../../src/index.ts";
import { waitMsOf } from "../../src/model/job-state.ts";
import { wakeUp } from "../../src/model/waits.ts";
import { type MakeStore, START, serviceOn } from "../support/dashboard.ts";

type Handler = (context: HandlerContext) => unknown;

/** What users see of Jobs that wait. */
export function waitViewsContract(name: string, make: MakeStore): void {
  describe(`views of a parent on ${name}`, () => parents(make));
  describe(`views of other waits on ${name}`, () => others(make));
}

async function worldOf(make: MakeStore, handler: Handler) {
  const events: SchedulerEvent[] = [];
  const work: JobHandlers = {
    parent: { ordered: true, handler },
    part: { handler: ({ input }) => input === "bad" && Promise.reject(new Error("no font")) },
  };
  const onEvent = (event: SchedulerEvent) => void events.push(event);
  const service = await serviceOn(make, { work, onEvent, redact: ["token"] });
  await service.scheduler.enqueue({ work: "parent", id: "p", group: "g" });
  await service.scheduler.runDue();
  return { ...service, events };
}

const PARTS = [
  { work: "part", id: "a" },
  { work: "part", id: "b", input: "bad", backoffLimit: 0 },
  { work: "part", id: "c", delaySeconds: 60 },
  { work: "part", id: "d", delaySeconds: 60, group: "h" },
];
const fanOut: Handler = ({ children }) => children("parts", PARTS, { onFailure: "Continue" });

function parents(make: MakeStore): void {
  it("counts the children, and shows no due time", async () => {
    const { scheduler, get, events } = await worldOf(make, fanOut);
    await scheduler.enqueue({ work: "parent", id: "q", group: "g" });
    expect(await scheduler.whyJob("p")).toEqual({
      reason: "snoozed",
      message: "p is waiting for 2 of 4 children, 1 failed",
      blockedBy: ["c", "d"],
    });
    const behind = await scheduler.whyJob("q");
    expect(behind).toMatchObject({ reason: "ordered", blockedBy: ["p"] });
    expect(events.map(({ message }) => message)).toContain("p is waiting for 4 children");
    const page = await get("queue/jobs/p");
    expect(page.children).toContainEqual({ status: "pending", count: 2 });
    const lists = [await get("queue/jobs"), await get("jobs"), await scheduler.queues()];
    expect(JSON.stringify([page, lists, behind, events, await scheduler.job("p")])).not.toContain(
      "9999-01",
    );
  });

  it("lists, counts and changes Jobs by parent", async () => {
    const { scheduler, get } = await worldOf(make, fanOut);
    const idsOf = async (filter: object) =>
      (await scheduler.jobs({ parent: "p", ...filter })).items.map(({ id }) => id);
    const { cursor } = await scheduler.jobs({ parent: "p", limit: 2 });
    expect(await idsOf({ cursor })).toEqual(["b", "a"]);
    expect(await idsOf({ search: "font" })).toEqual(["b"]);
    expect(await idsOf({ group: "h" })).toEqual(["d"]);
    expect(await idsOf({ namespace: "other" })).toEqual([]);
    await expect(idsOf({ parent: "" })).rejects.toThrow("parent");
    expect(await scheduler.job("a")).toMatchObject({ parent: "p" });
    expect((await get("queue/totals", { parent: "p" })).counts).toMatchObject({
      pending: 2,
      failed: 1,
    });
    const planned = await scheduler.cancelMany({ parent: "p", dryRun: true });
    expect(await scheduler.cancelMany({ parent: "p" })).toEqual(planned);
    expect(await idsOf({ status: "cancelled" })).toEqual(["d", "c"]);
    expect(await scheduler.job("p")).toMatchObject({ status: "pending" });
  });

  it("measures a parent's time in the queue from its wake-up", async () => {
    const { store } = await worldOf(make, fanOut);
    const jobs = await store.loadJobs([{ namespace: "default", id: "p" }]);
    const woken = jobs.flatMap((job) => wakeUp(job, START + 60_000).next ?? []);
    expect(
      woken.map((job) => waitMsOf({ ...job, worker: "w", claimedAt: START + 60_005 })),
    ).toEqual([5]);
  });
}

function others(make: MakeStore): void {
  it("explains a message and a snooze, and redacts both", async () => {
    const { scheduler, get, clock } = await worldOf(make, async ({ receive, snooze }) => {
      const reply = await receive<{ token: string }>("approval", { timeoutSeconds: 60 });
      return snooze({ seconds: 1, reason: `${reply?.token} is busy` });
    });
    expect(await scheduler.whyJob("p")).toEqual({
      reason: "snoozed",
      message: 'p is waiting for the message "approval" until 2026-10-13T12:01:00.000Z',
      until: new Date(START + 60_000),
    });
    expect((await get("queue/jobs/p")).steps).toEqual([]);
    await scheduler.send("p", "approval", { token: "hunter2" });
    await scheduler.runDue();
    clock.now += 1000;
    await scheduler.runDue();
    expect((await scheduler.whyJob("p"))?.message).toContain("2 times (hunter2 is busy), until");
    const page = await get("queue/jobs/p");
    expect(page.snoozes).toBe(2);
    expect(page.wait.message).toContain("([redacted] is busy)");
    expect(JSON.stringify(page)).not.toContain("hunter2");
  });

  it("asks for attention for as long as a failure blocks a Job", async () => {
    const { scheduler, get, clock } = await worldOf(make, () => {});
    await scheduler.enqueue({ work: "part", id: "b", input: "bad", backoffLimit: 0 });
    await scheduler.enqueue({ work: "part", id: "merge", after: ["b"] });
    await scheduler.runDue();
    clock.now += 8 * 86_400_000;
    expect(await get("attention")).toMatchObject([{ jobId: "b", dependents: { ids: ["merge"] } }]);
    await scheduler.cancel("merge");
    expect(await get("attention")).toEqual([]);
  });
}
