import { expect, it } from "vitest";
import { z } from "zod";
import { defineWork, type FailedJob, type JobHandlers } from "../src/index.ts";
import { createTestScheduler } from "../src/testing.ts";

const alert = defineWork({ input: z.object({ id: z.string() }), handler() {} });

it("onFailed enqueues by definition, with a checked input", async () => {
  const charge = defineWork({
    handler: () => Promise.reject(new Error("declined")),
    onFailed: ({ enqueue, id }) => enqueue({ work: alert, input: { id } }),
  });
  defineWork({
    handler() {},
    // @ts-expect-error: the id must be a string
    onFailed: ({ enqueue }) => enqueue({ work: alert, input: { id: 1 } }),
  });
  const test = createTestScheduler({
    now: "2027-01-04T00:00Z",
    work: {
      alert,
      charge,
      inline: {
        handler: charge.handler,
        onFailed: ({ enqueueMany, id }) => enqueueMany([{ work: alert, input: { id } }]),
      },
    },
  });
  await test.enqueueMany([{ work: "charge" }, { work: "inline" }]);
  await test.runDue();
  expect((await test.counts()).alert?.succeeded).toBe(2);
});

it("a test can call any onFailed with a FailedJob", () => {
  const work = {
    inline: { handler() {}, onFailed: ({ id }) => id },
    typed: { handler() {}, onFailed: ({ input }: FailedJob<string>) => input },
  } satisfies JobHandlers;
  const defined = defineWork({ handler() {}, onFailed: ({ id }) => id });
  const job = { id: "a", input: "b" } as FailedJob<string>;
  const results = [work.inline.onFailed(job), work.typed.onFailed(job), defined.onFailed?.(job)];
  expect(results).toEqual(["a", "b", "a"]);
});
