import { describe, expect, it } from "vitest";
import { defineWork, type HandlerContext } from "../../src/index.ts";
import { createTestScheduler } from "../../src/testing.ts";

const AT = new Date("2026-12-17T12:00Z");

const model = (fields: unknown): object => ({ toJSON: () => fields });

class Counter {
  #count = 0;
  next(): number {
    return ++this.#count;
  }
}

function open() {
  const inputs: unknown[] = [];
  const note = ({ input }: HandlerContext): void => void inputs.push(input);
  const validate = (value: unknown) => ({ value: inputs.push(value) && value });
  const work = {
    note,
    typed: defineWork({
      input: { "~standard": { validate } },
      handler() {},
    }),
    parent: ({ children }: HandlerContext) =>
      children("one", [{ work: "note", input: model({ ofChild: new Set([1]) }) }]),
  };
  return { inputs, test: createTestScheduler({ now: AT, work }) };
}

describe("the result of toJSON", () => {
  it.each<[string, unknown]>([
    ["Set", new Set([1])],
    ["Map", Object.assign(new Map([[1, 2]]), { name: "a" })],
    ["Response", new Response("a")],
    ["RegExp", /a/],
    ["Promise", Promise.resolve(1)],
    ["Error", new Error("a")],
    ["instance with only private fields", new Counter()],
    ["function", () => 1],
    ["symbol", Symbol("a")],
    ["NaN", Number.NaN],
    ["Infinity", Number.POSITIVE_INFINITY],
    ["invalid Date", new Date(Number.NaN)],
    ["symbol key", { [Symbol("or")]: 1 }],
    ["named field of a list", Object.assign([1], { total: 9 })],
    ["Set", model(new Set([1]))],
  ])("that has the %s is refused with its path", async (type, lost) => {
    const input = { order: model({ id: 1, lines: [{}, model({ lost })] }) };
    await expect(open().test.enqueue({ work: "note", input })).rejects.toThrow(
      `/input/order/lines/1/lost: is not JSON (${type})`,
    );
  });

  it("arrives with its Dates", async () => {
    const { test, inputs } = open();
    const amount = Object.assign(model("1.50"), { digits: new Set([1]) });
    await test.enqueue({ work: "note", input: model({ at: AT, due: model(AT), amount }) });
    await test.runDue();
    expect(inputs).toStrictEqual([{ at: AT, due: AT, amount: "1.50" }]);
  });

  it("is checked in enqueueMany, children and templates", async () => {
    const { test } = open();
    const job = { work: "note", input: model({ to: new Map() }) } as const;
    const schedule = { name: "a", schedule: "1 * * * *", jobTemplate: job };
    await expect(test.enqueueMany([job])).rejects.toThrow("/input/to");
    await expect(test.apply(schedule)).rejects.toThrow("/input/to");
    await expect(test.sync([schedule], { owner: "shop" })).rejects.toThrow("/input/to");
    const { message } = await test.waitFor((await test.enqueue({ work: "parent" })).id);
    expect(message).toContain("/input/ofChild");
  });

  it("is computed once, and a schema gets what is stored", async () => {
    const { test, inputs } = open();
    const counter = new Counter();
    const job = { work: "typed", input: { at: AT, n: { toJSON: () => counter.next() } } } as const;
    await test.enqueue(job);
    await test.enqueueMany([job]);
    await test.apply({ name: "a", schedule: "1 * * * *", jobTemplate: job });
    await test.sync([{ name: "b", schedule: "1 * * * *", jobTemplate: job }], { owner: "shop" });
    expect(inputs).toEqual([1, 2, 3, 4].map((n) => ({ at: AT, n })));
  });
});
