import { setTimeout } from "node:timers/promises";
import { describe, expect, expectTypeOf, it, vi } from "vitest";
import {
  createScheduler,
  type HandlerContext,
  type JobContext,
  PermanentError,
  RateLimitError,
  RetryAfterError,
  type StepContext,
  type StepOptions,
  StepTimeoutError,
} from "../../src/index.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { EVERY_TRACKING, schedulerOf } from "../support/one-handler.ts";

const backoff = { kind: "Exponential", delaySeconds: 10 } as const;
const never = () => new Promise<never>(() => {});

describe.each(EVERY_TRACKING)("a step with retries, %s", (_, create) => {
  /** Runs a handler whose `attempt` throws these errors in turn, and notes when, in seconds. */
  async function world(
    errors: readonly Error[],
    handler: (context: HandlerContext, attempt: () => string) => unknown,
    defaults = {},
  ) {
    const times: number[] = [];
    const attempt = () => {
      const error = errors[times.push(Number(made.test.now) / 1000) - 1];
      if (error) throw error;
      return "done";
    };
    const made = await create((context) => handler(context, attempt), { defaults });
    return { ...made, times, job: await made.run() };
  }
  const failures = (count: number) => Array.from({ length: count }, (_, i) => new Error(`no ${i}`));
  const withOptions = (options: StepOptions) => (context: HandlerContext, attempt: () => string) =>
    context.step("call", attempt, options);

  it("waits as a Job's backoff does, and uses none of the Job's retries", async () => {
    const { job, times } = await world(failures(3), withOptions({ backoff, backoffLimit: 5 }));
    expect(times).toEqual([0, 10, 30, 70]);
    expect(job).toMatchObject({ status: "succeeded", result: "done", attempts: 1 });
  });

  it.each([
    [{ backoff }, [0, 10, 30, 70]],
    [{ backoffLimit: 2 }, [0, 0, 0]],
    [{ backoff: { kind: "List", delaysSeconds: [5, 300] } as const }, [0, 5, 305, 605]],
    [{ backoff, backoffLimit: 0 }, [0]],
    [{ backoff, backoffLimit: 1, delaySeconds: 5 }, [5, 15]],
  ])("with %j is tried at %j, and then throws its last error", async (options, expected) => {
    const { job, times } = await world(failures(9), withOptions(options));
    expect(times).toEqual(expected);
    expect(job).toMatchObject({ status: "failed", attempts: 1 });
    expect(JSON.stringify(job)).toContain(`no ${expected.length - 1}`);
  });

  it.each([
    ["a PermanentError ends them", new PermanentError("no"), [0]],
    ["a RetryAfterError sets the delay", new RetryAfterError("no", { seconds: 99 }), [0, 99]],
    ["a RateLimitError is no try", new RateLimitError({ seconds: 60 }), [0, 60, 70]],
  ])("%s", async (_, error, expected) => {
    const errors = [error, ...failures(9)];
    expect((await world(errors, withOptions({ backoff, backoffLimit: 1 }))).times).toEqual(
      expected,
    );
  });

  it("keeps its last error once the handler has dealt with it", async () => {
    const { job, times } = await world(failures(2), async ({ step }, attempt) => {
      const paid = await step("card", attempt, { backoff, backoffLimit: 1 }).catch(() => "no");
      await step("invoice", () => {}, { delaySeconds: 100 });
      return paid;
    });
    expect([job.result, times]).toEqual(["no", [0, 10]]);
  });

  it("has all of its tries again in the Job's retry, and when the handler repeats it", async () => {
    const once = withOptions({ backoff, backoffLimit: 1 });
    const retried = await world(failures(9), once, { backoffLimit: 1 });
    expect(retried.times).toEqual([0, 10, 10, 20]);
    const repeated = await world(failures(9), (...given) =>
      once(...given).catch(() => once(...given)),
    );
    expect(repeated.times).toEqual([0, 10, 10, 20]);
  });

  it("gives an inner step all of its tries in each of its own, whatever it throws", async () => {
    const { times } = await world(failures(9), ({ step }, attempt) => {
      const inner = () =>
        step("inner", attempt, { backoffLimit: 1 }).catch(() => Promise.reject("x"));
      return step("outer", inner, { backoff, backoffLimit: 2 });
    });
    expect(times).toEqual([0, 0, 10, 10, 30, 30]);
  });

  it("has all of its tries again after a RateLimitError that its error has caused", async () => {
    const { times } = await world(failures(3), (...given) =>
      withOptions({ backoff, backoffLimit: 1 })(...given).catch((cause) => {
        throw cause.code === "snoozed" ? cause : new RateLimitError({ seconds: 60, cause });
      }),
    );
    expect(times).toEqual([0, 10, 70, 80]);
  });

  it("gives an inner step all of its tries in each try of the outer one", async () => {
    const after = (seconds: number) =>
      ({ backoffLimit: 2, backoff: { kind: "List", delaysSeconds: [seconds] } }) as const;
    const { times } = await world(failures(9), ({ step }, attempt) =>
      step("outer", () => step("inner", attempt, after(5)), after(100)),
    );
    expect(times).toEqual([0, 5, 10, 110, 115, 120, 220, 225, 230]);
  });

  it("is listed once among the Job's steps", async () => {
    const { test, job } = await world(failures(1), withOptions({ backoff }));
    expect((await test.job(job.id))?.steps?.map(({ name }) => name)).toEqual(["call"]);
  });

  it("does not let another step use an inner name twice", async () => {
    const { job } = await world(failures(1), async ({ step }, attempt) => {
      await step("a", () => step("send", () => 1));
      await step("call", attempt, { backoffLimit: 1 });
      await step("b", () => step("send", () => 2));
    });
    expect(JSON.stringify(job)).toContain("is used twice");
  });

  it("is not tried again once it has lost a race", async () => {
    const { job, times } = await world(failures(9), async ({ step }, attempt) => {
      const late = step("late", () => "late", { delaySeconds: 15 });
      const winner = await Promise.race([step("call", attempt, { backoff }), late]);
      await step("later", () => {}, { delaySeconds: 1000 });
      return winner;
    });
    expect([job.result, times]).toEqual(["late", [0, 10]]);
  });

  it.each([{ backoff }, { backoffLimit: 3 }])(
    "%j repeats only an inner step that failed",
    async (options) => {
      const first = vi.fn();
      const { job, times } = await world(failures(2), ({ step }, attempt) =>
        step(
          "outer",
          async () => {
            await step("first", first);
            await step("second", attempt).catch(async (error) => {
              await step("note", () => {}, { key: error.message });
              throw error;
            });
          },
          options,
        ),
      );
      expect([job.status, times.length, first.mock.calls.length]).toEqual(["succeeded", 3, 1]);
    },
  );
});

