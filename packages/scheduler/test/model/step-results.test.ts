import { EventEmitter } from "node:events";
import { inspect } from "node:util";
import { describe, expect, it } from "vitest";
import { createScheduler, type HandlerContext } from "../../src/index.ts";
import { memoryStore } from "../support/internal-stores.ts";
import { schedulerOf } from "../support/one-handler.ts";

/** Any member can be read. */
type Copy = ReturnType<typeof JSON.parse>;

const WAIT = { delaySeconds: 60 };
const LARGE = "x".repeat(9 * 2 ** 20);

class Observable {
  subscribe() {}
  pipe() {}
}

function cyclic() {
  const order = { id: 1, lines: [] as object[] };
  order.lines.push({ order });
  return order;
}

function shared(depth: number): unknown {
  const half = depth === 0 ? new Date(0) : shared(depth - 1);
  return [half, half];
}

describe.each<[string, () => unknown, (copy: Copy) => unknown, string]>([
  ["a Map", () => ({ sums: new Map() }), (copy) => copy.sums.size, "the Map at sums"],
  ["a Set", () => new Set([1]), (copy) => [...copy], "the Set: use an array"],
  ["a cycle", cyclic, (copy) => ({ ...copy.lines[0] }), "circular reference at lines.0.order"],
  ["a symbol", () => [Symbol("a")], (copy) => copy[0], "the symbol at 0"],
  ["an operator", () => ({ [Symbol("or")]: 1 }), (copy) => ({ ...copy }), "(symbol key)"],
  ["a large string", () => LARGE, (copy) => JSON.stringify({ copy }), "at most 8192"],
  ["a large array", () => [LARGE], (copy) => Array.isArray(copy) && copy.length, "at most 8192"],
  ["a large object", () => ({ LARGE }), (copy) => "LARGE" in copy, "at most 8192"],
  ["shared arrays", () => shared(30), Object.keys, "more than 8448 KiB"],
  [
    "a getter that throws",
    () => Object.defineProperty({}, "total", { enumerable: true, get: () => JSON.parse("") }),
    (copy) => copy.total,
    "the unreadable value at total",
  ],
])("a step that returns %s", (_, make, read, text) => {
  it("runs once and fails no Job that only prints or returns the result", async () => {
    let calls = 0;
    const { run, test } = schedulerOf(async ({ step }) => {
      const copy = await step("a", () => ++calls && make());
      inspect(copy);
      await step("wait", () => {}, WAIT);
      return copy;
    });
    const { id, status } = await run();
    expect([status, calls]).toEqual(["succeeded", 1]);
    expect(JSON.stringify(await test.job(id))).toContain('"name":"a"');
  });

  it("fails the Job that reads it, and runs again only for a manual retry", async () => {
    const calls: string[] = [];
    let isFixed = false;
    const { run, test } = schedulerOf(
      async ({ step }) => {
        const copy = await step("a", () => calls.push("a") && (isFixed ? "plain" : make()));
        await step("b", () => void calls.push("b"), WAIT);
        try {
          if (!isFixed) read(copy);
        } catch (cause) {
          throw new Error((cause as Error).message, { cause });
        }
        await step("c", () => void calls.push("c"), WAIT);
        return copy;
      },
      { defaults: { backoffLimit: 1 } },
    );
    const { id, message, attempts } = await run();
    expect([message, attempts, calls]).toEqual([expect.stringContaining(text), 2, ["a", "b"]]);
    isFixed = true;
    await test.retry(id);
    expect((await test.waitFor(id, { timeoutSeconds: 1e4 })).result).toBe("plain");
    expect(calls).toEqual(["a", "b", "a", "c"]);
  });
});

describe("a retry", () => {
  const failThenRetry = async (use: (context: HandlerContext, copy: unknown) => unknown) => {
    let calls = 0;
    const { run, test } = schedulerOf(async (context) => {
      if (context.input) return;
      await use(context, await context.step("a", () => (++calls === 1 ? new Map() : {})));
    });
    const { id, status } = await run();
    await test.retry(id);
    return [status, (await test.waitFor(id)).status, calls];
  };

  it.each<[string, Parameters<typeof failThenRetry>[0]]>([
    ["a later step", ({ step }, copy) => step("b", () => Object(copy).size)],
    ["enqueue", ({ enqueue }, copy) => enqueue({ work: "a", input: { copy } })],
    ["children", ({ children }, copy) => children("b", [{ work: "a", input: { copy } }])],
  ])("repeats a step whose lost result %s has used", async (_, use) => {
    expect(await failThenRetry(use)).toEqual(["failed", "succeeded", 2]);
  });

  it("does not repeat a step whose lost result has not caused the failure", async () => {
    let isDown = true;
    const use = (_: unknown, copy: unknown) => {
      expect(() => Object(copy).size).toThrow("the Map");
      if (!isDown) return;
      isDown = false;
      throw new Error("down");
    };
    expect(await failThenRetry(use)).toEqual(["failed", "succeeded", 1]);
  });
});

it.each<[string, unknown]>([
  ["a symbol", Symbol("skipped")],
  ["an Observable", [new Observable()]],
])("a step that returns %s fails its Job, although the handler catches it", async (text, value) => {
  const { run } = schedulerOf(({ step }) => step("a", () => value).catch(() => {}));
  expect((await run()).message).toContain(`the step "a" returned ${text}`);
});

