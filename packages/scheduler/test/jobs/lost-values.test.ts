import { inspect } from "node:util";
import { serialize } from "node:v8";
import { describe, expect, it } from "vitest";
import { schedulerOf } from "../support/one-handler.ts";

const DAY = { timeoutSeconds: 86_400 };

describe.each<[string, () => object, string]>([
  ["ArrayBuffer", () => new ArrayBuffer(8), "byteLength"],
  ["DataView", () => new DataView(new ArrayBuffer(8)), "buffer"],
  ["Blob", () => new Blob(["a"]), "size"],
  ["Response", () => new Response("a"), "ok"],
  ["ReadableStream", () => new ReadableStream(), "getReader"],
  ["RegExp", () => /a/, "test"],
])("a step that returns a %s", (type, make, field) => {
  it("succeeds with a warning if the handler only passes it on", async () => {
    const { test, run, warnings } = schedulerOf(({ step }) => step("ping", make));
    const { id, status, result } = await run();
    expect([status, result, warnings()]).toEqual([
      "succeeded",
      JSON.parse(JSON.stringify(make())),
      ["valueNotStored"],
    ]);
    expect((await test.job(id))?.logs).toMatchObject([{ text: expect.stringContaining(type) }]);
  });

  it("can be copied, serialized and passed to another Job", async () => {
    const { run } = schedulerOf(async ({ step, enqueue, input }) => {
      if (input) return undefined;
      const answer = await step("get", () => ({ data: { id: 7 }, lost: make() }));
      await enqueue({ work: "a", input: answer });
      // Libraries probe an object for its kind before they copy it.
      const probes = ["length", "_isBuffer", "$$typeof", "toBSON"].map(
        (key) => Object(answer.lost)[key],
      );
      for (const key of Reflect.ownKeys(answer.lost)) Object.freeze(Object(answer.lost)[key]);
      if (Symbol.iterator in answer.lost) throw new Error("a serializer would iterate it");
      const texts = [serialize(answer), inspect(answer), `${answer.lost}`, { ...answer.lost }];
      return [structuredClone(answer), probes.filter(Boolean), texts.length];
    });
    expect((await run()).result).toEqual([{ data: { id: 7 }, lost: {} }, [], 4]);
  });

  it.each([false, true])("fails the Job that reads it (after a wait: %s)", async (waits) => {
    const { run } = schedulerOf(async ({ step, receive }) => {
      const { files } = await step("download", () => ({ meta: {}, files: [{ body: make() }] }));
      if (waits) await receive("go", DAY);
      return Object(files[0]?.body)[field];
    });
    expect((await run()).message).toContain(`JSON cannot hold the ${type} at files.0.body`);
  });
});

it.each([new ArrayBuffer(8), new Headers(), [1].values()])(
  "the items of %s are never taken for none",
  async (items) => {
    const { run } = schedulerOf(async ({ step }) => {
      return new Uint8Array((await step("download", () => items)) as never).length;
    });
    expect((await run()).message).toContain("was not stored whole");
  },
);

it("a typed array keeps its JSON form, with a warning", async () => {
  const { run, warnings } = schedulerOf(async ({ step }) => {
    const json = Object(await step("embed", () => new Float32Array([0.5, 2])));
    return [structuredClone(json), Object.values(json), [...new Float32Array(json)]];
  });
  expect([(await run()).result, warnings()]).toEqual([
    [{ 0: 0.5, 1: 2 }, [0.5, 2], [0.5, 2]],
    ["valueNotStored"],
  ]);
});

it("an error in a result is reported, and its own fields stay readable", async () => {
  const { run, warnings } = schedulerOf(async ({ step }) => {
    const error = await step("a", () => Object.assign(new Error("no"), { code: 5 }));
    return [error.code, error.message];
  });
  expect([(await run()).result, warnings()]).toEqual([[5, null], ["valueNotStored"]]);
});

it("an instance that has only private fields is reported", async () => {
  class Money {
    #cents = 5;
    format() {
      return `${this.#cents}`;
    }
  }
  const { run, warnings } = schedulerOf(({ step }) => step("a", () => new Money()));
  expect([(await run()).result, warnings()]).toEqual([{}, ["valueNotStored"]]);
});

it("what JSON keeps is not reported", async () => {
  class Row {}
  const value = [new Date(0), new URL("https://a.example"), Buffer.from("a"), new Row(), {}];
  const { run, warnings } = schedulerOf(({ step }) => step("a", () => value));
  expect([(await run()).result, warnings()]).toEqual([JSON.parse(JSON.stringify(value)), []]);
});

it("a message, the progress and the result of a Job are reported too", async () => {
  const { test, warnings } = schedulerOf(({ progress }) => {
    progress({ bytes: new ArrayBuffer(1) });
    return new Response("a");
  });
  const { id } = await test.enqueue({ work: "a" });
  await test.send(id, "file", new ArrayBuffer(1));
  expect([(await test.waitFor(id)).result, warnings()]).toEqual([
    {},
    Array(3).fill("valueNotStored"),
  ]);
});
