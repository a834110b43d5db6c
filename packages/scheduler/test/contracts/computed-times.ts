import { describe, expect, it, onTestFinished } from "vitest";
import {
  createScheduler,
  type JobContext,
  type SchedulerOptions,
  type StepOptions,
} from "../../src/index.ts";
import type { StoreAt } from "./flow.ts";

export const START = Date.parse("2027-01-04T00:00Z");
const YEARS = 3 * 365 * 86_400;
const PASSED = [-1e12, -0.051, -0, 0];
/** Seconds, and the milliseconds that they mean. In floating point, 2.007 * 1000 exceeds 2007. */
const DELAYS = [
  ...PASSED.map((seconds) => [seconds, 0] as const),
  [1 / 3, 334],
  [2.007, 2007],
  [YEARS + 0.5, YEARS * 1000 + 500],
] as const;

/** A scheduler on a virtual clock, whose handler `a` calls `handler` and then notes the time. */
export function hostOf(
  make: StoreAt,
  handler: (context: JobContext, elapsedMs: number) => unknown = () => {},
  definition: object = {},
  options: Partial<SchedulerOptions> = {},
) {
  const clock = { now: START };
  const store = make(() => clock.now);
  onTestFinished(() => store.close());
  const ran: number[] = [];
  const a = {
    ...definition,
    async handler(context: JobContext) {
      const result = await handler(context, clock.now - START);
      ran.push(clock.now - START);
      return result;
    },
  };
  const scheduler = createScheduler({ ...options, store, work: { a }, onEvent() {} });
  /** Sleeps until `nextDueAt` for as long as there is one, and returns the times of waking. */
  async function drain(): Promise<readonly number[]> {
    const wakes: number[] = [];
    while (wakes.length < 50) {
      const { nextDueAt } = await scheduler.runDue();
      if (nextDueAt === undefined) return wakes;
      clock.now = nextDueAt.getTime();
      wakes.push(clock.now - START);
    }
    throw new Error(`the host never rests: ${wakes}`);
  }
  return { clock, store, scheduler, ran, drain };
}

export function failOnce({ attempt }: JobContext): void {
  if (attempt === 1) throw new Error("down");
}

/** What date arithmetic produces is valid in every option, on every store. */
export function computedTimesContract(name: string, make: StoreAt): void {
  describe(`a computed delay on ${name}`, () => delays(make));
  describe(`a step's time on ${name}`, () => steps(make));
  describe(`a computed deadline or TTL on ${name}`, () => deadlines(make));
  describe(`a computed wait on ${name}`, () => waits(make));
}

function delays(make: StoreAt): void {
  it.each(DELAYS)("of %d seconds starts a Job after %d ms", async (seconds, ms) => {
    const { scheduler, ran, drain } = hostOf(make);
    await scheduler.enqueue({ work: "a", delaySeconds: seconds });
    await scheduler.enqueueMany([
      { work: "a", delaySeconds: seconds, group: "g", activeDeadlineSeconds: 0.5 },
      { work: "a", startAt: START + ms + 0.25 },
      { work: "a", debounce: { key: "k", seconds } },
      { work: "a", debounce: { key: "l", seconds: ms ? seconds : 5, maxSeconds: seconds } },
    ]);
    await drain();
    expect(ran).toEqual([ms, ms, ms, ms, ms]);
  });

  it.each(DELAYS)("of %d seconds snoozes, or delays a step, for %d ms", async (seconds, ms) => {
    let calls = 0;
    const { scheduler, ran, drain } = hostOf(make, ({ snooze, step }) =>
      ++calls === 1 ? snooze({ seconds }) : step("s", () => 1, { delaySeconds: seconds }),
    );
    await scheduler.enqueue({ work: "a" });
    await drain();
    expect(ran).toEqual([0, 2 * ms]);
  });

  it("is a backoff", async () => {
    const { scheduler, ran, drain } = hostOf(make, failOnce);
    for (const backoff of [
      { kind: "Constant", delaySeconds: -3 },
      { kind: "Exponential", delaySeconds: -0.5, maxSeconds: -0.1 },
      { kind: "Constant", delaySeconds: 2 / 3 },
    ] as const) {
      await scheduler.enqueue({ work: "a", backoffLimit: 1, backoff });
    }
    await drain();
    expect(ran).toEqual([0, 0, 667]);
  });

  it("is a rate window, also when it changes", async () => {
    const rateLimit = { starts: 1, perSeconds: 10 / 3 };
    const settings = { leaseSeconds: 100 / 3, graceSeconds: 1 / 3, keepDays: { jobs: 1 / 7 } };
    const { scheduler, ran, drain } = hostOf(make, undefined, { rateLimit }, settings);
    await scheduler.enqueueMany([{ work: "a" }, { work: "a" }, { work: "a" }]);
    await scheduler.runDue();
    await scheduler.setLimits("a", { rateLimit: { starts: 1, perSeconds: 10 / 7 } });
    expect(await drain()).toHaveLength(2);
    expect(ran).toHaveLength(3);
  });
}

