import { expectTypeOf, it } from "vitest";
import {
  type CronJobFor,
  createScheduler,
  defineWork,
  type InputSchema,
  type JobFor,
  type JobHandlers,
  type Scheduler,
  type StrictScheduler,
  type WorkContext,
} from "../src/index.ts";
import type { InternalStore } from "../src/stores/store.ts";
import { createTestScheduler } from "../src/testing.ts";

// The type checker verifies these; the functions with invalid calls never run.

const length: InputSchema<string, number> = {
  "~standard": { validate: (value) => ({ value: String(value).length }) },
};
const work = {
  mail: (_: WorkContext<{ to: string }>) => {},
  ping() {},
  double: { handler: ({ input }: WorkContext<number>) => input * 2 },
  count: defineWork({ input: length, handler: ({ input }) => input }),
};
const test = createTestScheduler({ now: 0, work });

it("a scheduler with definitions is a Scheduler", () => {
  expectTypeOf<Scheduler<typeof work>>().toExtend<Scheduler>();
});

it("pauseWork takes the name of a handler or of a declared queue", () => {
  expectTypeOf(async (store: InternalStore) => {
    const options = { queues: { media: {} }, work };
    for (const one of [
      createScheduler({ ...options, store }),
      createTestScheduler({ ...options, now: 0 }),
    ]) {
      await one.pauseWork("media");
      await one.resumeWork("mail");
      // @ts-expect-error no such queue
      await one.pauseWork("medai");
    }
    // @ts-expect-error this scheduler has no queues
    await test.pauseWork("media");
  }).returns.resolves.toBeVoid();
});

it("enqueue checks the name and the input, and types the result", () => {
  expectTypeOf(async () => {
    // @ts-expect-error no such handler
    await test.enqueue({ work: "pong" });
    // @ts-expect-error the handler takes a number
    await test.enqueue({ work: "double", input: "1" });
    // @ts-expect-error the schema takes a string
    await test.enqueue({ work: "count", input: 1 });
    const { id } = await test.enqueue({ work: "count", input: "a" });
    return (await test.waitFor(id)).result;
  }).returns.resolves.toEqualTypeOf<number | undefined>();
});

it("enqueueMany checks each Job against its own handler", () => {
  const forward = <W extends JobHandlers>(scheduler: Scheduler<W>, jobs: JobFor<W>[]) =>
    scheduler.enqueueMany(jobs);
  expectTypeOf(async (scheduler: Scheduler<typeof work>, jobs: JobFor<typeof work>[]) => {
    await test.enqueueMany([]);
    await test.enqueueMany(jobs);
    await test.enqueueMany([1, 2].map((input) => ({ work: "double", input })));
    await test.enqueueMany([{ work: "ping" }, { work: "mail", input: { to: "a" } }]);
    // @ts-expect-error no such handler
    await test.enqueueMany([{ work: "pong" }]);
    // @ts-expect-error no such field
    await test.enqueueMany([{ work: "ping", priorty: 1 }]);
    // @ts-expect-error only ping needs no input
    await test.enqueueMany([{ work: "ping" }, { work: "double" }]);
    return forward(scheduler, jobs);
  }).returns.resolves.items.toHaveProperty("isNew");
});

it("a strict scheduler checks the handlers in schedules and filters", () => {
  const hourly = { name: "hourly", schedule: "0 * * * *" };
  const list: CronJobFor<typeof work>[] = [
    { ...hourly, jobTemplate: { work: "ping", backoffLimit: 1 } },
    { ...hourly, jobTemplate: { work: "count", input: "a" } },
  ];
  expectTypeOf(async (scheduler: Scheduler<typeof work>) => {
    await scheduler.apply({ ...hourly, jobTemplate: { work: "of-another-process" } });
    await scheduler.sync(list, { owner: "shop" });
    const strict: StrictScheduler<typeof work> = scheduler;
    await strict.sync(list, { owner: "shop" });
    await strict.jobs();
    await strict.jobs({ work: "mail", limit: 1 });
    await strict.retryMany({ work: "mail", dryRun: true });
    // @ts-expect-error no such handler
    await strict.apply({ ...hourly, jobTemplate: { work: "pong" } });
    // @ts-expect-error the handler needs an input
    await strict.apply({ ...hourly, jobTemplate: { work: "mail" } });
    // @ts-expect-error the handler takes a number
    await strict.sync([{ ...hourly, jobTemplate: { work: "double", input: "1" } }], { owner: "a" });
    // @ts-expect-error no such handler
    await strict.jobs({ work: "pong" });
    // @ts-expect-error no such handler
    await strict.cancelMany({ work: "pong" });
    return strict;
  }).returns.resolves.toExtend<Scheduler>();
});
