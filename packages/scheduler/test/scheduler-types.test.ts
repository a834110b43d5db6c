import { expectTypeOf, it, vi } from "vitest";
import {
  createScheduler,
  type Handler,
  type Handlers,
  type JobCalls,
  type JobView,
  type Scheduler,
  type SchedulerOptions,
  type WorkContext,
} from "../src/index.ts";
import { createTestScheduler, memoryStore, type TestScheduler } from "../src/testing.ts";

// The type checker verifies these.

const store = memoryStore(Date.now);
const mail = (_: WorkContext<{ to: string }>) => {};

it("an inferred scheduler is a Scheduler", () => {
  const bare = createScheduler({ store });
  const inline = createScheduler({ store, work: { log: ({ input }) => input } });
  const typed = createScheduler({ store, work: { mail, ping() {} } });
  expectTypeOf(bare).toExtend<Scheduler>();
  expectTypeOf(inline).toExtend<Scheduler>();
  expectTypeOf(inline).toExtend<Scheduler<Handlers>>();
  expectTypeOf(typed).toExtend<Scheduler>();
  expectTypeOf(typed).toExtend<Scheduler<{ mail: typeof mail }>>();
  expectTypeOf(typed).toExtend<ReturnType<typeof createScheduler>>();
  expectTypeOf<ReturnType<typeof createScheduler>>().toExtend<Scheduler>();
  expectTypeOf<Scheduler>().toExtend<ReturnType<typeof createScheduler>>();
});

it("an inferred test scheduler is a TestScheduler of any handlers", () => {
  const now = "2026-01-01T00:00Z";
  const inline = createTestScheduler({ now, work: { log: ({ input }) => input } });
  expectTypeOf(inline).toExtend<TestScheduler<Handlers>>();
  expectTypeOf(createTestScheduler({ now })).toExtend<TestScheduler<Handlers>>();
  expectTypeOf(createTestScheduler({ now, work: { mail } })).toExtend<TestScheduler<Handlers>>();
});

it("the factories take one type argument, and their types can be derived", () => {
  type Work = { mail: typeof mail };
  const options: Parameters<typeof createScheduler<Work>>[0] = { store, work: { mail } };
  expectTypeOf<SchedulerOptions<Work>>().toExtend<typeof options>();
  expectTypeOf(createScheduler<Work>(options)).toEqualTypeOf<Scheduler<Work>>();
  expectTypeOf<ReturnType<typeof createScheduler<Work>>>().toEqualTypeOf<Scheduler<Work>>();
  expectTypeOf(createScheduler).toExtend<(options: SchedulerOptions) => Scheduler>();
  const test = createTestScheduler<Work>({ now: 0, work: { mail } });
  expectTypeOf(test).toEqualTypeOf<TestScheduler<Work>>();
});

it("a generic wrapper can return a Scheduler", () => {
  const wrap = <W extends Handlers>(options: SchedulerOptions<W>): Scheduler =>
    createScheduler(options);
  const widen = <W extends Handlers>(scheduler: Scheduler<W>): Scheduler => scheduler;
  const inline = createScheduler({ store, work: { log: ({ input }) => input } });
  expectTypeOf(widen(inline)).toEqualTypeOf(wrap({ store, work: { mail } }));
});

it("a scheduler fits a type that describes its handlers more or less precisely", () => {
  const typed = createScheduler({ store, work: { mail, ping() {} } });
  expectTypeOf(typed).toExtend<Scheduler<Record<string, Handler<{ to: string }>>>>();
  expectTypeOf(typed).toExtend<Scheduler<Pick<Handlers, "mail">>>();
  expectTypeOf(typed).toExtend<JobCalls<Handlers>>();
  expectTypeOf<Scheduler>().toExtend<typeof typed>();
  expectTypeOf(typed).not.toExtend<Scheduler<{ other: typeof mail }>>();
});

it("an inline mock is a handler, and a class is not", () => {
  const mocked = createScheduler({ store, work: { mail: vi.fn() } });
  expectTypeOf(mocked.enqueue).toBeCallableWith({ work: "mail", input: 1 });
  createTestScheduler({ now: 0, work: { mail: vi.fn() } });
  // @ts-expect-error a class cannot be called
  createScheduler({ store, work: { mail: class {} } });
});

it("a stub can implement the part of a scheduler that a service uses", async () => {
  const view: JobView = {
    id: "a",
    namespace: "default",
    work: "mail",
    status: "pending",
    isNew: true,
  };
  const stub: Pick<Scheduler, "enqueue"> = { enqueue: async () => view };
  const real = createScheduler({ store, work: { mail } });
  const wrapper: typeof real = { ...real, enqueue: (job, options) => real.enqueue(job, options) };
  expectTypeOf(wrapper).toExtend<typeof stub>();
});

it("stop is a signal listener", () => {
  expectTypeOf<Scheduler["stop"]>().toExtend<NodeJS.SignalsListener>();
});
