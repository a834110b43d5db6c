import { expectTypeOf, it, vi } from "vitest";
import {
  createScheduler,
  type EnqueuedJob,
  type Handler,
  type Handlers,
  type JobCalls,
  type JobView,
  type Scheduler,
  type SchedulerOptions,
  type WorkContext,
} from "../src/index.ts";
import { createTestScheduler, memoryStore, type TestScheduler } from "../src/testing.ts";

// The type checker verifies these. Each also compiles against release e67ec33.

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

it("a stub of enqueue can return a plain JobView", () => {
  type Stub = (job: EnqueuedJob) => Promise<JobView>;
  expectTypeOf<Stub>().toExtend<Scheduler["enqueue"]>();
  expectTypeOf<Stub>().toExtend<Scheduler<{ mail: typeof mail }>["enqueue"]>();
});

it("an inline stub gets names, and so do the parameters of a call", () => {
  const names: (string | undefined)[] = [];
  const view = {
    id: "a",
    namespace: "default",
    work: "mail",
    status: "pending",
    isNew: true,
  } as const;
  const stub: Pick<Scheduler, "enqueue" | "apply"> = {
    async enqueue(job) {
      const whole: EnqueuedJob = job;
      names.push(job.work, whole.work);
      return view;
    },
    apply: (cronJob) => Promise.reject(names.push(cronJob.jobTemplate.work)),
  };
  expectTypeOf<Parameters<typeof stub.enqueue>[0]["work"]>().toEqualTypeOf<string>();
  expectTypeOf<Parameters<typeof stub.apply>[0]["jobTemplate"]["work"]>().toEqualTypeOf<string>();
});

it("a wrapper can forward its arguments", () => {
  const real = createScheduler({ store, work: { mail, ping() {} } });
  const wrapper: typeof real = {
    ...real,
    enqueue: (job, options) => real.enqueue(job, options),
    apply: (cronJob) => real.apply({ ...cronJob, name: cronJob.jobTemplate.work }),
  };
  expectTypeOf(wrapper).toExtend<Scheduler>();
});

it("stop is a signal listener", () => {
  expectTypeOf<Scheduler["stop"]>().toExtend<NodeJS.SignalsListener>();
});
