import type { Attention } from "@mesh/views";
import { expect, it } from "vitest";
import { failWith, serviceOn } from "../support/dashboard.ts";
import { memoryStore } from "../support/internal-stores.ts";

const HOUR = 3_600_000;

it("failures of keys that differ in the key or an id have one error, which is redacted", async () => {
  const options = { work: { bill: failWith }, redact: ["token"] };
  const { scheduler, get } = await serviceOn(memoryStore, options);
  const errors = {
    acme: "HTTP 503 for acme, request 81f2, token=abcdef",
    "b+b (uk)": "HTTP 503 for b+b (uk), request 77a0, token=ghijkl",
    "402": "HTTP 402",
  };
  for (const [key, error] of Object.entries(errors)) {
    const jobTemplate = { work: "bill", input: { error } };
    await scheduler.apply({ name: "invoice", key, schedule: "0 0 1 1 *", jobTemplate });
    await scheduler.trigger("invoice", { key });
  }
  await scheduler.runDue();
  const items: readonly Attention[] = await get("attention");
  expect(Object.fromEntries(items.map((one) => [one.scheduleKey, one.error]))).toEqual({
    acme: "Error: HTTP 503 for *, request *, token=[redacted]",
    "b+b (uk)": "Error: HTTP 503 for *, request *, token=[redacted]",
    "402": "Error: HTTP 402",
  });
});

it.each([
  [3, 3, undefined],
  [1_001, 1_000, true],
])(
  "of %i keys that missed a run, %i are listed",
  { timeout: 60_000 },
  async (count, listed, more) => {
    const { scheduler, clock, get } = await serviceOn(memoryStore, { work: { bill() {} } });
    const schedule = {
      schedule: "0 13 * * *",
      missed: "None",
      jobTemplate: { work: "bill" },
    } as const;
    for (let i = 0; i < count; i += 1)
      await scheduler.apply({ name: "invoice", key: `${i}`, ...schedule });
    clock.now += 3 * HOUR;
    await scheduler.runDue();
    const items: readonly Attention[] = await get("attention");
    expect(items.map((one) => [one.kind, one.scheduleName, one.hasUnlistedKeys])).toEqual(
      Array(listed).fill(["missed", "invoice", more]),
    );
  },
);
