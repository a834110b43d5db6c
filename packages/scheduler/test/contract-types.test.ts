import { expectTypeOf, it } from "vitest";
import { z } from "zod";
import {
  type ContextOf,
  createScheduler,
  defineWork,
  type HandlerContext,
  type JobContext,
  type JobHandlers,
  type SchedulerCalls,
  type WorkDefinition,
} from "../src/index.ts";
import { createTestScheduler, memoryStore } from "../src/testing.ts";

const refund = defineWork({
  input: z.object({ invoiceId: z.number() }),
  result: z.object({ cents: z.number() }),
  progress: z.object({ done: z.number(), total: z.number() }),
  messages: { approval: z.object({ by: z.string(), at: z.coerce.date().optional() }) },
  defaults: { backoffLimit: 5 },
});
const ping = defineWork({});
const web = createScheduler({ store: memoryStore(Date.now), work: { refund, ping } });
const input = { invoiceId: 7 };
const DAY = { timeoutSeconds: 86_400 };

it("a contract types what a web process does with its Jobs", () => {
  expectTypeOf(async (anyId: string) => {
    const { id } = await web.enqueue({ work: refund, input });
    await web.enqueue({ work: "refund", input });
    await web.enqueue({ work: ping });
    await web.send(id, "approval", { by: "editor" }, { work: refund });
    await web.send(id, "anything", 1, { work: ping });
    await web.send(id, "anything", 1);
    await web.jobs({ work: refund });
    await web.pauseWork(refund);
    // @ts-expect-error the id is a number
    await web.enqueue({ work: refund, input: { invoiceId: "7" } });
    // @ts-expect-error the same by name
    await web.enqueue({ work: "refund", input: { invoiceId: "7" } });
    // @ts-expect-error no such message
    await web.send(id, "aproval", { by: "editor" }, { work: refund });
    // @ts-expect-error the editor is a string
    await web.send(id, "approval", { by: 1 }, { work: refund });
    // @ts-expect-error a contract has no handler
    refund.handler;
    expectTypeOf((await web.job(id))?.progress).toEqualTypeOf<unknown>();
    const job = await web.job(anyId, { work: refund });
    return [job?.result?.cents, job?.progress?.done, (await web.waitFor(id)).result?.cents];
  }).returns.resolves.toEqualTypeOf<(number | undefined)[]>();
});

it("a contract types its handler", () => {
  const log = (context: JobContext): void => context.log("a helper takes the context");
  const work = defineWork({
    ...refund,
    rateLimit: { starts: 1, perSeconds: 1 },
    async handler(context) {
      const { input, receive, progress, snooze } = context;
      log(context);
      progress({ done: 0, total: input.invoiceId });
      // @ts-expect-error the total is missing
      progress({ done: 0 });
      // @ts-expect-error no such message
      await receive("aproval", DAY);
      const approval = await receive("approval", DAY);
      expectTypeOf(approval?.at).toEqualTypeOf<Date | undefined>();
      return approval ? { cents: approval.by.length } : snooze({ seconds: 1 });
    },
  });
  // @ts-expect-error the cents are a number
  defineWork({ ...refund, handler: async () => ({ cents: "1" }) });
  // @ts-expect-error no such field
  defineWork({ input: z.string(), mesages: {} });
  const elsewhere = async ({ receive }: ContextOf<typeof refund>) => ({
    cents: (await receive("approval", DAY))?.by.length ?? 0,
  });
  defineWork({ ...refund, handler: elsewhere });
  const test = createTestScheduler({ now: "2027-03-01T00:00Z", work: { refund: work } });
  expectTypeOf(async () => {
    const { id } = await test.enqueue({ work: refund, input });
    await test.send(id, "approval", { by: "editor" }, { work });
    return [(await test.waitFor(id)).result, (await test.job(id, { work }))?.result];
  }).returns.resolves.toEqualTypeOf<({ cents: number } | undefined)[]>();
});

it("a handler returns the literals of its result's schema without a cast", () => {
  const state = z.enum(["paid", "denied"]);
  const pay = defineWork({ input: z.number(), result: z.object({ state, all: z.array(state) }) });
  defineWork({ ...pay, handler: ({ input }) => ({ state: input ? "paid" : "denied", all: [] }) });
  defineWork({
    ...pay,
    async handler({ input, snooze }) {
      if (input < 0) return snooze({ seconds: 1 });
      return { state: "paid", all: ["denied"] };
    },
  });
  defineWork({ result: state, handler: async ({ attempt }) => (attempt ? "paid" : "denied") });
  // @ts-expect-error no such state
  defineWork({ ...pay, handler: ({ input }) => ({ state: input ? "paid" : "lost", all: [] }) });
});

it("released programs still read the handlers of a record and of an argument", () => {
  expectTypeOf((work: JobHandlers, given: Parameters<typeof defineWork<string, number>>[0]) => [
    Object.values(work).map((one) => (typeof one === "function" ? one : one.handler)),
    (context: HandlerContext<string>): number => given.handler(context),
    (more: Omit<WorkDefinition<string>, "handler">) =>
      defineWork<string>({ ...more, handler() {} }),
  ]).toBeFunction();
});

it("without a schema for it, the handler types the result", () => {
  const length = defineWork({ input: z.string() });
  const work = defineWork({ ...length, handler: ({ input }) => input.length });
  expectTypeOf(work).toEqualTypeOf<WorkDefinition<string, number, string>>();
  expectTypeOf(defineWork({ ...work, queue: "other" })).toEqualTypeOf<typeof work>();
});

it("a contract types children and templates", () => {
  const hourly = { name: "hourly", schedule: "0 * * * *" };
  expectTypeOf(async ({ children }: HandlerContext, keys: string[]) => {
    await web.apply({ ...hourly, jobTemplate: { work: refund, input } });
    const good = keys.map((key) => ({ ...hourly, key, jobTemplate: { work: refund, input } }));
    await web.sync(good, { owner: "shop" });
    await web.enqueueMany(keys.map((id) => ({ id, work: refund, input })));
    // @ts-expect-error the input is missing
    await web.apply({ ...hourly, jobTemplate: { work: refund } });
    const bad = keys.map((key) => ({ ...hourly, jobTemplate: { work: refund, input: { key } } }));
    // @ts-expect-error the input has no invoiceId
    await web.sync(bad, { owner: "shop" });
    // @ts-expect-error the id is a number
    await web.enqueueMany(keys.map((invoiceId) => ({ work: refund, input: { invoiceId } })));
    const [child] = await children("refund", [{ work: refund, input }]);
    return child.result.cents;
  }).returns.resolves.toEqualTypeOf<number>();
});

it("SchedulerCalls takes either scheduler", () => {
  type Calls = SchedulerCalls<{ refund: typeof refund }>;
  const work = { refund: defineWork({ ...refund, handler: () => ({ cents: 1 }) }), ping };
  const either: Calls[] = [web, createTestScheduler({ now: "2027-03-01T00:00Z", work })];
  expectTypeOf(either).not.toBeAny();
});