function steps(make: StoreAt): void {
  it.each<[string, (elapsedMs: number) => StepOptions]>([
    ["delaySeconds", (elapsedMs) => ({ delaySeconds: (2000 - elapsedMs) / 1000 })],
    ["a Date", () => ({ startAt: new Date(START + 2000) })],
    ["epoch milliseconds", () => ({ startAt: START + 2000.5, key: "k" })],
    ["a string", () => ({ startAt: "2027-01-04T01:00:02+01:00" })],
  ])("given as %s may have passed when the Job wakes", async (_, optionsAt) => {
    const { scheduler, clock, ran } = hostOf(make, ({ step }, elapsedMs) =>
      step("send", () => 1, optionsAt(elapsedMs)),
    );
    await scheduler.enqueue({ work: "a" });
    expect((await scheduler.runDue()).nextDueAt).toEqual(new Date(START + 2000));
    clock.now += 2051;
    await scheduler.runDue();
    expect(ran).toEqual([2051]);
  });

  it.each([undefined, -1, 0, 999, Number.NaN])("stays when the delay becomes %d", async (later) => {
    let calls = 0;
    const { scheduler, ran, drain } = hostOf(make, ({ step }) =>
      step("send", () => 1, { delaySeconds: ++calls === 1 ? 60 : later }),
    );
    const { id } = await scheduler.enqueue({ work: "a" });
    await scheduler.runDue();
    await scheduler.promote(id);
    await drain();
    expect(ran).toEqual([60_000]);
  });

  it("is not checked once the step is stored", async () => {
    let sent = 0;
    const { scheduler, ran, drain } = hostOf(make, async (context) => {
      await context.step("send", () => ++sent, { startAt: new Date(sent ? Number.NaN : 0) });
      failOnce(context);
    });
    await scheduler.enqueue({ work: "a", backoffLimit: 1 });
    await drain();
    expect([sent, ran.length]).toEqual([1, 1]);
  });
}

function deadlines(make: StoreAt): void {
  it.each(PASSED)("of %d seconds fails the Job without an attempt", async (seconds) => {
    const reasons: string[] = [];
    const onFailed = ({ reason }: { reason: string }) => reasons.push(reason);
    const { scheduler, ran, drain } = hostOf(make, undefined, { onFailed });
    const debounce = { key: "k", seconds: 1.5 };
    const { id } = await scheduler.enqueue({ work: "a", debounce });
    for (const fields of [{}, { delaySeconds: 0.5 }, { after: [id] }, { debounce }]) {
      await scheduler.enqueue({ work: "a", activeDeadlineSeconds: seconds, ...fields });
    }
    await scheduler.enqueue({ work: "a", attemptDeadlineSeconds: seconds || -1, backoffLimit: 3 });
    await drain();
    expect(reasons).toEqual(Array(5).fill("deadlineExceeded"));
    expect(ran).toEqual([1500]);
  });

  const policy = {
    activeDeadlineSeconds: 1.1 * 3600,
    attemptDeadlineSeconds: 1e-9,
    ttlSecondsAfterFinished: -4.5,
    ttlSecondsAfterSucceeded: YEARS + 0.2,
    ttlSecondsAfterFailed: 0.5,
  };
  const stored = {
    activeDeadlineSeconds: 3960,
    attemptDeadlineSeconds: 1,
    ttlSecondsAfterFinished: 0,
    ttlSecondsAfterSucceeded: YEARS + 1,
    ttlSecondsAfterFailed: 1,
  };

  it("is declared in whole seconds as a handler's default", async () => {
    const { scheduler, store } = hostOf(make, undefined, { defaults: policy });
    await scheduler.runDue();
    const [declared] = (await store.flow.handlers()) ?? [];
    expect(JSON.parse(declared?.defaults ?? "{}")).toEqual(stored);
  });

  it("is stored in whole seconds, which every release reads", async () => {
    const { scheduler, store, drain } = hostOf(make);
    const job = { work: "a", ...policy } as const;
    await scheduler.enqueue(job);
    const span = { startAt: START + 1000.5, endAt: START + 90_000.5 };
    await scheduler.apply({ name: "s", schedule: "* * * * *", ...span, jobTemplate: job });
    await drain();
    const specs = (await store.listJobs({ limit: 9 })).map(({ spec }) => JSON.parse(spec));
    expect(specs).toMatchObject([stored, stored]);
  });
}

function waits(make: StoreAt): void {
  it.each([...PASSED, 1e-7])("of %d seconds still reads the Job", async (timeoutSeconds) => {
    const { scheduler } = hostOf(make);
    const { id } = await scheduler.enqueue({ work: "a" });
    const wait = () => scheduler.waitFor(id, { timeoutSeconds });
    await expect(wait()).rejects.toMatchObject({ code: "timeout" });
    const long = scheduler.waitFor(id, { timeoutSeconds: YEARS });
    await scheduler.runDue({ maxSeconds: YEARS });
    expect([(await wait()).status, (await long).status]).toEqual(["succeeded", "succeeded"]);
  });

  it.each(PASSED)("of %d seconds ends runDue and stop at once", async (seconds) => {
    const { scheduler, ran } = hostOf(make);
    await scheduler.enqueue({ work: "a" });
    const { count, timedOut, nextDueAt } = await scheduler.runDue({ maxSeconds: seconds });
    expect([count, timedOut, nextDueAt, ran]).toEqual([0, true, new Date(START), []]);
    expect((await scheduler.runDue()).count).toBe(1);
    await scheduler.stop({ drainSeconds: seconds });
  });

  it.each([new Date(0), START - 0.5, START])("until %s sets and lifts no pause", async (until) => {
    const { scheduler, store, ran, drain } = hostOf(make);
    await scheduler.pauseWork("a", { group: "g", until: START + 5000.5 });
    await scheduler.pauseWork("a", { group: "g", until });
    await scheduler.pauseWork("a", { until });
    await scheduler.suspendAll({ until });
    expect(await store.pause()).toBeUndefined();
    await scheduler.enqueueMany([{ work: "a" }, { work: "a", group: "g" }]);
    await drain();
    expect(ran).toEqual([0, 5000]);
  });
}
