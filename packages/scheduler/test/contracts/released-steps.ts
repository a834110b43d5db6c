import { expect, it } from "vitest";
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
  releasedStoreContract(released, readStore, { count: hasRequests ? 3 : 0 });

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
      [990, null],
      ["cancel by release", hasRequests ? { by: "SQL" } : null],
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
    const { database, runAt, outcomes } = await setUp();
    expect(await database.query("select from mesh.requests")).toHaveLength(7);
    await runAt("11:39:59");
    expect(await database.query("select from mesh.requests")).toEqual([]);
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
}
