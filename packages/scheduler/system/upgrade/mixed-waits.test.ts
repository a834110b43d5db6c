// Release 2726143 knows no parents or messages, but runs, ends and deletes the Jobs around them.

import type { HandlerContext, JobContext, JobHandlers, Scheduler } from "@mesh/scheduler";
import { describe, expect, it, onTestFinished } from "vitest";
import { START, WAIT } from "../../test/support/exchange.ts";
import { newFile } from "../../test/support/sqlite.ts";
import { postgresFixture } from "../postgres-fixture.ts";
import { buildReleases, type Release } from "./releases.ts";

const { previous, current } = await buildReleases("2726143");

type Clock = { readonly now?: () => number };

function postgres() {
  const { newPool, schema } = postgresFixture();
  return (release: Release, clock: Clock) => release.postgresStore(newPool(), { schema, ...clock });
}

function sqlite() {
  const file = newFile();
  return (release: Release, clock: Clock) => release.sqliteStore(file, clock);
}

/** Its input has the fields of each child. */
async function handler({ input, children, receive }: HandlerContext) {
  const jobs = (input as object[]).map((fields, i) => ({ work: "part", input: i, ...fields }));
  const parts = await children("parts", jobs, { onFailure: "Continue" });
  const approval = await receive("approval", { timeoutSeconds: 86_400 });
  return [...parts.map(({ result, status }) => result ?? status), approval];
}

const parent = { handler };

describe.each([
  ["PostgreSQL", postgres],
  ["SQLite", sqlite],
] as const)("a worker of 2726143 on %s", (_, newDatabase) => {
  /** Only the old worker has the handler `part`. It opens the database after the migration. */
  async function setUp({ creator = previous, isRealTime = false, oldWork = {} } = {}) {
    const storeOf = newDatabase();
    let now = START;
    const [problems, ran]: [string[], string[]] = [[], []];
    async function open(release: Release, work: JobHandlers) {
      const scheduler = release.createScheduler({
        store: storeOf(release, isRealTime ? {} : { now: () => now }),
        work,
        onEvent: ({ type, message }) => void (/problem/.test(type) && problems.push(message)),
      }) as Scheduler;
      onTestFinished(() => scheduler.stop());
      await scheduler.counts();
      return scheduler;
    }
    function part({ input, runId }: JobContext) {
      ran.push(runId);
      if (input === "bad") throw new Error("no font");
      return input;
    }
    onTestFinished(() => expect(problems).toEqual([]));
    await (await open(creator, {})).stop();
    const fresh = await open(current, { parent });
    const old = await open(previous, { part: { handler: part }, ...oldWork });
    /** Lets one worker do what is due so many seconds later, and returns the parent. */
    async function run(worker: Scheduler, seconds = 0) {
      now += seconds * 1000;
      await worker.runDue();
      return worker.job("p");
    }
    /** Starts the parent `p`, which then waits for its children and has an unread message. */
    async function begin(input: readonly object[], fields = {}) {
      await fresh.enqueue({ work: "parent", id: "p", input, ...fields });
      await run(fresh);
      await fresh.send("p", "approval", "yes");
    }
    return { fresh, old, ran, open, run, begin };
  }

  it.each([
    ["it", previous],
    ["this release", current],
  ])("runs each child once beside started workers, on tables that %s made", async (_, creator) => {
    const { fresh, old, ran, open } = await setUp({ creator, isRealTime: true });
    // A second new process would repair the triggers, if the old one had replaced them.
    const others = creator === previous ? [await open(current, { parent })] : [];
    for (const worker of [old, fresh, ...others]) await worker.start();
    const ids = Array.from({ length: 20 }, (_, i) => `p${i}`);
    await fresh.enqueueMany(ids.map((id) => ({ work: "parent", id, input: [{}, {}, {}] })));
    for (const id of ids) await fresh.send(id, "approval", id);
    const results = () => Promise.all(ids.map(async (id) => (await old.job(id))?.result));
    await expect.poll(results, WAIT).toEqual(ids.map((id) => [0, 1, 2, id]));
    expect([ran.length, new Set(ran).size]).toEqual([60, 60]);
  });

  it.each([
    ["fails", { input: "bad" }, "failed"],
    ["applies the deadline of", { work: "other", activeDeadlineSeconds: 30 }, "failed"],
    ["cancels", { work: "other" }, "cancelled"],
  ])("wakes the parent when it %s the last child", async (_, fields, status) => {
    const { fresh, old, run, begin } = await setUp();
    await begin([{}, { id: "last", delaySeconds: 10, ...fields }]);
    await run(old);
    expect(await run(fresh)).toMatchObject({ status: "pending" });
    if (status === "cancelled") await old.cancel("last");
    await run(old, 60);
    expect(await old.job("last")).toMatchObject({ status });
    expect(await run(fresh)).toMatchObject({ result: [0, status, "yes"] });
  });

  it.each(["cancelled", "failed"])(
    "leaves no child of a parent that it has %s and deleted",
    async (end) => {
      const { fresh, old, run, begin } = await setUp();
      await begin([{ id: "c", work: "other" }], {
        activeDeadlineSeconds: 30,
        ttlSecondsAfterFinished: 0,
      });
      if (end === "cancelled") await old.cancel("p");
      await run(old, 60);
      expect(await run(old, 60)).toBeUndefined();
      await run(fresh);
      expect(await old.job("c")).toMatchObject({ status: "cancelled" });
    },
  );

  it("promotes a waiting parent, which then waits again", async () => {
    const { fresh, old, ran, run, begin } = await setUp();
    await begin([{}]);
    await old.promote("p");
    expect(await run(fresh)).toMatchObject({ status: "pending" });
    await run(old);
    expect(await run(fresh)).toMatchObject({ result: [0, "yes"] });
    expect(ran).toHaveLength(1);
  });

  it("claims a parent only once it is woken, and a retry finds its children and message", async () => {
    const { fresh, old, ran, open, run, begin } = await setUp({ oldWork: { parent } });
    await begin([{}]);
    expect(await run(old)).toMatchObject({ status: "pending" });
    await run(await open(current, { other() {} }));
    expect(await run(old)).toMatchObject({ status: "failed" });
    await run(fresh);
    await old.retry("p");
    expect(await run(fresh)).toMatchObject({ result: [0, "yes"] });
    expect(ran).toHaveLength(1);
  });

  it("keeps a child beyond its TTL until its parent has ended", async () => {
    const { fresh, old, run, begin } = await setUp();
    await begin([{}, { id: "c", ttlSecondsAfterFinished: 1 }]);
    await run(old);
    await run(old, 60);
    expect(await run(fresh)).toMatchObject({ result: [0, 1, "yes"] });
    await run(old, 3_600);
    expect(await old.job("c")).toBeUndefined();
  });

  it.each([
    ["Fail", "failed", "failed"],
    ["Continue", "failed", "succeeded"],
    ["Continue", "cancelled", "cancelled"],
  ] as const)(
    "with onDependencyFailure %s, a dependency that it %s leaves the Job %s",
    async (onDependencyFailure, end, status) => {
      const { fresh, old, run } = await setUp();
      await fresh.enqueue({ work: "part", id: "first", input: "bad" });
      await fresh.enqueue({ work: "part", id: "p", after: ["first"], onDependencyFailure });
      if (end === "cancelled") await old.cancel("first");
      await run(old);
      await run(fresh);
      expect(await run(old)).toMatchObject({ status });
    },
  );
});
