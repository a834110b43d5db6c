import { describe, expect, it, onTestFinished } from "vitest";
import {
  type CronJob,
  createScheduler,
  type JobContext,
  type SchedulerEvent,
} from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import type { StoreAt } from "./flow.ts";

const hour = (count: number): number => Date.UTC(2026, 9, 13, count);
export const owner = { owner: "shop" };
export const hourly = (name: string, key?: string): CronJob => ({
  name,
  key,
  schedule: "0 * * * *",
  jobTemplate: { work: "note", input: key ?? name },
});

function setUp(storeAt?: StoreAt) {
  let now = hour(0);
  const seen: string[] = [];
  const events: SchedulerEvent[] = [];
  const note = ({ input, scheduledAt }: JobContext) =>
    seen.push(`${input}@${scheduledAt?.getUTCHours()}`);
  const settings = { work: { note }, onEvent: (event: SchedulerEvent) => events.push(event) };
  const real = storeAt && createScheduler({ ...settings, store: storeAt(() => now) });
  const test = createTestScheduler({ ...settings, now });
  onTestFinished(() => real?.stop());
  const scheduler = real ?? test;
  return {
    scheduler,
    events,
    names: async () => (await scheduler.schedules()).map(({ name }) => name),
    /** Returns the runs since the last call. */
    async runAt(hours: number) {
      now = hour(hours);
      await (real ? real.runDue() : test.runUntil(now));
      return seen.splice(0).sort().join(" ");
    },
  };
}

/** Keys on a store, or without one on the test scheduler. */
export function keysContract(name: string, storeAt?: StoreAt): void {
  describe(`schedule keys on ${name}`, () => {
    it("each key has its own runs, whose ids never change", async () => {
      const { scheduler, runAt, events } = setUp(storeAt);
      for (const key of [undefined, "a", "A"]) await scheduler.apply(hourly("digest", key));
      expect(await runAt(1)).toBe("A@1 a@1 digest@1");
      expect(await scheduler.runs({ schedule: "digest" })).toMatchObject([
        { jobId: "digest-202610130100" },
      ]);
      const run = { schedule: "digest", key: "a", jobId: "digest-kf9414a8d0d22ff34-202610130100" };
      expect(await scheduler.runs({ schedule: "digest", key: "a" })).toMatchObject([run]);
      expect(events).toContainEqual(expect.objectContaining(run));
    });

    it("every call affects only the schedule with its key", async () => {
      const { scheduler, runAt } = setUp(storeAt);
      const name = "n".repeat(40);
      for (const key of ["a", "b"]) await scheduler.apply(hourly(name, key));
      const a = { key: "a" };
      await scheduler.suspend(name, a);
      expect(await runAt(1)).toBe("b@1");
      expect(await scheduler.why(name, a)).toContain("suspended");
      await scheduler.resume(name, a);
      const span = { ...a, from: hour(1), to: hour(1) };
      expect(await scheduler.withoutRun(name, span)).toHaveLength(1);
      await scheduler.backfill(name, span);
      await scheduler.rerun(await scheduler.trigger(name, a));
      expect(await runAt(1)).toBe("a@1 a@1 a@1");
      await scheduler.remove(name, a);
      expect(await runAt(2)).toBe("b@2");
      await expect(scheduler.trigger(name, a)).rejects.toThrow(`no schedule ${name} (a)`);
      await expect(scheduler.remove(name)).rejects.toMatchObject({ code: "notFound" });
    });

    it("lists by name in pages, and a listed schedule can be applied again", async () => {
      const { scheduler } = setUp(storeAt);
      const keys = ["a/b?c", "Žana 😀", `'"\\`, "x".repeat(200)];
      await scheduler.sync([hourly("other", "a"), ...keys.map((key) => hourly("d", key))], owner);
      const query = { namespace: "default", name: "d", limit: 3 };
      const first = await scheduler.schedules(query);
      const all = [...first, ...(await scheduler.schedules({ ...query, after: first[2]?.id }))];
      expect(all.map(({ key }) => key).sort()).toEqual(keys.sort());
      for (const { spec, jobTemplate, id = "", key } of all) {
        expect((await scheduler.apply({ ...spec, jobTemplate })).outcome).toBe("unchanged");
        expect(await scheduler.schedules({ name: "d", key })).toMatchObject([{ id }]);
        await expect(scheduler.apply(hourly(id))).rejects.toThrow("is the id of the schedule d");
      }
    });

    it("refuses an invalid key, and a key without a name", async () => {
      const { scheduler } = setUp(storeAt);
      for (const key of ["", "x".repeat(201), "\0", "\ud800", 7, null] as string[]) {
        await expect(scheduler.apply(hourly("d", key))).rejects.toThrow("1 to 200 characters");
        await expect(scheduler.remove("d", { key })).rejects.toMatchObject({
          code: "invalidArgument",
        });
      }
      await expect(scheduler.runs({ key: "a" })).rejects.toThrow("also pass schedule");
      await expect(scheduler.schedules({ key: "a" })).rejects.toThrow("also pass name");
    });
  });
}

