import { expect, it, vi } from "vitest";
import { decodeOutcome, encodeOutcome } from "../../src/model/values.ts";
import { createTestScheduler } from "../../src/testing.ts";

const MAX = 1_024;
/** Its JSON would exceed the longest string that Node.js has. */
const HUGE_TEXTS = Array<string>(1_000).fill("x".repeat(1_000_000));
const HUGE: [string, unknown][] = [
  ["a string", "x".repeat(1_000_000)],
  ["strings", HUGE_TEXTS],
  ["a key", { ["k".repeat(1_000_000)]: 1 }],
  ["a sparse array", { list: Array(2 ** 30) }],
  ["shared parts", Array.from({ length: 30 }).reduce((part) => ({ a: part, b: part }), 1)],
];

it.each([
  ...HUGE,
  ["what toJSON returns", { toJSON: () => HUGE_TEXTS }],
  ["a typed array", new Uint8Array(1_000_000)],
])("an outcome that is huge by %s is refused unmeasured", (_, value) => {
  expect(decodeOutcome(encodeOutcome(value, { maxBytes: MAX })).error).toMatch(
    /^it has more than 2 KiB, at/,
  );
});

it("serialization ends near the limit, and copies no large Buffer", () => {
  const toJSON = vi.fn(() => "x".repeat(100));
  encodeOutcome(Array(1_000).fill({ toJSON }), { maxBytes: MAX });
  expect(toJSON.mock.calls.length).toBeLessThan(25);
  const buffer = Buffer.alloc(1_000_000);
  const copy = vi.spyOn(buffer, "toJSON");
  for (const value of [buffer, [buffer], { file: buffer }]) {
    expect(decodeOutcome(encodeOutcome(value, { maxBytes: MAX })).error).toMatch(/more than/);
  }
  expect(copy).not.toHaveBeenCalled();
});

it("an outcome of exactly the limit is stored, whatever JSON leaves out", () => {
  const value = { text: "x".repeat(MAX - 11), ["k".repeat(10 * MAX)]: undefined };
  expect(decodeOutcome(encodeOutcome(value, { maxBytes: MAX }))).toEqual({
    value: { text: value.text },
  });
  expect(decodeOutcome(encodeOutcome([value], { maxBytes: MAX })).error).toMatch(
    /^it has 2 KiB, at most 1/,
  );
});

it.each(HUGE)("an input that is huge by %s is refused unmeasured", async (_, input) => {
  const scheduler = createTestScheduler({ now: "2026-01-01T00:00Z", work: { a() {} } });
  const error = { code: "limitExceeded", message: expect.stringContaining("more than 512 KiB") };
  const job = { work: "a", input } as const;
  await expect(scheduler.enqueue(job)).rejects.toMatchObject(error);
  await expect(scheduler.enqueueMany([job])).rejects.toMatchObject(error);
  const schedule = { name: "big", everySeconds: 60, jobTemplate: job };
  await expect(scheduler.apply(schedule)).rejects.toMatchObject(error);
});
