import { describe, expect, it } from "vitest";
import { defineWork, type HandlerContext, type SchedulerEvent } from "../../src/index.ts";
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
  const warnings: SchedulerEvent[] = [];
  const note = ({ input }: HandlerContext): void => void inputs.push(input);
  const validate = (value: unknown) => ({ value: inputs.push(value) && value });
  const work = {
    note,
    other: note,
    typed: defineWork({
      input: { "~standard": { validate } },
      handler() {},
    }),
    parent: ({ children }: HandlerContext) =>
      children("one", [{ work: "note", input: model({ ofChild: new Set([1]) }) }]),
  };
  const onEvent = (event: SchedulerEvent): void => {
    if (event.code === "valueNotStored") warnings.push(event);
  };
  const paths = (): readonly string[] =>
    warnings.map(({ work, message = "" }) => `${work} ${/ at (\S+):/.exec(message)?.[1]}`);
  return { inputs, warnings, paths, test: createTestScheduler({ now: AT, work, onEvent }) };
}

describe("the result of toJSON", () => {
  it.each<[string, unknown]>([
    ["Set", new Set([1])],
    ["Map", Object.assign(new Map([[1, 2]]), { name: "a" })],
    ["Response", new Response("a")],
    ["RegExp", /a/],
    ["Promise", Promise.resolve(1)],
    ["Error", new Error("a")],
    ["Buffer", Buffer.from("a")],
    ["Uint8Array", new Uint8Array(2)],
    ["instance with only private fields", new Counter()],
    ["function", () => 1],
    ["symbol", Symbol("a")],
    ["NaN", Number.NaN],
    ["Infinity", Number.POSITIVE_INFINITY],
    ["invalid Date", new Date(Number.NaN)],
    ["symbol key", { [Symbol("or")]: 1 }],
    ["named field of the list", Object.assign([1], { total: 9 })],
    ["Set", model(new Set([1]))],
    // JSON calls no `toJSON` on the result of another.
    ["Date", model(AT)],
  ])("that loses the %s is stored as JSON keeps it, with a warning", async (type, lost) => {
    const { test, inputs, warnings } = open();
    const input = { order: model({ id: 1, lines: [{}, model({ lost })] }) };
    await test.enqueue({ work: "note", input });
    await test.runDue();
    expect(inputs).toStrictEqual([JSON.parse(JSON.stringify(input))]);
    expect(warnings).toMatchObject([{ type: "worker.warning", work: "note" }]);
    expect(warnings[0]?.message).toContain(`the ${type} at input.order.lines.1.lost`);
  });

  it("gives no warning for data that JSON keeps, and its Dates arrive as strings", async () => {
    const { test, inputs, warnings } = open();
    const fields = {
      at: AT,
      url: new URL("http://localhost/a"),
      amount: Object.assign(model("1.50"), { digits: new Set([1]) }),
      instance: new (class {
        id = 1;
      })(),
      empty: [{}, [], null, undefined, Object("a"), Object.create(null), model(undefined)],
      absent: undefined,
    };
    await test.enqueue({ work: "note", input: model(fields) });
    await test.runDue();
    expect([inputs, warnings]).toStrictEqual([[JSON.parse(JSON.stringify(fields))], []]);
  });

  it("is accepted with an object that throws when it is inspected", async () => {
    const strict = new Proxy(new Counter(), {
      get(_, key) {
        if (key !== "toJSON") throw new Error(`there is no ${String(key)}`);
      },
    });
    const { isNew } = await open().test.enqueue({ work: "note", input: model({ strict }) });
    expect(isNew).toBe(true);
  });

  it("warns once for each handler and path, whatever the index in a list", async () => {
    const { test, paths } = open();
    const input = Array(50).fill(model({ to: new Set(), cc: new Set() }));
    for (const work of ["note", "note", "other"] as const) await test.enqueue({ work, input });
    expect(paths()).toEqual([
      "note input.0.to",
      "note input.0.cc",
      "other input.0.to",
      "other input.0.cc",
    ]);
  });

  it("is checked in enqueueMany, children and templates", async () => {
    const { test, paths } = open();
    const jobWith = (field: string) =>
      ({ work: "note", input: model({ [field]: new Map() }) }) as const;
    const schedule = "1 * * * *";
    await test.enqueueMany([{ work: "parent" }, jobWith("ofList")]);
    await test.apply({ name: "a", schedule, jobTemplate: jobWith("applied") });
    await test.sync([{ name: "b", schedule, jobTemplate: jobWith("synced") }], { owner: "shop" });
    await test.runDue();
    expect(paths()).toEqual(
      ["ofList", "applied", "synced", "ofChild"].map((field) => `note input.${field}`),
    );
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
