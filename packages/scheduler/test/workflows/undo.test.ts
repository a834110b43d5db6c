import { expect, expectTypeOf, it, onTestFinished } from "vitest";
import { z } from "zod";
import type { HandlerContext, UndoContext } from "../../src/index.ts";
import { createScheduler, defineWork } from "../../src/index.ts";
import { operationName } from "../../src/model/journal-entries.ts";
import { pastOf, stepsToUndo } from "../../src/model/undo-plan.ts";
import { createTestScheduler } from "../../src/testing.ts";
import { sqliteStore } from "../support/internal-stores.ts";
import { sqlite } from "../support/stores.ts";
import { undoContract } from "./undo-contract.ts";

undoContract("SQLite", (now) => sqliteStore(":memory:", { now }));

it("types the input of undo by the schema, and runs on the test scheduler", async () => {
  const cancelled: unknown[] = [];
  const input = z.object({ nights: z.string().transform(Number) });
  const trip = defineWork({
    input,
    async handler({ step }) {
      await step("hotel", () => ({ id: "h1" }));
      await step("pay", () => Promise.reject(new Error("declined")));
    },
    undo: {
      hotel({ input, result, key }) {
        expectTypeOf(input).toEqualTypeOf<{ nights: number }>();
        expectTypeOf(key).toEqualTypeOf<string | undefined>();
        cancelled.push([input.nights, result.id]);
      },
      car: ({ result }: UndoContext<{ nights: number }, { id: string }>) => result.id,
    },
  });
  // @ts-expect-error: the input has no such field
  defineWork({ input, handler() {}, undo: { hotel: ({ input }) => input.days } });
  // @ts-expect-error: the input has another type
  defineWork({ input, handler() {}, undo: { hotel: (_: UndoContext<string>) => {} } });
  // @ts-expect-error: undo has a function for each step
  defineWork({ handler() {}, undo: () => {} });
  const test = createTestScheduler({
    now: 0,
    work: { trip, inline: { handler() {}, undo: { hotel: ({ input }) => input.nights } } },
  });
  await test.enqueue({ work: trip, input: { nights: "2" } });
  await test.runDue();
  expect(cancelled).toEqual([[2, "h1"]]);
});

it.each<[object, RegExp]>([
  [{ trip: { handler() {}, undo() {} } }, /undo.*must be a map of functions by step/s],
  [{ trip: { handler() {}, undo: { hotel: "cancel" } } }, /undo.hotel.*a function/s],
  [{ trip: { handler() {}, undo: { a() {} } }, "trip.undo"() {} }, /under which undo of trip runs/],
])("refuses an invalid undo: %#", (work, message) => {
  expect(() => createTestScheduler({ now: 0, work: work as never })).toThrow(message);
});

it("undoes a Job with as many steps as it can have", { timeout: 120_000 }, async () => {
  let [booked, next] = [0, Number.NaN];
  const trip = defineWork({
    async handler({ step }) {
      for (;;) await step("hotel", () => (next = ++booked), { key: `${booked}` });
    },
    undo: { hotel: ({ result }) => void (result === next && next--) },
  });
  const test = createTestScheduler({ now: 0, work: { trip } });
  await test.enqueue({ work: trip });
  await test.runDue();
  expect([booked >= 1_000, next]).toEqual([true, 0]);
});

it.each([
  ["commit", ["hotel"]],
  ["rollback", []],
] as const)("undoes a cancellation in a transaction only with it: %s", async (end, expected) => {
  const undone: unknown[] = [];
  const { store, transact, end: remove } = await sqlite();
  async function handler({ step, receive }: HandlerContext) {
    await step("hotel", () => "hotel");
    await receive("approval", { timeoutSeconds: 600 });
  }
  const trip = defineWork({ handler, undo: { hotel: ({ result }) => undone.push(result) } });
  const [worker, web] = [createScheduler({ store, work: { trip } }), createScheduler({ store })];
  onTestFinished(() =>
    web
      .stop()
      .then(() => worker.stop())
      .then(remove),
  );
  await worker.enqueue({ work: "trip", id: "t" });
  await worker.runDue();
  await web.counts();
  await transact(end, async (transaction) => void (await web.cancel("t", { transaction })));
  await worker.runDue();
  expect(undone).toEqual(expected);
});

it("orders the steps of an earlier release by their writes, and refuses a cut key", () => {
  const planOf = (...keys: string[]) => {
    const names = keys.map((key) => operationName("step", "hotel", key));
    const rows = names.map((name) => ({ kind: "step", name, value: "{}" }));
    return stepsToUndo(pastOf(rows), ["hotel"]).map(({ key }) => key);
  };
  expect(planOf("a", "b c")).toEqual(["b c", "a"]);
  expect(() => planOf("k".repeat(200))).toThrow(/cannot be undone without its key/);
});
