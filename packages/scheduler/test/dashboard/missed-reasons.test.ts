import { expect, it, onTestFinished } from "vitest";
import { createScheduler } from "../../src/index.ts";
import { interceptAll } from "../support/intercept.ts";
import { memoryStore } from "../support/internal-stores.ts";

const NOON = Date.parse("2026-10-13T12:00Z");
const MINUTE = 60_000;
const LATEST = "it was missed, and only the newest missed occurrence is started";
const NONE = "it was missed, and missed occurrences are not started";

/** Three schedules that have missed 12:01 to 12:04, in a store that has kept no evidence. */
async function afterOutage() {
  let now = NOON + 30_000;
  const memory = memoryStore(() => now);
  const reads = { schedules: 0 };
  const store = interceptAll(memory, (name, proceed) => {
    if (/^(list|load)Schedules$/.test(name)) reads.schedules += 1;
    return name === "listEvidence" ? Promise.resolve([]) : proceed();
  });
  const work = { report: () => undefined };
  const scheduler = createScheduler({ store, work, authorize: () => true, onEvent() {} });
  onTestFinished(() => scheduler.stop());
  const each = { schedule: "* * * * *", jobTemplate: { work: "report" } };
  await scheduler.apply({ ...each, name: "latest", missed: "Latest" });
  await scheduler.apply({ ...each, name: "sync", key: "a", missed: "Latest" });
  await scheduler.apply({ ...each, name: "sync", key: "b", missed: "None" });
  now = NOON + 5 * MINUTE;
  await scheduler.runDue();
  const get = async (path: string): Promise<unknown> =>
    (await scheduler.handler(new Request(`https://example.com/jobs/api/${path}`))).json();
  return { scheduler, get, reads };
}

it("words each missed run for its own schedule, with one read of the schedules", async () => {
  const { get, reads } = await afterOutage();
  reads.schedules = 0;
  const runs = (await get("runs?only=missed")) as { key?: string; why: string }[];
  const reasons = Object.fromEntries(runs.map(({ key = "plain", why }) => [key, why]));
  expect(reasons).toEqual({ plain: LATEST, a: LATEST, b: NONE });
  expect(reads.schedules).toBe(1);
});

it("words a missed mark of the timeline for missed: Latest", async () => {
  const { scheduler, get } = await afterOutage();
  const [{ uid = "" } = {}] = await scheduler.schedules({ name: "latest" });
  const [from, to] = [NOON, NOON + 10 * MINUTE].map((at) => new Date(at).toISOString());
  expect(await get(`strips?uid=${uid}&from=${from}&to=${to}&steps=10`)).toEqual({
    [uid]: expect.arrayContaining([expect.objectContaining({ kind: "expire", why: LATEST })]),
  });
});

it("words `why` for missed: Latest after the evidence is gone", async () => {
  const { scheduler } = await afterOutage();
  expect(await scheduler.why("latest", { at: NOON + MINUTE })).toContain(LATEST);
});