export function syncContract(name: string, storeAt?: StoreAt): void {
  const [a, b, c] = [hourly("a"), hourly("b", "k"), hourly("c")];
  describe(`sync on ${name}`, () => {
    it("adopts what is listed, and removes only the owner's schedules in the namespace", async () => {
      const { scheduler, names } = setUp(storeAt);
      for (const one of [a, hourly("manual")]) await scheduler.apply(one);
      await scheduler.sync([c], { owner: "other" });
      await scheduler.sync([hourly("far")], { ...owner, namespace: "far" });
      expect(await scheduler.sync([a, b], owner)).toMatchObject({ created: 1, updated: 1 });
      expect(
        await scheduler.sync([{ ...a, jobTemplate: { work: "nope" } }, b], owner),
      ).toMatchObject({
        updated: 1,
        unchanged: 1,
        warnings: [{ code: "work.unknown", pointer: "/0/jobTemplate/work" }],
      });
      expect(await scheduler.sync([], owner)).toMatchObject({ removed: 2 });
      expect(await names()).toEqual(["c", "manual", "far"]);
    });

    it("changes nothing if anything is refused", async () => {
      const { scheduler, names } = setUp(storeAt);
      await scheduler.sync([a], owner);
      await scheduler.sync([c], { owner: "other" });
      const sync = (last: unknown) => expect(scheduler.sync([b, last as CronJob], owner)).rejects;
      await sync({ ...a, schedule: "0 24 * * *" }).toThrow('schedules[1], named "a"');
      await sync(undefined).toThrow("schedules[1]");
      await sync(b).toThrow("repeats schedules[0]");
      await sync(c).toThrow('belongs to the owner "other"');
      await expect(scheduler.sync([], {} as never)).rejects.toThrow("needs an owner");
      await expect(scheduler.sync(undefined as never, owner)).rejects.toThrow("takes a list");
      expect(await names()).toEqual(["a", "c"]);
    });

    it("a schedule that returns repeats no run, skips its absence and keeps its history", async () => {
      const { scheduler, runAt } = setUp(storeAt);
      await scheduler.sync([a, b, c], owner);
      await scheduler.suspend("c");
      const before = (await scheduler.schedules()).map(({ uid }) => ({ uid }));
      expect(await runAt(1)).toBe("a@1 k@1");
      await scheduler.sync([a], owner);
      expect(await runAt(2)).toBe("a@2");
      expect(await scheduler.sync([a, b, c], owner)).toMatchObject({ restored: 2, unchanged: 1 });
      expect(await runAt(3)).toBe("a@3 k@3");
      expect(await scheduler.schedules()).toMatchObject(before);
      const runs = await scheduler.runs({ schedule: "b", key: "k" });
      expect(runs.map(({ reason }) => reason)).toEqual(["due", "removed", "due"]);
    });

    it("restores nothing after `remove`, not even an earlier holder of the name", async () => {
      const { scheduler, runAt } = setUp(storeAt);
      await scheduler.sync([a], owner);
      await scheduler.sync([c], owner);
      await scheduler.apply(a);
      expect(await runAt(1)).toBe("a@1 c@1");
      for (const name of ["a", "c"]) await scheduler.remove(name);
      await runAt(2);
      expect(await scheduler.sync([a, c], owner)).toMatchObject({ created: 2 });
      expect(await runAt(3)).toBe("a@3 c@3");
    });

    it("concurrent calls leave exactly one of their lists", async () => {
      const { scheduler, names } = setUp(storeAt);
      await Promise.all([..."abcdef"].map((name) => scheduler.sync([hourly(name)], owner)));
      expect(await names()).toHaveLength(1);
    });
  });
}

/** Syncs the same `count` schedules twice to SQLite. */
export async function expectUnchangedSyncToWriteNothing(count: number): Promise<void> {
  const store = sqliteStore(":memory:");
  const scheduler = createScheduler({ store });
  onTestFinished(() => scheduler.stop());
  const changes = () => store.database?.exec("select total_changes()", []);
  const list = Array.from({ length: count }, (_, i) => hourly("digest", `${i}`));
  await scheduler.sync(list, owner);
  const before = await changes();
  expect(await scheduler.sync(list, owner)).toMatchObject({ unchanged: count });
  expect(await changes()).toEqual(before);
}
