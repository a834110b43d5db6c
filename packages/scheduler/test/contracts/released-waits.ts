import { expect, it, onTestFinished } from "vitest";
import { createScheduler, type JobHandlers, type Scheduler } from "../../src/index.ts";
import { at, workOf } from "../fixtures/c91b7496/handlers.ts";
import { readStore } from "../fixtures/c91b7496/read.ts";
import { eventually } from "../support/time.ts";
import { type ReleasedStore, releasedStoreContract } from "./released-store.ts";

const RESERVED = "reserved by release";

/** The results of the Jobs that need nothing but time, up to 11:40. */
const RESULTS = {
  answered: [RESERVED, "yes"],
  bereaved: [RESERVED, "it was cancelled"],
  importing: [
    RESERVED,
    "importing-done by release",
    "importing-late by test",
    "lost by test",
    { by: "Žarko" },
  ],
  tolerant: [RESERVED, "tolerant-done by release", "no font ✗", "tolerant-late by test"],
  summary: "summary by test",
  cleanup: "cleanup by test",
  poll: 1,
};

/** The parts that run meanwhile, sorted. */
const PARTS = ["cleanup", "importing-late", "leaf", "lost", "summary", "tolerant-late"];

/** What must hold for the children, messages and dependents of `c91b7496/write.ts`. */
export function releasedWaitsContract(released: ReleasedStore): void {
  // Two orders have their message, and the release counted them as delayed.
  const uncounted = { order: { ready: 2, delayed: 6 } };
  releasedStoreContract(released, readStore, { ids: [], uncounted });

  async function setUp() {
    const database = await released.create("released");
    let now = at("11:30");
    const [parts, problems]: [string[], string[]] = [[], []];
    onTestFinished(() => expect(problems).toEqual([]));
    function connect(): Scheduler {
      const scheduler = createScheduler({
        store: database.store(() => now),
        work: workOf("test", (id) => void parts.push(id)) as JobHandlers,
        onEvent({ type, code, jobId, message }) {
          // The message that has lost the race stays unread.
          const isExpected = code === "unreadMessages" && jobId === "race";
          if (/problem/.test(type) && !isExpected) problems.push(message);
        },
      });
      onTestFinished(() => scheduler.stop());
      return scheduler;
    }
    const scheduler = connect();
    const setTime = (time: string): void => {
      now = at(time);
    };
    return {
      scheduler,
      parts,
      connect,
      setTime,
      runAt(time: string) {
        setTime(time);
        return scheduler.runDue();
      },
      /** The result of each Job that has succeeded, and the status of the others. */
      async outcomes(...ids: readonly string[]): Promise<Record<string, unknown>> {
        const jobs = await Promise.all(ids.map((id) => scheduler.job(id)));
        return Object.fromEntries(jobs.map((job, i) => [ids[i], job?.result ?? job?.status]));
      },
    };
  }

  it("acts on the pending notices at once, and resumes no other Job", async () => {
    const { runAt, outcomes, parts } = await setUp();
    await runAt("11:30");
    expect(await outcomes("answered", "bereaved", "cancelled-late", "doomed", "race")).toEqual({
      answered: RESULTS.answered,
      bereaved: RESULTS.bereaved,
      "cancelled-late": "cancelled",
      doomed: "failed",
      race: "pending",
    });
    // On SQLite, opening the file ends the lease of the dead worker.
    expect(parts).toEqual(released.kind === "sqlite" ? ["lost"] : []);
  });

  it("two workers resume each parent from its steps, children and messages", async () => {
    const { scheduler, connect, runAt, setTime, outcomes, parts } = await setUp();
    // Otherwise the child of the cancelled parent could start before its notice is read.
    await runAt("11:30");
    setTime("11:40");
    await Promise.all([scheduler.start(), connect().start()]);
    await eventually(() => outcomes(...Object.keys(RESULTS))).toEqual(RESULTS);
    await eventually(() => scheduler.job("tree", { namespace: "billing" })).toMatchObject({
      result: [RESERVED, [RESERVED, "leaf by test"]],
    });
    expect(parts.toSorted()).toEqual(PARTS);
  });

  it("delivers a read message once, and keeps its key and the winner of a race", async () => {
    const { scheduler, runAt, outcomes } = await setUp();
    const repeated = scheduler.send("shipping", "status", "again", { idempotencyKey: "first" });
    expect(await repeated).toEqual({ isNew: false });
    await scheduler.send("shipping", "status", "delivered");
    await scheduler.send("race", "close", "closed");
    await runAt("11:30");
    expect(await outcomes("shipping", "race")).toEqual({
      shipping: [RESERVED, "shipping-done by release", "packed", "delivered"],
      race: ["rejected", "closed"],
    });
  });

  it("ends a wait for a message at its stored timeout", async () => {
    const { runAt, outcomes } = await setUp();
    await runAt("12:24:59");
    expect(await outcomes("unanswered")).toEqual({ unanswered: "pending" });
    await runAt("12:25");
    expect(await outcomes("unanswered")).toEqual({ unanswered: [RESERVED, "timeout"] });
  });

  it("retries only the failed child of a failed parent, and then runs its dependent", async () => {
    const { scheduler, runAt, outcomes, parts } = await setUp();
    await runAt("12:00");
    expect(await outcomes("blocked")).toEqual({ blocked: "pending" });
    parts.length = 0;
    await scheduler.retry("failed");
    await runAt("12:00");
    expect(await outcomes("failed")).toEqual({
      failed: [RESERVED, "failed-done by release", "failed-bad by test"],
    });
    expect(parts).toEqual(["failed-bad", "blocked"]);
  });

  it("keeps an expired child or dependency until the Job that needs it has ended", async () => {
    const { runAt, outcomes } = await setUp();
    const statuses = async () => Object.values(await outcomes("importing-done", "source"));
    await runAt("11:39");
    expect(await statuses()).toEqual(["importing-done by release", "source by release"]);
    await runAt("11:40");
    await runAt("12:44");
    expect(await statuses()).toEqual([undefined, undefined]);
  });

  it("runs an EventBridge schedule at its only occurrence", async () => {
    const { scheduler, runAt } = await setUp();
    await runAt("12:44");
    expect(await scheduler.runs({ schedule: "yearly" })).toEqual([]);
    await runAt("12:45");
    expect(await scheduler.runs({ schedule: "yearly" })).toMatchObject([{ status: "succeeded" }]);
  });
}
