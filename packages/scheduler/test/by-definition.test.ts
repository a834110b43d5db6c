import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import {
  defineWork,
  type HandlerContext,
  type JobContext,
  type JobHandlers,
  type WorkDefinition,
} from "../src/index.ts";
import { createTestScheduler } from "../src/testing.ts";

const now = "2027-03-01T00:00Z";
const render = defineWork({
  input: z.object({ page: z.number() }),
  handler: ({ input }) => `page ${input.page}`,
});
const count = defineWork({ handler: ({ input }: JobContext<string>) => input.length });
const ping = defineWork({ handler() {} });

it("a parent gets the typed results of its children, and a message", async () => {
  const publish = defineWork({
    input: z.object({ pages: z.array(z.number()) }),
    async handler({ input, children, step, receive }) {
      const jobs = input.pages.map((page) => ({ work: render, input: { page } }));
      const pages = await children("render", jobs);
      const url = await step("merge", () => pages.map(({ result }) => result.toUpperCase()).join());
      const approval = await receive<{ by: string }>("approval", { timeoutSeconds: 86_400 });
      return { url, approvedBy: approval?.by };
    },
  });
  const test = createTestScheduler({ now, work: { render, publish } });
  const { id } = await test.enqueue({ work: publish, input: { pages: [1, 2] } });
  await test.send(id, "approval", { by: "editor" });
  const { result } = await test.waitFor(id);
  expect([result?.url, result?.approvedBy]).toEqual(["PAGE 1,PAGE 2", "editor"]);
});

it("each child's definition types its input and its result", () => {
  expectTypeOf(async ({ children, enqueue, enqueueMany }: HandlerContext, names: string[]) => {
    const [page, length, other] = await children("mixed", [
      { work: render, input: { page: 1 } },
      { work: count, input: "a", priority: 1 },
      { work: "of-another-service", input: 1 },
    ]);
    expectTypeOf([page.result, length.result, other.result] as const).toEqualTypeOf<
      readonly [string, number, unknown]
    >();
    await children("spread", [{ work: ping }, ...names.map((input) => ({ work: count, input }))]);
    await children(
      "either",
      names.map((input) => (input ? { work: count, input } : { work: render, input: { page: 1 } })),
    );
    // @ts-expect-error the page is a number
    await children("wrong", [{ work: render, input: { page: "1" } }]);
    // @ts-expect-error the input is missing
    await enqueue({ work: count });
    // @ts-expect-error the input belongs to the other definition
    await enqueueMany([{ work: ping }, { work: render, input: "a" }]);
    // @ts-expect-error no such field
    await enqueueMany([{ work: ping, priorty: 1 }]);
    await enqueueMany([{ work: ping, backoff: { kind: "Constant", delaySeconds: 1 } }]);
    const [one] = await children("all", [{ work: count, input: "a" }], { onFailure: "Continue" });
    expectTypeOf(one.result).toEqualTypeOf<number | undefined>();
    return one.status === "succeeded" ? one.result : one.error.message;
  }).returns.resolves.toEqualTypeOf<number | string>();
});

it("the scheduler checks the input of a definition", () => {
  const test = createTestScheduler({ now, work: { count, ping } });
  const hourly = { name: "hourly", schedule: "0 * * * *" };
  const backoff = { kind: "Constant", delaySeconds: 1 } as const;
  expectTypeOf(async () => {
    await test.enqueueMany([{ work: ping, backoff: { kind: "Constant", delaySeconds: 1 } }]);
    await test.enqueueMany(["a", "b"].map((input) => ({ work: count, input, backoff })));
    // @ts-expect-error the handler takes a string
    await test.enqueue({ work: count, input: 1 });
    // @ts-expect-error the input is missing
    await test.enqueueMany([{ work: count }]);
    // @ts-expect-error no such handler
    await test.enqueueMany([{ work: ping }, { work: "pong" }]);
    // @ts-expect-error the handler takes a string
    await test.apply({ ...hourly, jobTemplate: { work: count, input: 1 } });
    // @ts-expect-error the handler takes a string
    await test.sync([{ ...hourly, jobTemplate: { work: count, input: 1 } }], { owner: "shop" });
    // @ts-expect-error no such field
    await test.sync([{ ...hourly, jobTemplate: { work: "ping" }, timezon: "" }], { owner: "shop" });
    // @ts-expect-error neither a name nor a definition
    await test.jobs({ work: {} });
    return (await test.waitFor((await test.enqueue({ work: count, input: "a" })).id)).result;
  }).returns.resolves.toEqualTypeOf<number | undefined>();
});