describe.each(EVERY_TRACKING)("a step with a timeout, %s", (_, create) => {
  it("aborts, ignores the late result, and times out in every replay", async () => {
    const signals: AbortSignal[] = [];
    const late = ({ signal }: StepContext) => {
      signals.push(signal);
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve("late")));
    };
    const { run } = await create(async ({ step }) => {
      const outcome = await step("check", late, { timeoutSeconds: 0.01 }).catch((error) => error);
      await step("review", () => {}, { delaySeconds: 60 });
      return outcome instanceof StepTimeoutError && outcome.message;
    });
    expect((await run()).result).toBe('the step "check" timed out after 0.01 s');
    expect(signals.map(({ reason }) => reason)).toEqual([expect.any(StepTimeoutError)]);
  });

  it.each([
    ["a step", ({ step }: HandlerContext, effect: () => void) => step("inner", effect)],
    ["a wait", ({ receive }: HandlerContext) => receive("inner", { timeoutSeconds: 9 })],
  ])("fails the Job if it contains %s, also after its timeout", async (_, inner) => {
    for (const timeoutSeconds of [0.001, 60]) {
      const effect = vi.fn();
      const { run } = await create(async (context) => {
        const body = async () => {
          await setTimeout(10);
          await inner(context, effect);
        };
        await context.step("outer", body, { timeoutSeconds }).catch(() => {});
        await context.step("next", () => setTimeout(50));
      });
      expect(JSON.stringify(await run())).toContain("is inside a step with timeoutSeconds");
      expect(effect).not.toHaveBeenCalled();
    }
  });

  it("gives each try the whole time, and a signal of its own", async () => {
    const seen: boolean[] = [];
    const body = ({ signal }: StepContext) => (seen.push(signal.aborted) < 3 ? never() : "done");
    const { run } = await create(({ step }) =>
      step("call", body, { timeoutSeconds: 0.01, backoff }),
    );
    expect([(await run()).result, seen]).toEqual(["done", [false, false, false]]);
  });
});