it.each([
  ["0.count is not JSON (bigint): use a string", 0],
  ["it is not JSON (bigint): use a string", 1],
  ["it is not JSON (Observable): await it", 1],
])("the entry of format 9 for which %s runs %d more times", async (error, wanted) => {
  const store = memoryStore(() => 0);
  let calls = 0;
  const a = async ({ step }: HandlerContext) => void (await step("a", () => ++calls));
  const scheduler = createScheduler({ store, work: { a }, onEvent() {} });
  const { id } = await scheduler.enqueue({ work: "a" });
  const value = JSON.stringify({ error, position: { order: 1 }, origin: { after: 0 } });
  for (const before of await store.loadJobs([{ namespace: "default", id }])) {
    await store.jobData.writeStep(before, { kind: "step", name: "a", value, at: 0 });
    await store.saveJobs([{ before, next: { ...before, version: before.version + 1 } }]);
  }
  await scheduler.runDue();
  expect([(await scheduler.job(id))?.status, calls]).toEqual(["succeeded", wanted]);
});

describe.each(["step", "input"])("as a %s's value", (way) => {
  const readCopy = async (value: unknown, read: (copy: Copy) => unknown) => {
    const { run, test } = schedulerOf(async ({ step, input }) => {
      const copy = input ?? (await step("a", () => value));
      await step("wait", () => {}, WAIT);
      return read(copy);
    });
    const { id, result, message } = await run(way === "input" ? value : undefined);
    return {
      seen: message ?? result,
      stored: inspect(await test.job(id), { showHidden: true, depth: 9 }),
    };
  };

  it("a hidden number is kept, and a hidden string throws", async () => {
    class Rows extends Array {}
    const hidden = { count: { value: 0 }, password: { value: "plum-kettle" } };
    const rows = Object.defineProperties(new Rows(), hidden);
    expect((await readCopy(rows, (copy) => [copy.count, Object.keys(copy)])).seen).toEqual([0, []]);
    const { seen, stored } = await readCopy(rows, (copy) => copy.password);
    expect(seen).toContain("the hidden field at password");
    expect(stored).not.toContain("plum");
  });

  it("what toJSON omits throws, unless it is the id, a password, empty or not set", async () => {
    class User {
      _doc = { _id: "u1", salary: 9 };
      password = "plum-kettle";
      toJSON = () => ({ _id: this._doc._id });
      get id() {
        return this._doc._id;
      }
      get salary() {
        return this._doc.salary;
      }
      get address() {
        return {};
      }
      get deletedAt() {
        return undefined;
      }
    }
    const read = (copy: User) => [
      copy.id,
      copy.address,
      copy.deletedAt,
      copy._doc,
      copy.password,
      { ...copy },
    ];
    const wanted = ["u1", {}, undefined, undefined, undefined, { _id: "u1" }];
    expect((await readCopy(new User(), read)).seen).toEqual(wanted);
    expect((await readCopy(new User(), (copy) => copy.salary)).seen).toContain("field at salary");
  });

  it("a toJSON that lists itself is not called again", async () => {
    class Order {
      id = 1;
      toJSON = () => ({ ...this });
    }
    expect((await readCopy(new Order(), JSON.stringify)).seen).toBe('{"id":1}');
  });

  it("a handler can assign to a member that the copy lacks", async () => {
    const value = Object.defineProperty({}, "id", { value: "a" });
    const { seen } = await readCopy(value, (copy) => Object.assign(copy, { id: "b" }));
    expect(seen).toEqual({ id: "b" });
  });
});

it("a step stores no credential of a client, and every other one", async () => {
  const headers = { Authorization: "Bearer plum-kettle-1", accept: "*/*" };
  const options = { password: "plum-kettle-2", appid: "plum1kettle2" };
  const client = Object.assign(new EventEmitter(), { options, connect() {} });
  const session = Object.assign(new EventEmitter(), { token: "mine" });
  const failure = Object.assign(new Error("no"), { cmd: "mongodump -p plum-kettle-4" });
  const data = { accessToken: "mine", notes: "a".repeat(300) };
  const config = {
    validateStatus() {},
    data,
    headers,
    url: "https://a.example/?api_key=plum-kettle-3",
  };
  const { run, test } = schedulerOf(async ({ step }) => {
    const copy = await step("a", () => ({ client, config, data, session, failure }));
    expect(copy.session.token).toBe("mine");
    expect([copy.data.accessToken, copy.config.headers.accept]).toEqual(["mine", "*/*"]);
    return copy.config.headers.Authorization;
  });
  const { id, message } = await run();
  expect(message).toContain("the credential at config.headers.Authorization");
  expect(inspect(await test.job(id), { depth: 9 })).not.toContain("plum");
});

it("a very long path is shortened in a message", async () => {
  const value = { ["k".repeat(50_000)]: { last: new Map() } };
  const { run } = schedulerOf(async ({ step }) => {
    const [inner] = Object.values(await step("a", () => value));
    return inner?.last.size;
  });
  const refusal = await run(value).catch((error: Error) => error);
  for (const { message } of [refusal, await run()])
    expect(message).toMatch(/[ /]k{80,100}…k{95}.last:/);
});
