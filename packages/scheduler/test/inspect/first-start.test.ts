import { expect, it } from "vitest";
import { type HandlerContext, RateLimitError } from "../../src/index.ts";
import { START, serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";

const FIRST = new Date(START + 60_000);

it.each<[string, (context: HandlerContext) => unknown]>([
  ["a message", ({ receive }) => receive("go", { timeoutSeconds: 60 })],
  ["a snooze", ({ snooze }) => snooze({ seconds: 60 })],
  ["a rate limit", () => Promise.reject(new RateLimitError({ seconds: 60 }))],
])("every view shows a run's first start, during and after a wait for %s", async (_, wait) => {
  let runs = 0;
  const report = (context: HandlerContext): unknown => (++runs === 1 ? wait(context) : undefined);
  const { scheduler, clock, get } = await serviceOn(memoryStore, { work: { report } });
  await scheduler.apply({ name: "daily", schedule: "1 12 * * *", jobTemplate: { work: "report" } });
  for (const [seconds, status] of [
    [60, "pending"],
    [600, "succeeded"],
  ] as const) {
    clock.now += seconds * 1000;
    await scheduler.runDue();
    const [run] = await scheduler.runs();
    const id = run?.jobId as string;
    const views = [run, await scheduler.job(id), (await scheduler.jobs()).items[0]];
    expect(views).toMatchObject(Array(3).fill({ status, startedAt: FIRST }));
    const startedAt = FIRST.toISOString();
    const list = [status === "pending" ? {} : { startedAt }];
    expect(await get(`queue/jobs/${id}`)).toMatchObject({ startedAt, list });
  }
});
