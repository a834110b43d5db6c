import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { workOf } from "../fixtures/5172e100/handlers.ts";
import { readStore } from "../fixtures/5172e100/read.ts";
import { type ReleasedStore, releasedStoreContract, resumeReleased } from "./released-store.ts";

const ONBOARDED = ["welcome by release", "tip by release", "survey by test"];
const ASKED = "ask by release";

/** The results of the Jobs that wait for 11:40, and for nothing else. */
const DUE_RESULTS = {
  asleep: ONBOARDED,
  caught: [true, "declined ✗", 402, "card by test"],
  "backing-off": ["pack by release", "label by test", 2],
  quote: ["fast by release", "book by test"],
  parent: ["plan by release", ["done", "release"], "no font", ONBOARDED],
  dependent: [null, "test"],
  unread: ["ask by test", "yes", "no"],
};

/** The steps and Jobs that the release has left to run, on both databases. */
const LEFT_TO_RUN = [
  "asleep survey",
  "backing-off label",
  "berlin-202603021150",
  "caught card",
  "change-a",
  "change-c",
  "crawl-2",
  "crawl-3",
  "dependent",
  "hourly-202603021200",
  "part-asleep survey",
  "paused",
  "paused-until",
  "quote book",
  "undecided cancel",
  "unread ask",
];
const LEFT_IN_REQUESTS = ["change-b", "staged ask", "staged-late"];