it("only a step with a timeout gets an argument", async () => {
  const count = (...given: unknown[]) => given.length;
  const { run } = schedulerOf(({ step }) =>
    Promise.all([
      step("a", count),
      step("b", count, { backoff }),
      step("c", count, { timeoutSeconds: 9 }),
    ]),
  );
  expect((await run()).result).toEqual([0, 0, 1]);
});

it("a step's signal aborts with its Job, and that is no failed try", async () => {
  const body = vi.fn(async ({ signal }: StepContext) => {
    const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
    await Promise.all([test.cancel("a"), aborted]);
    signal.throwIfAborted();
  });
  const { test } = schedulerOf(({ step }) => step("call", body, { timeoutSeconds: 60, backoff }));
  await test.enqueue({ work: "a", id: "a" });
  await test.runUntil(1_000_000);
  expect(body.mock.settledResults).toMatchObject([{ type: "rejected" }]);
});

it.each([
  [{ timeoutSeconds: "5" }, "timeoutSeconds"],
  [{ backoffLimit: -1 }, "backoffLimit"],
  [{ backoff: { kind: "Linear" } }, "backoff"],
  [{ backoff: { kind: "List", delaysSeconds: [1, 2, 3, 4] } }, "add backoffLimit: 4"],
  [{ retries: 3 }, "retries"],
])("the options %j fail the Job before the step runs", async (options, field) => {
  const body = vi.fn();
  const job = await schedulerOf(({ step }) => step("call", body, options as never)).run();
  expect([job.status, body.mock.calls.length]).toEqual(["failed", 0]);
  expect(JSON.stringify(job)).toContain(field);
});

it("a step that succeeds at once writes as much with these options as without", async () => {
  const writesWith = async (options: StepOptions) => {
    const store = memoryStore(() => 0);
    const write = vi.spyOn(store.jobData, "tryWriteSteps");
    const work = { a: ({ step }: HandlerContext) => step("call", () => 1, options) };
    const scheduler = createScheduler({ store, work, onEvent() {} });
    await scheduler.enqueue({ work: "a" });
    await scheduler.runDue();
    return write.mock.calls.length;
  };
  expect([await writesWith({}), await writesWith({ backoff, timeoutSeconds: 9 })]).toEqual([1, 1]);
});

it("the types allow a signal only with a timeout", () => {
  expectTypeOf(async ({ step }: HandlerContext) => {
    expectTypeOf(
      await step("a", ({ signal }) => signal.aborted, { timeoutSeconds: 1 }),
    ).toBeBoolean();
    // @ts-expect-error: without a timeout there is no argument.
    await step("b", ({ signal }: StepContext) => signal.aborted, { backoffLimit: 1 });
    // @ts-expect-error: a backoff has a kind.
    await step("c", () => 1, { backoff: { delaySeconds: 1 } });
    // @ts-expect-error: the timeout is a number.
    await step("d", () => 1, { timeoutSeconds: "1" });
  }).toBeFunction();
  expectTypeOf<HandlerContext>().toExtend<JobContext>();
});

it.each([
  [{ backoff }, 'waits for try 2 of the step "notify"'],
  [{ delaySeconds: 10 }, 'waits to run the step "notify"'],
])("whyJob names the step that waits because of %j", async (options, text) => {
  const { test } = schedulerOf(({ step }) => step("notify", () => Promise.reject("503"), options));
  await test.enqueue({ work: "a", id: "w" });
  await test.runDue();
  expect((await test.whyJob("w"))?.message).toBe(`w ${text}, until 1970-01-01T00:00:10.000Z`);
});
