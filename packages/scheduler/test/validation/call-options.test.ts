import { runInNewContext } from "node:vm";
import { describe, expect, it } from "vitest";
import { isCallError } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const NOW = "2026-10-13T00:00Z";
const LATER = "2026-10-14T00:00Z";
const work = { report: () => undefined };
const nightly = { name: "nightly", schedule: "0 2 * * *", jobTemplate: { work: "report" } };
const fresh = () => createTestScheduler({ now: NOW, work });
type Test = ReturnType<typeof fresh>;

const invalid = (message: RegExp) => ({
  code: "invalidArgument",
  message: expect.stringMatching(message),
});

describe("ids", () => {
  const uuid = "123e4567-e89b-42d3-a456-202610130200";

  it.each([
    uuid,
    `order-${uuid}`,
    uuid.toUpperCase(),
    "123e4567-e89b-42d3-a456-426614174000",
    "sms-447700900123",
    "sms-447701011230",
    "nightly-202602300200",
    "nightly:202610130200",
  ])("%s runs as a standalone Job", async (id) => {
    const test = fresh();
    await test.apply(nightly);
    await test.enqueue({ work: "report", id });
    await test.runUntil(LATER);
    expect(await test.job(id)).toMatchObject({ status: "succeeded" });
    expect(await test.runs()).toMatchObject([{ jobId: "nightly-202610130200" }]);
    expect(await test.rerun(id)).toBe(`${id}-rerun-1`);
  });

  it("a UUID cannot displace the run of a schedule named after its start", async () => {
    const test = fresh();
    await test.apply({ ...nightly, name: uuid.slice(0, -13) });
    await expect(test.enqueue({ work: "report", id: uuid })).rejects.toMatchObject(
      invalid(/a456:2026/),
    );
  });
});

describe("instants", () => {
  it.each<[unknown, RegExp]>([
    [1804150800, /multiply it by 1000/],
    [3600, /duration/],
    [-60_000, /duration/],
    [1804150800e6, /microseconds/],
    [1804150800e9, /nanoseconds/],
    ["04.03.2027 09:00Z", /YYYY-MM-DD/],
    ["2027-02-30T09:00Z", /does not exist/],
    [true, /found true/],
    [[2027, 3, 4], /found a list/],
    [null, /found null/],
    [1n, /BigInt/],
  ])("every call refuses %s", async (value, message) => {
    const test = fresh();
    const at = value as never;
    for (const call of [
      () => test.enqueue({ work: "report", startAt: at }),
      () => test.suspendAll({ until: at }),
      () => test.runs({ since: at }),
      () => test.runs({ until: at }),
      () => test.backfill("nightly", { from: at, to: NOW }),
      () => test.withoutRun("nightly", { from: NOW, to: at }),
      () => test.why("nightly", { at }),
      () => test.runUntil(at),
    ]) {
      await expect(call()).rejects.toMatchObject({ name: "RangeError", ...invalid(message) });
    }
  });

  it.each([
    0,
    Date.UTC(1971, 0),
    new Date(5),
    runInNewContext("new Date(1e12)"),
    { valueOf: () => 1e12 },
  ])("a start in the past runs at once: %#", async (startAt) => {
    const test = fresh();
    const { id } = await test.enqueue({ work: "report", startAt });
    await test.runUntil(NOW);
    expect(await test.job(id)).toMatchObject({ status: "succeeded" });
  });

  it("a test clock may start near 0, but not at epoch seconds", async () => {
    const test = createTestScheduler({ now: 1000, work });
    const { id } = await test.enqueue({ work: "report", startAt: 3600 });
    await test.runUntil(5000);
    expect(await test.job(id)).toMatchObject({ startedAt: new Date(3600) });
    expect(() => createTestScheduler({ now: 1804150800 })).toThrow(/epoch seconds/);
  });
});