/** What must hold for the waiting Jobs, schedules, pauses and limits of `5172e100/write.ts`. */
export function releasedStepsContract(released: ReleasedStore): void {
  const hasRequests = released.kind === "postgres";
  // One race has its message from SQL, and the release counted it as delayed.
  const uncounted = { race: { ready: 1, delayed: 2 } };
  const requests = { ids: ["staged", "change-b", "staged-late"], uncounted };
  releasedStoreContract(released, readStore, hasRequests ? requests : undefined);

  async function setUp() {
    const ran: string[] = [];
    const resumed = await resumeReleased(released, workOf("test", ran));
    /** The result of each Job that has one, and the status of the others. */
    const outcomes = async (...ids: readonly string[]): Promise<unknown[]> =>
      Promise.all(ids.map(resumed.outcome));
    return { ...resumed, ran, outcomes };
  }

  it("resumes steps, retries, races and children at their stored time", async () => {
    const { runAt, outcomes } = await setUp();
    const ids = Object.keys(DUE_RESULTS);
    await runAt("11:39:59");
    expect(await outcomes(...ids)).toEqual(ids.map(() => "pending"));
    await runAt("11:40");
    expect(await outcomes(...ids)).toEqual(Object.values(DUE_RESULTS));
  });

  it("keeps the winner of a race, and decides an open race", async () => {
    const { scheduler, runAt, outcomes } = await setUp();
    const ids = ["message-won", "timer-won", "undecided"];
    await runAt("11:40");
    await runAt("12:30");
    expect(await outcomes(...ids)).toEqual([
      [990, undefined],
      ["cancel by release", hasRequests ? { by: "SQL" } : undefined],
      "pending",
    ]);
    await scheduler.send("undecided", "close", "closed");
    await runAt("12:30");
    expect(await outcomes("undecided")).toEqual([["cancel by test", "closed"]]);
  });

  it("delivers a read message once, and ends a wait at its stored timeout", async () => {
    const { scheduler, runAt, outcomes } = await setUp();
    const repeated = scheduler.send("half-read", "vote", "again", { idempotencyKey: "first" });
    expect(await repeated).toEqual({ isNew: false });
    await scheduler.send("half-read", "vote", "second");
    await runAt("12:24:59");
    expect(await outcomes("half-read")).toEqual([[ASKED, { by: "Žarko" }, "second"]]);
    await runAt("12:25");
    await scheduler.send("unanswered", "vote", "late");
    await runAt("12:25");
    expect(await outcomes("unanswered")).toEqual([[ASKED, "timeout", "late"]]);
  });

  it("keeps the pauses, the override of a rate limit and the order of a group", async () => {
    const { runAt, ran } = await setUp();
    const startedBy = async (time: string, prefix: string): Promise<string[]> => {
      await runAt(time);
      return ran.filter((name) => name.startsWith(prefix));
    };
    expect(await startedBy("11:34:59", "c")).toEqual([]);
    expect(await startedBy("11:36", "crawl")).toEqual(["crawl-2"]);
    const ordered = ["change-c", "change-a", ...(hasRequests ? ["change-b"] : [])];
    expect(await startedBy("11:40", "change")).toEqual(ordered);
    expect(await startedBy("11:44:59", "paused")).toEqual([]);
    expect(await startedBy("11:45", "paused")).toEqual(["paused-until"]);
    expect(await startedBy("11:54:59", "berlin")).toEqual([]);
    expect(await startedBy("11:55", "berlin")).toEqual(["berlin-202603021150"]);
  });

  it.runIf(hasRequests)("converts the calls from SQL, with their keys and delays", async () => {
    const { runAt, outcomes } = await setUp();
    await runAt("11:39:59");
    const staged = ["ask by test", "first", "second"];
    expect(await outcomes("staged", "staged-late")).toEqual([staged, "pending"]);
    await runAt("11:40");
    expect(await outcomes("staged-late")).toEqual([[{ cents: 12.5 }, "test"]]);
  });

  it("finishes every Job, and runs only the steps that the release has not stored", async () => {
    const { scheduler, runAt, ran } = await setUp();
    await scheduler.resumeWork("mail", { group: "acme" });
    await runAt("11:40");
    await runAt("12:00");
    for (const id of ["half-read", "unanswered", "unanswered"]) await scheduler.send(id, "vote", 1);
    await runAt("12:59");
    const { items } = await scheduler.jobs({ limit: 1000 });
    const others = items.filter(({ status }) => status !== "succeeded");
    expect(others.map(({ id, status }) => [id, status])).toEqual([["part-bad", "failed"]]);
    const expected = [...LEFT_TO_RUN, ...(hasRequests ? LEFT_IN_REQUESTS : [])];
    expect(ran.toSorted()).toEqual(expected.toSorted());
  });

  // The release has run the schedule up to `decided`, and planned its next run with `Literal`.
  it.each([
    ["2026-03-28T01:30Z", "2026-03-30T00:30Z", "2026-03-28T12:00Z", ["03-29T01:00", "03-30T00:30"]],
    ["2026-03-28T01:30Z", "2026-03-30T00:30Z", "2026-03-29T01:10Z", ["03-29T01:00", "03-30T00:30"]],
    ["2026-10-24T00:30Z", "2026-10-25T00:30Z", "2026-10-25T01:40Z", ["10-25T00:30", "10-26T01:30"]],
    ["2026-10-25T00:30Z", "2026-10-25T01:30Z", "2026-10-25T01:00Z", ["10-26T01:30"]],
  ])(
    "a nightly schedule that ran at %s and waits for %s runs once a night from %s",
    async (decided, wake, upgrade, expected) => {
      const database = await released.create("released");
      const table = released.kind === "postgres" ? "mesh.schedules" : "mesh_schedules";
      const [row] = await database.query(`select state from ${table} where name = 'berlin'`);
      const stored = JSON.parse(row?.state as string);
      const lastScheduleAt = Date.parse(decided);
      const state = { ...stored, lastScheduleAt, spec: { ...stored.spec, schedule: "30 2 * * *" } };
      expect(state).toMatchObject({ v: 1, spec: { dst: "Literal", timezone: "Europe/Berlin" } });
      await database.query(`delete from ${table} where name <> 'berlin' returning uid`);
      await database.query(`update ${table} set state = '${JSON.stringify(state)}',
      base_at = ${lastScheduleAt}, wake_at = ${Date.parse(wake)} returning uid`);

      let now = Date.parse(upgrade);
      const scheduler = createScheduler({ store: database.store(() => now), onEvent() {} });
      onTestFinished(() => scheduler.stop());
      for (let halfHours = 0; halfHours < 80; halfHours += 1, now += 1_800_000)
        await scheduler.runDue();
      const runs = await scheduler.runs({ schedule: "berlin", since: lastScheduleAt + 1 });
      expect(runs.map(({ lastAt }) => lastAt.toISOString().slice(5, 16)).reverse()).toEqual(
        expected,
      );
      const lateness = runs.map(
        ({ lastAt, decidedAt }) => +decidedAt - Math.max(+lastAt, Date.parse(upgrade)),
      );
      expect(Math.max(...lateness)).toBeLessThan(1_800_000);
      expect(await scheduler.schedules()).toMatchObject([{ spec: { dst: "Once" } }]);
    },
  );
}
