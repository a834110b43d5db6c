import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { valuesOf, workOf } from "../fixtures/0.6.0/handlers.ts";
import { readStore, WRITTEN_AT } from "../fixtures/0.6.0/read.ts";
import { type ReleasedStore, releasedStoreContract, resumeReleased } from "./released-store.ts";

const DAY_MS = 86_400_000;

/** The id of a schedule's run on the day of the scenario. */
const runOf = (schedule: string, time: string) => `${schedule}-20260302${time.replace(":", "")}`;

/** What must hold for the runs, values, steps, limits and settings of `0.6.0/write.ts`. */
export function releasedTurnsContract(released: ReleasedStore): void {
  const hasSqlCalls = released.kind === "postgres";
  releasedStoreContract(released, readStore);

  async function setUp() {
    const ran: string[] = [];
    const resumed = await resumeReleased(released, workOf("test", ran));
    return {
      ...resumed,
      /** The steps and Jobs with this prefix that the test has run by `time`, in their order. */
      async ranBy(time: string, prefix: string): Promise<string[]> {
        await resumed.runAt(time);
        return ran.filter((name) => name.startsWith(prefix));
      },
      statuses: (schedule: string, ...times: readonly string[]) =>
        Promise.all(times.map((time) => resumed.outcome(runOf(schedule, time)))),
    };
  }

  /** A process with none of the writer's options, whose clock starts a day after its exit. */
  async function laterProcess() {
    const clock = { now: WRITTEN_AT + DAY_MS };
    const store = (await released.create("released")).store(() => clock.now);
    const work = workOf("test");
    const scheduler = createScheduler({ store, work, authorize: () => true, onEvent() {} });
    onTestFinished(() => scheduler.stop());
    return { clock, scheduler };
  }

  // A run takes 15 minutes, so these times show that each starts when the one before it has ended.
  it.each([
    ["the runs that wait for their turn", "turns"],
    ["the occurrences that an edit has kept", "edited"],
  ])("starts %s one after another", async (_, schedule) => {
    const { ranBy, statuses } = await setUp();
    const times = ["09:00", "10:00", "11:00"];
    const parts = times.map((time) => `${runOf(schedule, time)}-part`);
    expect(await ranBy("11:39:59", schedule)).toEqual([]);
    expect(await ranBy("11:40", schedule)).toEqual(parts.slice(0, 1));
    expect(await ranBy("11:55", schedule)).toEqual(parts.slice(0, 2));
    expect(await ranBy("12:10", schedule)).toEqual(parts);
    expect(await statuses(schedule, ...times)).toEqual(times.map(() => "succeeded"));
  });

  it("finishes the active run of a removed schedule, and cancels the others", async () => {
    const { runAt, statuses } = await setUp();
    const times = ["09:00", "10:00", "11:00"];
    await runAt("11:40");
    expect(await statuses("removed", ...times)).toEqual(["succeeded", "cancelled", "cancelled"]);
    // After a removal by `sync`, runs get their turn for another 15 minutes.
    await runAt("11:44:59");
    expect(await statuses("dropped", ...times)).toEqual(["succeeded", "pending", "pending"]);
    await runAt("11:45");
    await runAt("11:55");
    expect(await statuses("dropped", ...times)).toEqual(["succeeded", "succeeded", "cancelled"]);
  });

  it("resumes a schedule that only its spec has suspended", async () => {
    const { scheduler } = await setUp();
    const name = "suspended";
    await scheduler.apply({ name, schedule: "0 9-11 2 3 *", jobTemplate: { work: "batch" } });
    expect(await scheduler.schedules({ name })).toMatchObject([{ spec: { suspended: false } }]);
  });

  it("returns the Dates and bytes of an input, a step, a message and a result", async () => {
    const { runAt, outcome } = await setUp();
    expect(await outcome("plain")).toStrictEqual(["input", "result by release"].map(valuesOf));
    await runAt("11:40");
    const labels = ["input", "step by release", "read", "unread"];
    expect(await outcome("values")).toStrictEqual(labels.map(valuesOf));
  });

  it("gives a step only its remaining try, at the stored time", async () => {
    const { ranBy, outcome } = await setUp();
    expect(await ranBy("11:39:59", "between-tries")).toEqual([]);
    expect(await ranBy("11:40", "between-tries")).toEqual(["between-tries call"]);
    expect(await outcome("between-tries")).toEqual(["busy for test", 1]);
  });

  it("keeps a step failed in a retry, if a later step has succeeded", async () => {
    const { ranBy, outcome } = await setUp();
    expect(await ranBy("11:40", "stays-failed")).toEqual([]);
    expect(await outcome("stays-failed")).toEqual(["declined", "invoice by release", 2]);
  });

  it("continues a List backoff with its next delay", async () => {
    const { ranBy, outcome } = await setUp();
    expect(await ranBy("11:39:59", "listed")).toHaveLength(0);
    expect(await ranBy("11:40", "listed")).toHaveLength(1);
    expect(await ranBy("11:59:59", "listed")).toHaveLength(1);
    expect(await ranBy("12:00", "listed")).toHaveLength(2);
    expect(await outcome("listed")).toBe(4);
  });

  it("keeps a changed rate limit and a group's own, with the starts that they counted", async () => {
    const { ranBy } = await setUp();
    const first = ["crawl-acme-2", "crawl-vip-3", "crawl-vip-4"];
    expect(await ranBy("11:39:59", "crawl")).toEqual([]);
    expect((await ranBy("11:41", "crawl")).toSorted()).toEqual(first);
    const second = (await ranBy("11:57", "crawl")).slice(first.length);
    expect(second.toSorted()).toEqual(["crawl-acme-3", "crawl-vip-5"]);
  });

  it("takes a limit that setLimits has not named from a new deploy", async () => {
    const work = workOf("test");
    const crawl = { ...work.crawl, concurrency: { global: 7 } };
    const { scheduler, runAt } = await resumeReleased(released, { ...work, crawl });
    await runAt("11:31");
    expect((await scheduler.queues()).find(({ name }) => name === "crawl")?.limits).toEqual({
      concurrency: { global: 7 },
      rateLimit: { starts: 1, perSeconds: 900, perGroup: true },
    });
  });

  it("keeps the order of an ordered queue without groups", async () => {
    const { ranBy } = await setUp();
    expect(await ranBy("11:39:59", "change")).toEqual([]);
    const ordered = ["change-c", "change-a", ...(hasSqlCalls ? ["change-b"] : [])];
    expect(await ranBy("11:40", "change")).toEqual(ordered);
  });

  it("keeps Jobs for the writer's keepDays, also those that a later process finishes", async () => {
    const { clock, scheduler } = await laterProcess();
    await scheduler.runDue();
    const keptAfter = async (days: number) => {
      clock.now = WRITTEN_AT + days * DAY_MS;
      await scheduler.runDue();
      const jobs = await Promise.all(["plain", "change-a"].map((id) => scheduler.job(id)));
      return jobs.flatMap((job) => job?.id ?? []);
    };
    expect(await keptAfter(29)).toEqual(["plain", "change-a"]);
    expect(await keptAfter(32)).toEqual([]);
  });

  it("hides the field of the writer's redact in another process's dashboard", async () => {
    const { handler } = (await laterProcess()).scheduler;
    const response = await handler(new Request("http://localhost/api/queue/jobs/account"));
    expect(await response.json()).toMatchObject({ input: { holder: "[redacted]", bank: "Erste" } });
  });

  it.runIf(hasSqlCalls)("runs the Jobs from SQL, with their keys, delays and backoff", async () => {
    const { scheduler, ranBy, runAt, outcome } = await setUp();
    const duplicate = await scheduler.enqueue({ work: "echo", unique: "invoice-7" });
    expect(duplicate).toMatchObject({ id: "sql-late", isNew: false });
    for (const time of ["11:30", "11:31", "11:33"]) await runAt(time);
    expect(await ranBy("11:34:59", "sql-listed")).toHaveLength(3);
    expect(await ranBy("11:39:59", "sql-late")).toEqual([]);
    await runAt("11:40");
    expect(await outcome("sql-listed")).toBe(4);
    expect(await outcome("sql-late")).toEqual([{ cents: 12.5 }, "test"]);
  });

  it.runIf(hasSqlCalls)("delivers each message from SQL once", async () => {
    const { scheduler, runAt, outcome } = await setUp();
    const repeated = scheduler.send("sql-votes", "vote", "again", { idempotencyKey: "a" });
    expect(await repeated).toEqual({ isNew: false });
    await runAt("11:31");
    for (const id of ["sql-votes", "asking"]) await scheduler.send(id, "vote", "second");
    await runAt("11:31");
    expect(await outcome("sql-votes")).toEqual(["ask by test", "first", "second"]);
    expect(await outcome("asking")).toEqual(["ask by release", { by: "SQL" }, "second"]);
  });

  it("finishes every Job, and a run of the edited timing", async () => {
    const { scheduler, runAt, statuses } = await setUp();
    const times = ["11:40", "11:45", "11:56", "12:12", "12:30", "12:45", "13:45"];
    for (const time of times) await runAt(time);
    const { items } = await scheduler.jobs({ limit: 1000 });
    const others = items.filter(({ status }) => status !== "succeeded");
    expect(others.map(({ id, status }) => `${id} ${status}`).toSorted()).toEqual([
      `${runOf("dropped", "11:00")} cancelled`,
      `${runOf("removed", "10:00")} cancelled`,
      `${runOf("removed", "11:00")} cancelled`,
    ]);
    expect(await statuses("edited", "12:30")).toEqual(["succeeded"]);
  });
}
