// Parents, children, messages and dependencies pass between a release and the work tree.

import type { HandlerContext, JobContext, JobHandlers, Scheduler } from "@mesh/scheduler";
import { describe, expect, it, onTestFinished } from "vitest";
import { START, WAIT } from "../../test/support/exchange.ts";
import { newFile } from "../../test/support/sqlite.ts";
import { postgresFixture } from "../postgres-fixture.ts";
import { buildReleases, type Release, ROLLING_RELEASES } from "./releases.ts";

const builds = await Promise.all(
  ROLLING_RELEASES.map(async (commit) => ({ commit, ...(await buildReleases(commit)) })),
);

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

const SIDES = [
  ["PostgreSQL", "current", "previous", postgres],
  ["PostgreSQL", "previous", "current", postgres],
  ["SQLite", "current", "previous", sqlite],
  ["SQLite", "previous", "current", sqlite],
] as const;

const rows = builds.flatMap((build) =>
  SIDES.map((side) => [build.commit, ...side, build] as const),
);

describe.each(rows)(
  "beside %s on %s, parents on the %s release and children on the %s",
  (...row) => {
    const [, , ofParents, ofParts, newDatabase, releases] = row;
    const { previous, current } = releases;

    /** Both workers open the database after the migration. */
    async function setUp({ creator = previous, isRealTime = false } = {}) {
      const storeOf = newDatabase();
      let now = START;
      const [problems, ran]: [string[], string[]] = [[], []];
      async function open(release: Release, work: JobHandlers) {
        const scheduler = release.createScheduler({
          store: storeOf(release, isRealTime ? {} : { now: () => now }),
          work,
          onEvent({ type, code, message }) {
            if (/problem/.test(type) && code !== "unreadMessages") problems.push(message);
          },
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
      for (const release of [creator, current]) await (await open(release, {})).stop();
      const parents = await open(releases[ofParents], { parent });
      const parts = await open(releases[ofParts], { part: { handler: part } });
      /** Lets one worker do what is due so many seconds later, and returns the Job `p`. */
      async function run(worker: Scheduler, seconds = 0) {
        now += seconds * 1000;
        await worker.runDue();
        return worker.job("p");
      }
      /** Starts the parent `p`, which then waits for its children and has an unread message. */
      async function begin(input: readonly object[], fields = {}) {
        await parents.enqueue({ work: "parent", id: "p", input, ...fields });
        await run(parents);
        await parts.send("p", "approval", "yes");
      }
      return { parents, parts, ran, open, run, begin };
    }

    it.each(["previous", "current"] as const)(
      "started workers run each child once and count it, on tables of the %s release",
      async (creator) => {
        const { parents, parts, ran } = await setUp({
          creator: releases[creator],
          isRealTime: true,
        });
        for (const worker of [parts, parents]) await worker.start();
        const ids = Array.from({ length: 20 }, (_, i) => `p${i}`);
        await parents.enqueueMany(ids.map((id) => ({ work: "parent", id, input: [{}, {}, {}] })));
        for (const id of ids) await parts.send(id, "approval", id);
        const results = () => Promise.all(ids.map(async (id) => (await parts.job(id))?.result));
        await expect.poll(results, WAIT).toEqual(ids.map((id) => [0, 1, 2, id]));
        expect([ran.length, new Set(ran).size]).toEqual([60, 60]);
        for (const worker of [parts, parents]) {
          expect(await worker.counts()).toMatchObject({
            parent: { pending: 0, running: 0, succeeded: 20 },
            part: { pending: 0, running: 0, succeeded: 60 },
          });
        }
      },
    );

    it.each([
      ["fails", { input: "bad" }, "failed"],
      ["passes its deadline", { work: "other", activeDeadlineSeconds: 30 }, "failed"],
      ["is cancelled", { work: "other" }, "cancelled"],
    ])("the parent wakes when the last child %s", async (_, fields, status) => {
      const { parents, parts, run, begin } = await setUp();
      await begin([{}, { id: "last", delaySeconds: 10, ...fields }]);
      await run(parts);
      expect(await run(parents)).toMatchObject({ status: "pending" });
      if (status === "cancelled") await parts.cancel("last");
      await run(parts, 60);
      expect(await parts.job("last")).toMatchObject({ status });
      expect(await run(parents)).toMatchObject({ result: [0, status, "yes"] });
    });

    it("cancelling the parent cancels its children", async () => {
      const { parents, parts, run, begin } = await setUp();
      await begin([{ id: "c", work: "other" }]);
      await parts.cancel("p");
      await run(parents);
      expect(await parts.job("c")).toMatchObject({ status: "cancelled" });
    });

    it("a waiting parent resumes on the other release, and runs no child again", async () => {
      const { parents, parts, ran, open, run, begin } = await setUp();
      await begin([{}]);
      await parents.stop();
      await run(parts);
      expect(await run(await open(releases[ofParts], { parent }))).toMatchObject({
        result: [0, "yes"],
      });
      expect(ran).toHaveLength(1);
    });

    it("a race keeps its winner on the other release", async () => {
      const { parents, parts, open, run } = await setUp();
      const day = { timeoutSeconds: 86_400 };
      const racer = {
        async handler({ children, receive }: HandlerContext) {
          const slow = children("parts", [{ work: "part", input: 0, delaySeconds: 60 }]);
          const winner = await Promise.race([slow, receive("no", day), receive("yes", day)]);
          await slow;
          await receive("close", day);
          return winner;
        },
      };
      await parents.enqueue({ work: "racer", id: "p" });
      const first = await open(releases[ofParents], { racer });
      await parts.send("p", "yes", "yes");
      await run(first);
      await run(parts, 60);
      await run(first);
      for (const name of ["no", "close"]) await parts.send("p", name, name);
      expect(await run(await open(releases[ofParts], { racer }))).toMatchObject({ result: "yes" });
    });

    it("a child outlives its TTL until its parent has ended", async () => {
      const { parents, parts, run, begin } = await setUp();
      const expiring = [0, 1].map((ttl) => ({ id: `c${ttl}`, ttlSecondsAfterFinished: ttl }));
      await begin(expiring);
      await run(parts);
      await run(parts, 600);
      await run(parts, 7_200);
      expect(await parts.enqueue({ work: "part", id: "c1" })).toMatchObject({ isNew: false });
      expect(await run(parents)).toMatchObject({ result: [0, 1, "yes"] });
      await run(parts, 3_600);
      expect([await parts.job("c0"), await parts.job("c1")]).toEqual([undefined, undefined]);
    });

    it.each([
      ["Fail", "succeeded", "succeeded"],
      ["Fail", "failed", "failed"],
      ["Continue", "failed", "succeeded"],
    ] as const)(
      "with onDependencyFailure %s, a dependency that has %s leaves the Job %s",
      async (onDependencyFailure, input, status) => {
        const { parents, parts, run } = await setUp();
        await parents.enqueue({ work: "part", id: "first", input: input === "failed" ? "bad" : 1 });
        await parents.enqueue({ work: "part", id: "p", after: ["first"], onDependencyFailure });
        await run(parts);
        expect(await run(parts)).toMatchObject({ status });
      },
    );
  },
);
