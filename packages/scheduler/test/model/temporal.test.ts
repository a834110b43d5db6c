import { describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import type { HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { schedulerOf } from "../support/one-handler.ts";

const NOW = Temporal.ZonedDateTime.from("2027-03-01T12:00[Europe/Berlin]");
const HOUR = 3_600_000;

describe.each([
  ["an Instant", (hours: number) => NOW.add({ hours }).toInstant()],
  ["a ZonedDateTime", (hours: number) => NOW.add({ hours })],
])("%s", (_, after) => {
  const dateAfter = (hours: number) => new Date(NOW.epochMilliseconds + hours * HOUR);
  function open() {
    const ran: unknown[] = [];
    const note = ({ scheduledAt }: HandlerContext) => void ran.push(scheduledAt ?? "job");
    const late = ({ step }: HandlerContext) => step("a", () => {}, { startAt: after(3) });
    return { ran, test: createTestScheduler({ now: after(0), work: { note, late } }) };
  }

  it("is a time for Jobs, steps, pauses and filters", async () => {
    const { test } = open();
    const { id } = await test.enqueue({ work: "note", startAt: after(1) });
    expect((await test.job(id))?.dueAt).toEqual(dateAfter(1));
    await test.reschedule(id, { startAt: after(2) });
    await test.pauseWork("note", { until: after(4) });
    const late = await test.enqueue({ work: "late" });
    await test.runUntil(after(5));
    expect((await test.job(id))?.endedAt).toEqual(dateAfter(4));
    expect((await test.job(late.id))?.endedAt).toEqual(dateAfter(3));
    expect((await test.jobs({ since: after(-1), until: after(6) })).items).toHaveLength(2);
    expect((await test.jobs({ since: after(5) })).items).toEqual([]);
  });

  it("is a time for schedules", async () => {
    const { test, ran } = open();
    const hourly = { name: "a", schedule: "0 * * * *", jobTemplate: { work: "note" } };
    const bounds = { startAt: after(2), endAt: after(3) };
    await test.apply({ ...hourly, ...bounds });
    await test.runUntil(after(5));
    expect(ran).toEqual([dateAfter(2), dateAfter(3)]);
    expect(await test.why("a", { at: after(2) })).toEqual(
      await test.why("a", { at: dateAfter(2) }),
    );
    await test.sync([{ ...hourly, name: "b", startAt: after(-9) }], { owner: "shop" });
    await test.backfill("b", { from: after(-2), to: after(-2) });
    await test.runDue();
    expect(ran).toContainEqual(dateAfter(-2));
  });
});

it("a PlainDateTime is refused as a time, with what to pass", async () => {
  const { test } = schedulerOf(() => {});
  const job = { work: "a", startAt: NOW.toPlainDateTime() as never } as const;
  await expect(test.enqueue(job)).rejects.toThrow("pass an Instant or ZonedDateTime");
});

it("a step's Temporal values and bigints keep their types", async () => {
  const value = { at: NOW, wait: Temporal.Duration.from("PT1H"), count: 1n };
  const { run } = schedulerOf(async ({ step }) => {
    const copy = await step("a", () => value);
    expectTypeOf(copy).toEqualTypeOf(value);
    return copy.at.add(copy.wait).hour + Number(copy.count);
  });
  expect((await run()).result).toBe(14);
});

it("a runtime without Temporal never takes such a value for a string", async () => {
  const { run } = schedulerOf(({ input }) => Object(input).at.epochMilliseconds);
  vi.stubGlobal("Temporal", undefined);
  onTestFinished(() => void vi.unstubAllGlobals());
  expect((await run({ at: NOW })).message).toContain("define Temporal globally");
});

it("children with such inputs are recognized in a replay, also after a deploy", async () => {
  let replays = 0;
  const { run } = schedulerOf(async ({ children, step, input }) => {
    if (input) return Object(input).id * 2n;
    const ids = replays++ === 0 ? [1n, 2n] : [2n, 1n];
    const more = replays > 2 && { version: 2 };
    const jobs = ids.map((id) => ({ work: "a", input: { id, at: NOW, ...more } }));
    const outcomes = await children("all", jobs);
    await step("wait", () => {}, { delaySeconds: 1 });
    return outcomes.map(({ result }) => result);
  });
  expect([(await run()).result, replays]).toEqual([[4n, 2n], 3]);
});

it("the dashboard shows such values as text", async () => {
  const value = { id: 2n ** 64n, at: NOW };
  const a = async ({ step, progress }: HandlerContext) => {
    progress(value);
    return step("a", () => value);
  };
  const { scheduler, get } = await serviceOn(memoryStore, { work: { a } });
  const { id } = await scheduler.enqueue({ work: "a", input: value });
  await scheduler.runDue();
  await scheduler.apply({
    name: "b",
    schedule: "0 * * * *",
    jobTemplate: { work: "a", input: value },
  });
  const shown = { id: "18446744073709551616", at: `${NOW}` };
  const page = { result: shown, progress: shown, steps: [{ result: shown }] };
  expect(await get(`queue/jobs/${id}`)).toMatchObject(page);
  expect(JSON.stringify(await get("queue/jobs"))).toContain(shown.id);
  expect(JSON.stringify(await get("schedules/b"))).toContain('"b"');
});
