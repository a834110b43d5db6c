import { expect, it } from "vitest";
import type { JobContext } from "../src/index.ts";
import { createTestScheduler } from "../src/testing.ts";
import { computedTimesContract, hostOf, START } from "./contracts/computed-times.ts";
import { nextDueContract } from "./contracts/next-due.ts";
import { memoryStore, sqliteStore } from "./support/internal-stores.ts";
import { useVirtualTime } from "./support/virtual-time.ts";

useVirtualTime();

for (const contract of [computedTimesContract, nextDueContract]) {
  contract("SQLite", (now) => sqliteStore(":memory:", { now }));
}

it.each([Number.NaN, Infinity, -Infinity, "-5", null, new Date(0), START / 1000] as never[])(
  "refuses %s as a duration, and names the option",
  async (wrong) => {
    const { scheduler } = hostOf(memoryStore, ({ snooze }: JobContext) =>
      snooze({ seconds: wrong }),
    );
    const enqueue = (fields: object) => scheduler.enqueue({ work: "a", ...fields });
    const { id } = await enqueue({});
    for (const [option, call] of Object.entries({
      delaySeconds: enqueue,
      // In a Job's policy, null counts as absent.
      ...(wrong !== null && {
        activeDeadlineSeconds: enqueue,
        attemptDeadlineSeconds: enqueue,
        ttlSecondsAfterFinished: enqueue,
      }),
      seconds: (fields: object) => enqueue({ debounce: { key: "k", ...fields } }),
      timeoutSeconds: (fields: object) => scheduler.waitFor(id, fields),
      maxSeconds: scheduler.runDue,
      drainSeconds: scheduler.stop,
    })) {
      await expect(call({ [option]: wrong })).rejects.toThrow(option);
    }
    await scheduler.runDue();
    expect((await scheduler.job(id))?.message).toContain("/seconds");
  },
);

it.each(["work/a/pause", "suspend-all"])("refuses an operator's past time in %s", async (path) => {
  const { scheduler } = hostOf(memoryStore, undefined, {}, { authorize: () => true });
  const init = { method: "POST", headers: { "content-type": "application/json" } };
  const url = `http://localhost/api/${path}?until=2020-01-01T00:00Z`;
  const response = await scheduler.handler(new Request(url, init));
  expect(await response.text()).toContain("in the future");
});

it("refuses a deadline that would fail every run of a schedule", async () => {
  const jobTemplate = { work: "a", activeDeadlineSeconds: -0.5 };
  const applied = hostOf(memoryStore).scheduler.apply({ name: "s", everySeconds: 5, jobTemplate });
  await expect(applied).rejects.toThrow(/activeDeadlineSeconds.*-0\.5/s);
});

it("a test scheduler takes computed times, and says when work is next due", async () => {
  const test = createTestScheduler({ now: 0, work: { a() {} } });
  const { id } = await test.enqueue({ work: "a", delaySeconds: 2.007 });
  await test.enqueue({ work: "a", activeDeadlineSeconds: -1 });
  await expect(test.waitFor(id, { timeoutSeconds: -5 })).rejects.toMatchObject({ code: "timeout" });
  expect(test.now).toEqual(new Date(0));
  expect((await test.runDue({ maxSeconds: -1 })).timedOut).toBe(true);
  await test.enqueue({ work: "a", delaySeconds: 0.0004 });
  expect((await test.runDue()).nextDueAt).toEqual(new Date(1));
  await test.runUntil(1);
  expect((await test.runDue()).nextDueAt).toEqual(new Date(2007));
  await test.runUntil(2007.5);
  expect(await test.counts()).toMatchObject({ a: { succeeded: 2, failed: 1 } });
  expect(await test.runDue()).not.toHaveProperty("nextDueAt");
});

it("the result of runDue is a plain object, which keeps nextDueAt when it is copied", async () => {
  const { scheduler } = hostOf(memoryStore);
  await scheduler.enqueue({ work: "a", delaySeconds: 1 });
  const result = await scheduler.runDue();
  const nextDueAt = new Date("2027-01-04T00:00:01Z");
  expect({ ...result }).toStrictEqual({ count: 0, timedOut: false, nextDueAt });
});

it("a timeout of 0 is refused, because it is often meant as none", async () => {
  const test = createTestScheduler({ now: "2027-03-01T00:00Z", work: { a() {} } });
  await expect(test.enqueue({ work: "a", attemptDeadlineSeconds: 0 })).rejects.toThrow(/left out/);
});

it("a Job that is enqueued past its deadline holds no unique key", async () => {
  const test = createTestScheduler({ now: "2027-03-01T00:00Z", work: { a() {} } });
  await test.enqueue({ work: "a", unique: "key", activeDeadlineSeconds: -5 });
  expect(await test.enqueue({ work: "a", unique: "key" })).toMatchObject({ isNew: true });
});
