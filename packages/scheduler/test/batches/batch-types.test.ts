import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import {
  type BatchContext,
  type BatchContextOf,
  defineWork,
  PermanentError,
} from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const now = "2027-01-01T00:00Z";
const input = z.object({ id: z.string().transform(Number) });

it("the schema types the inputs, and the list types the result", async () => {
  const index = defineWork({
    input,
    batch: {
      size: 10,
      handler: async (jobs) => jobs.map(({ input }) => input.id || new PermanentError("no id")),
    },
  });
  const test = createTestScheduler({ now, work: { index } });
  const byName = await test.enqueue({ work: "index", input: { id: "1" } });
  const byCopy = await test.enqueue({ work: { ...index }, input: { id: "2" } });
  const [first, second] = [await test.waitFor(byName.id), await test.waitFor(byCopy.id)];
  expectTypeOf(first.result).toEqualTypeOf<number | undefined>();
  expectTypeOf(second.result).toEqualTypeOf<number | undefined>();
  expect([first.result, second.result]).toEqual([1, 2]);
  // @ts-expect-error The id is a string.
  await expect(test.enqueue({ work: "index", input: { id: 1 } })).rejects.toThrow(/id/);
});

it("a contract gets a batch in the worker, and its schemas apply to each Job", async () => {
  const contract = defineWork({ input, result: z.enum(["new", "old"]), progress: z.number() });
  const test = createTestScheduler({ now, work: { index: contract } });
  const { id } = await test.enqueue({ work: contract, input: { id: "1" } });
  const index = defineWork({
    ...contract,
    batch: { size: 10, handler: (jobs) => jobs.map(({ input }) => (input.id > 0 ? "new" : "old")) },
  });
  test.register({ index });
  const { result } = await test.waitFor(id);
  expectTypeOf(result).toEqualTypeOf<"new" | "old" | undefined>();
  expect(result).toBe("new");

  const declared = (jobs: readonly BatchContextOf<typeof contract>[]) => jobs[0]?.progress(1);
  defineWork({ ...contract, batch: { size: 1, handler: declared } });
  // @ts-expect-error The schema does not have this result.
  defineWork({ ...contract, batch: { size: 1, handler: () => ["other"] } });
  // @ts-expect-error Progress is a number.
  defineWork({ ...contract, batch: { size: 1, handler: ([job]) => job?.progress("1") } });
});

it("an annotated handler types the input without a schema", async () => {
  const handler = (jobs: readonly BatchContext<number>[]) => jobs.map(({ input }) => `${input}`);
  const batch = { size: 10, handler };
  const test = createTestScheduler({ now, work: { a: defineWork({ batch }), b: { batch } } });
  const { result } = await test.waitFor((await test.enqueue({ work: "b", input: 1 })).id);
  expectTypeOf(result).toEqualTypeOf<string | undefined>();
  // @ts-expect-error The input is a number.
  await test.enqueue({ work: "a", input: "1" });
  // @ts-expect-error The input is a number.
  await test.enqueue({ work: "b", input: "1" });
});

it("the compiler refuses a wrong definition", () => {
  const batch = { size: 1, handler() {} };
  // @ts-expect-error A definition has one handler.
  defineWork({ batch, handler() {} });
  // @ts-expect-error The same holds without `defineWork`.
  expect(() => createTestScheduler({ now, work: { a: { batch, handler() {} } } })).toThrow();
  // @ts-expect-error A batch needs a size.
  defineWork({ batch: { handler() {} } });
  // @ts-expect-error A batch has no steps.
  defineWork({ input, batch: { size: 1, handler: ([job]) => void job?.step } });
  // @ts-expect-error A handler returns nothing or a list.
  defineWork({ input, batch: { size: 1, handler: () => ({ errors: false }) } });
  // @ts-expect-error So does an async one.
  defineWork({ input, batch: { size: 1, handler: async () => ({ errors: false }) } });
  createTestScheduler({
    now,
    work: { a: { batch: { size: 1, handler: (jobs) => jobs.map(({ id }) => id) } } },
  });
});
