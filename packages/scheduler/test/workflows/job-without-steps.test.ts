import { expect, expectTypeOf, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const agent = defineWork({
  async handler({ step, children, progress, log }: HandlerContext) {
    await step("model", () => "plan");
    await children("tools", [{ work: "tool" }, { work: "tool", id: "second" }]);
    progress({ turn: 1 });
    log("done");
    return { answer: 42 };
  },
});

async function finishedAgent() {
  const test = createTestScheduler({ now: "2026-10-13T12:00Z", work: { agent, tool() {} } });
  await test.enqueue({ work: agent, id: "a" });
  await test.send("a", "unread", 1);
  await test.waitFor("a");
  return test;
}

it("steps: false leaves out the steps, and nothing else", async () => {
  const test = await finishedAgent();
  const { steps, ...rest } = (await test.job("a", { steps: true })) ?? {};
  expect(steps).toHaveLength(2);
  expect(rest).toMatchObject({ progress: { turn: 1 }, children: { total: 2 }, logs: [{}] });
  expect(await test.job("a", { steps: false })).toStrictEqual(rest);
  expect(await test.job("a", { work: agent, steps: false })).toStrictEqual(rest);
  expect(await test.job("second", { steps: false })).toStrictEqual(await test.job("second"));
  expect(await test.job("second", { work: agent, steps: false })).toBeUndefined();
});

it("steps: false counts only the children that are still stored", async () => {
  const test = await finishedAgent();
  await test.delete("second");
  const counts = { succeeded: 1, failed: 0, cancelled: 0, unfinished: 0 };
  expect((await test.job("a"))?.children).toEqual({ ...counts, total: 2, deleted: 1 });
  expect((await test.job("a", { steps: false }))?.children).toEqual({ ...counts, total: 1 });
});

it("the result of steps: false has no steps in its type, and keeps a typed result", async () => {
  const test = await finishedAgent();
  expectTypeOf(await test.job("a", { steps: false }))
    .exclude<undefined>()
    .not.toHaveProperty("steps");
  const typed = await test.job("a", { work: agent, steps: false });
  expectTypeOf(typed).exclude<undefined>().not.toHaveProperty("steps");
  expectTypeOf(typed?.result?.answer).toEqualTypeOf<number | undefined>();
  const either = await test.job("a", { steps: Math.random() > 0.5 });
  expectTypeOf(either).exclude<undefined>().toHaveProperty("steps");
  // @ts-expect-error: the option is a boolean
  await expect(test.job("a", { steps: 10 })).rejects.toThrow(/steps/);
});
