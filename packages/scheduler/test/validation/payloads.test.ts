import { describe, expect, it } from "vitest";
import { createScheduler, defineWork, type HandlerContext } from "../../src/index.ts";
import { createTestScheduler, memoryStore } from "../../src/testing.ts";

const AT = new Date("2026-12-17T12:00Z");

class ContactAdded {
  readonly [Symbol.toStringTag] = "Event";
  id = "c1";
  at = AT;
  note: string | undefined = undefined;
  fields = [{ city: "Oslo" }];
  describe(): string {
    return this.id;
  }
}

class Secret {
  readonly #value = 1;
  get value(): number {
    return this.#value;
  }
}

class Post {
  author = { posts: [this] };
}

const contact = { id: "c1", at: AT, fields: [{ city: "Oslo" }] };

function open(options = {}) {
  const inputs: unknown[] = [];
  const work = {
    note: ({ input }: HandlerContext) => void inputs.push(input),
    parent: defineWork({
      async handler({ receive, children }: HandlerContext) {
        const message = await receive("event", { timeoutSeconds: 60 });
        await children("one", [{ work: "note", input: [new ContactAdded(), undefined] }]);
        return message;
      },
    }),
  };
  return { inputs, test: createTestScheduler({ now: AT, work, ...options }) };
}

describe("an input", () => {
  it.each<[string, unknown, unknown]>([
    ["an instance", new ContactAdded(), contact],
    ["nested instances", { events: [new ContactAdded()] }, { events: [contact] }],
    ["undefined in a list", ["a", undefined], ["a", undefined]],
    ["a list with holes", Array(2), [undefined, undefined]],
    ["toJSON", { url: new URL("http://localhost/a") }, { url: "http://localhost/a" }],
    ["a toJSON without a value", { a: { toJSON() {} }, b: [{ toJSON() {} }] }, { b: [undefined] }],
    ["a getter", Object.defineProperty({}, "a", { get: () => AT, enumerable: true }), { a: AT }],
    ["a hidden symbol", Object.defineProperty({ a: 1 }, Symbol(), { value: 2 }), { a: 1 }],
    ["a boxed string", [Object("a")], ["a"]],
  ])("with %s arrives with its data", async (_, input, expected) => {
    const { test, inputs } = open();
    await test.enqueue({ work: "note", input });
    await test.apply({ name: "a", schedule: "1 * * * *", jobTemplate: { work: "note", input } });
    await test.runUntil(AT.getTime() + 60_000);
    expect(inputs).toStrictEqual([expected, expected]);
  });

  it.each<[string, unknown]>([
    ["a Map", new Map([[1, 2]])],
    ["a Map with a field", Object.assign(new Map([[1, 2]]), { name: "a" })],
    ["a Set", new Set([1])],
    ["an Error", new Error("a")],
    ["a RegExp", /a/],
    ["a promise", Promise.resolve(1)],
    ["private fields", new Secret()],
    ["a symbol key", { [Symbol("or")]: 1 }],
    ["a list with a field", Object.assign([1], { total: 9 })],
    ["NaN", Number.NaN],
  ])("with %s is refused with its path", async (_, lost) => {
    const input = [Object.assign(new ContactAdded(), { lost })];
    await expect(open().test.enqueue({ work: "note", input })).rejects.toThrow("/input/0/lost");
  });

  it("with an instance that contains itself is refused with its path", async () => {
    await expect(open().test.enqueue({ work: "note", input: new Post() })).rejects.toThrow(
      "/input/author/posts/0: contains itself",
    );
  });

  it("with a getter that throws beside a Date names the getter", async () => {
    const input = {
      at: AT,
      get total(): number {
        throw new Error("not loaded");
      },
    };
    await expect(open().test.enqueue({ work: "note", input })).rejects.toThrow(
      "/input/total: cannot be read: Error: not loaded",
    );
  });

  it("of long numbers is refused by their digits, before all are read", async () => {
    const input = Array(100_000).fill(Math.PI);
    await expect(open().test.enqueue({ work: "note", input })).rejects.toThrow("more than 512 KiB");
  });

  it("of ten times the ceiling is refused before it is read", async () => {
    const { test } = open({ maxInputBytes: 8 * 2 ** 20 });
    let reads = 0;
    const part = () =>
      Object.defineProperty(new ContactAdded(), "text", {
        get: () => ++reads && "x".repeat(2 ** 20),
        enumerable: true,
      });
    await expect(
      test.enqueue({ work: "note", input: Array.from({ length: 80 }, part) }),
    ).rejects.toMatchObject({
      code: "limitExceeded",
      message: expect.stringMatching(
        /at most 8192 are allowed: store it elsewhere and pass its key$/,
      ),
    });
    expect(reads).toBe(9);
  });
});

it("children and messages take instances too, and a message names the path of a Map", async () => {
  const { test, inputs } = open();
  const { id } = await test.enqueue({ work: "parent" });
  await expect(test.send(id, "event", { a: [new Map()] })).rejects.toThrow("a.0 is not JSON (Map)");
  await test.send(id, "event", [new ContactAdded(), undefined]);
  expect((await test.waitFor(id)).result).toEqual([contact, undefined]);
  expect(inputs).toEqual([[contact, undefined]]);
});

it.each([1_000, 8 * 2 ** 20 + 1])("maxInputBytes cannot be %j", (maxInputBytes) => {
  const options = { store: memoryStore(Date.now), maxInputBytes };
  expect(() => createScheduler(options)).toThrow(/maxInputBytes.*262144.*8388608/s);
});