describe("options", () => {
  it.each([
    "why",
    "trigger",
    "rerun",
    "withoutRun",
    "backfill",
    "suspend",
    "resume",
    "remove",
    "job",
    "cancel",
  ] as const)("%s ignores nothing", async (name) => {
    const call = fresh()[name] as (...given: unknown[]) => Promise<unknown>;
    await expect(call("a", { namspace: "a" })).rejects.toMatchObject(invalid(/write namespace/));
    const refusal = /^(remove|cancel)$/.test(name) ? { code: "notFound" } : invalid(/not support/);
    await expect(call("a", { transaction: {} })).rejects.toMatchObject(refusal);
    await expect(call("a", "shop")).rejects.toMatchObject(invalid(/found "shop"/));
    await expect(call("a", null)).rejects.toMatchObject(invalid(/found null/));
    await expect(call()).rejects.toMatchObject(invalid(/as a string/));
  });

  it.each<[RegExp, (test: Test) => Promise<unknown>]>([
    [/true or false/, (t) => t.resume("nightly", { catchUp: "no" as never })],
    [/one of create/, (t) => t.runs({ outcome: "failed" as never })],
    [/one of CronJob/, (t) => t.apply({ ...nightly, kind: "Job" as never })],
    [/"dryRun"/, (t) => t.apply(nightly, { dryRun: true } as never)],
    [/from must not be after to/, (t) => t.backfill("nightly", { from: LATER, to: NOW })],
    [/since must not be after/, (t) => t.runs({ since: LATER, until: NOW })],
    [/from, to/, (t) => t.backfill("nightly", undefined as never)],
    [/must be a string/, (t) => t.suspendAll({ because: {} as never })],
    [/a schedule in a/, (t) => t.schedules({ namespace: "a", after: "b/c" })],
    [/namespace/, (t) => t.schedules({ namespace: "Shop" })],
    [/countsLost/, (t) => t.enqueue({ work: "report", countsLost: "no" as never })],
    [/no arguments/, (t) => Reflect.apply(t.resumeAll, t, [{ namespace: "a" }])],
    [/"stor"/, async () => createTestScheduler({ now: NOW, stor: {} } as never)],
  ])("a wrong value is refused: %s", async (message, call) => {
    await expect(call(fresh())).rejects.toMatchObject(invalid(message));
  });

  it("results and keys serve as options, and calls as callbacks", async () => {
    const test = fresh();
    const shop = { namespace: "shop" };
    const job = await test.enqueue({ work: "report", id: "a" }, shop);
    const key = { ...shop, id: "a" };
    expect(await test.job("a", job)).toMatchObject(key);
    expect(await test.cancel("a", key)).toBe(true);
    await test.apply(nightly, job);
    await test.trigger("nightly", (await test.schedules())[0]);
    await test.suspend("nightly", (await test.runs())[0]);
    await test.remove("nightly", test.events[0]);
    await test.enqueue({ work: "report", id: "b" });
    expect(await Promise.all(["b"].map(test.job as never))).toMatchObject([{ id: "b" }]);
  });

  it("a test scheduler calls onEvent", async () => {
    const types: string[] = [];
    await createTestScheduler({ now: NOW, onEvent: ({ type }) => types.push(type) }).suspendAll();
    expect(types).toEqual(["schedules.suspended"]);
  });
});

describe("input", () => {
  it.each<[RegExp, unknown]>([
    [/invalid Date\)\s+help/, new Date(Number.NaN)],
    [/Map\)\s+help: .*fromEntries/, new Map()],
    [/Set\)\s+help: .*array/, new Set()],
    [/WeakRef\)\s+help/, new WeakRef({})],
    [/function\)\s+help/, () => 1],
    [/NaN\)\s+help: .*finite/, Number.NaN],
  ])("a value that JSON cannot represent is named: %s", async (message, value) => {
    await expect(fresh().enqueue({ work: "report", input: { value } })).rejects.toThrow(message);
  });

  it("plain objects of another realm are accepted", async () => {
    const test = fresh();
    await test.enqueue(runInNewContext('({ work: "report", id: "a", input: { list: [{}] } })'));
    expect((await test.job("a", runInNewContext("({})")))?.input).toEqual({ list: [{}] });
  });
});

it.each<[string, string, (test: Test) => Promise<unknown>]>([
  ["RangeError", "notFound", (t) => t.trigger("nobody")],
  ["RangeError", "notFound", (t) => t.cancel("nobody")],
  ["RangeError", "limitExceeded", (t) => t.enqueue({ work: "report", input: "a".repeat(3e5) })],
  ["TypeError", "invalidArgument", (t) => t.enqueue({} as never)],
  [
    "JobSpecError",
    "limit.range",
    (t) => t.enqueue({ work: "report", startAt: LATER, activeDeadlineSeconds: 1e10 }),
  ],
  ["ScheduleSpecError", "shape.enum", (t) => t.apply({ ...nightly, dst: "x" as never })],
])("a %s has the code %s", async (name, code, call) => {
  await expect(call(fresh())).rejects.toMatchObject({ name, code });
});

describe("what a route may pass on", () => {
  it.each<[string, (test: Test) => Promise<unknown>]>([
    ["an expression", (test) => test.apply({ ...nightly, schedule: "0 24 * * *" })],
    ["a time zone", (test) => test.apply({ ...nightly, timezone: "Mars/Olympus" })],
    ["a synced schedule", (test) => test.sync([{ ...nightly, schedule: "x" }], { owner: "shop" })],
    ["a retry policy", (test) => test.enqueue({ work: "report", backoffLimit: -1 })],
    ["a Job of a list", (test) => test.enqueueMany([{ work: "report", backoffLimit: -1 }])],
    ["an input", (test) => test.enqueue({ work: "report", input: new Map() })],
  ])("isCallError knows the refusal of %s", async (_, call) => {
    const error = await call(fresh()).catch((thrown: unknown) => thrown);
    expect(isCallError(error) && error.code).toMatch(/^(invalidArgument|[a-z-]+\.[a-z.-]+)$/);
  });

  it("apply returns only its declared fields", async () => {
    const test = fresh();
    const results = [
      await test.apply(nightly),
      await test.apply({ ...nightly, schedule: "0 3 * * *" }),
    ];
    await test.remove("nightly");
    results.push(await test.apply(nightly));
    expect(results).toEqual(
      ["created", "updated", "created"].map((outcome) => ({ outcome, warnings: [] })),
    );
  });
});
