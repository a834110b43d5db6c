import { expect, it } from "vitest";
import { createTestScheduler } from "../../src/testing.ts";

const now = "2026-03-02T09:00Z";

it("retries yesterday's failures in one call", async () => {
  const test = createTestScheduler({
    now,
    work: { mail: () => Promise.reject(new Error("down")) },
  });
  for (const id of ["02", "03", "04"])
    await test.enqueue({ work: "mail", id, backoffLimit: 0, startAt: `2026-03-${id}T12:00Z` });
  await test.runUntil("2026-03-04T15:00Z");
  expect(await test.retryMany({ since: "2026-03-03T00:00Z", until: "2026-03-04T00:00Z" })).toEqual({
    count: 1,
  });
  expect(test.events.at(-1)).toMatchObject({ type: "job.reopened", jobId: "03" });
});

it("the deadline of a retry excludes the Job's original delay", async () => {
  const test = createTestScheduler({ now });
  const { id } = await test.enqueue({
    work: "mail",
    startAt: "2026-03-02T10:00Z",
    activeDeadlineSeconds: 60,
  });
  await test.runUntil("2026-03-02T11:00Z");
  await test.retry(id);
  await test.runUntil("2026-03-02T13:00Z");
  expect((await test.job(id))?.endedAt).toEqual(new Date("2026-03-02T11:01Z"));
});

it.each(["Forbid", "Supersede"] as const)(
  "under %s a held retry gets its whole deadline",
  async (concurrencyPolicy) => {
    const test = createTestScheduler({ now });
    const jobTemplate = { work: "mail", activeDeadlineSeconds: 600 };
    await test.apply({ name: "hourly", schedule: "30 * * * *", concurrencyPolicy, jobTemplate });
    await test.runUntil("2026-03-02T11:15Z");
    await test.retryMany({});
    await test.runUntil("2026-03-02T11:36Z");
    const { items } = await test.jobs({ status: "failed" });
    expect(items.map(({ endedAt }) => endedAt?.toISOString().slice(11, 16))).toEqual([
      "11:35",
      "11:25",
    ]);
  },
);

it.each([
  ["jobs", [{ limit: 0 }], "limit"],
  ["jobs", [{ status: "queued" }], "pending"],
  ["jobs", [{ cursor: "abc" }], "cursor of the previous page"],
  ["jobs", [{ search: "\0" }], "search"],
  ["jobs", [{ since: "2026-03-03T00:00Z", until: now }], "swap them"],
  ["counts", [{ work: "mail" }], "work"],
  ["retry", [7], "id of a Job"],
  ["retryMany", [{ status: "cancelled" }], "failed"],
  ["cancelMany", [], "needs a filter"],
  ["cancelMany", [null], "invalid filter"],
  ["cancelMany", [[]], "invalid filter"],
  ["cancelMany", [{ group: "" }], "group"],
  ["cancelMany", [{ group: null }], "group"],
  ["cancelMany", [{ wrok: "mail" }], "wrok"],
  ["cancelMany", [{ limit: 1 }], "limit"],
  ["cancelMany", [{ dryRun: "true" }], "dryRun"],
  ["cancelMany", [{}, { dryRun: true }], "put dryRun in the filter"],
] as const)("%s refuses %j", async (call, args, text) => {
  const test = createTestScheduler({ now });
  await test.enqueue({ work: "mail" });
  await expect(Reflect.apply(test[call], test, args)).rejects.toMatchObject({
    code: "invalidArgument",
    message: expect.stringContaining(text),
  });
  expect((await test.counts()).mail?.pending).toBe(1);
});