it("a handler enqueues itself and others without a circular type", async () => {
  const seen: number[] = [];
  const countdown = defineWork({
    async handler({ input, enqueue }: HandlerContext<number>) {
      seen.push(input);
      if (input > 0) await enqueue({ work: countdown, input: input - 1 });
    },
  });
  const sum: WorkDefinition<number, Promise<number>> = defineWork({
    async handler({ input, children }: HandlerContext<number>) {
      const parts = await children("rest", input > 0 ? [{ work: sum, input: input - 1 }] : []);
      return parts.reduce((total, { result }) => total + result, input);
    },
  });
  const test = createTestScheduler({
    now,
    work: { countdown, sum, start: ({ enqueue }) => enqueue({ work: countdown, input: 2 }) },
  });
  await test.enqueue({ work: "start" });
  const { id } = await test.enqueue({ work: sum, input: 3 });
  expect([(await test.waitFor(id)).result, seen]).toEqual([6, [2, 1, 0]]);
});

it("a test can call any handler with a JobContext", () => {
  const work = {
    a: ({ input }) => input,
    b: { handler: ({ input }) => input },
  } satisfies JobHandlers;
  const context = { input: "abc" } as JobContext<string>;
  expect([work.a(context), work.b.handler(context), count.handler(context)]).toEqual([
    "abc",
    "abc",
    3,
  ]);
});

it("every call that takes a handler's name takes its definition", async () => {
  const test = createTestScheduler({ now, work: { count, ping: { ...ping, queue: "count" } } });
  const hourly = { name: "hourly", schedule: "0 * * * *" };
  await test.apply({ ...hourly, jobTemplate: { work: count, input: "a" } });
  await test.sync([{ ...hourly, name: "other", jobTemplate: { work: ping } }], { owner: "shop" });
  await test.pauseWork(count);
  await test.setLimits(count, { concurrency: { global: 1 } });
  await test.enqueueMany([{ work: count, input: "b", delaySeconds: 9_000 }, { work: "ping" }]);
  await test.runUntil("2027-03-01T01:00Z");
  expect((await test.jobs({ work: count, status: "pending" })).items).toHaveLength(2);
  expect(await test.cancelMany({ work: ping })).toEqual({ count: 2 });
  expect(await test.promoteMany({ work: count })).toEqual({ count: 1 });
  await test.resumeWork(count);
  await test.runDue();
  expect(await test.retryMany({ work: count })).toEqual({ count: 0 });
  expect(await test.deleteMany({ work: count, status: "succeeded" })).toEqual({ count: 2 });
});

it("a definition without exactly one name is refused with its place", async () => {
  const parent = defineWork({
    handler: ({ children }) => children("parts", [{ work: "a" }, { work: count, input: "a" }]),
  });
  const test = createTestScheduler({ now, work: { a: ping, b: ping, parent } });
  await expect(test.enqueue({ work: ping })).rejects.toThrow("has the names a and b");
  await expect(test.enqueueMany([{ work: parent }, { work: count, input: "a" }])).rejects.toThrow(
    "jobs[1].work: this scheduler does not have that definition",
  );
  const { id } = await test.enqueue({ work: parent });
  expect((await test.waitFor(id)).message).toContain("jobs[1].work: this scheduler does not have");
  expect((await test.jobs()).items).toHaveLength(1);
});
