import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { messageOf } from "../../src/errors/thrown.ts";

const refused = Object.assign(new Error("cannot connect"), { code: "ECONNREFUSED" });
const long = "ж".repeat(100_000);
const cyclic = new Error("outer");
cyclic.cause = new Error("inner", { cause: cyclic });
const unreadable = Object.defineProperty(new Error("outer", { cause: refused }), "code", {
  get() {
    throw new Error("unreadable");
  },
});
const chain = (length: number): Error =>
  length === 0 ? refused : new Error(long, { cause: chain(length - 1) });
const endless = (): object => ({
  message: "again",
  get cause() {
    return endless();
  },
});

it.each<[string, unknown, RegExp]>([
  [
    "a cause",
    new TypeError("a", { cause: refused }),
    /^TypeError: a\n +at .*Caused by: Error: can/s,
  ],
  ["a code", refused, /^Error: cannot connect\n {2}code: ECONNREFUSED\n/],
  ["errors", new AggregateError([refused, "b"]), /errors\[0].*ECONNREFUSED.*errors\[1]: b/s],
  ["the count of many errors", new AggregateError(Array(1000).fill("a")), /988 more errors/],
  ["errors by field", { errors: { age: new Error("too low") } }, /errors\[age]: Error: too low/],
  ["a plain object", { status: 502, body: { a: [1n] } }, /^{ status: 502, body: { a: \[1] } }$/],
  ["fields beside a message", { message: "a", status: 502 }, /^Error: a\n {2}{ status: 502 }$/],
  [
    "an error's flags, numbers and short strings",
    Object.assign(new Error("a"), { status: 502, body: long, url: "/b", isFatal: false }),
    /^Error: a\n {2}{ status: 502, url: "\/b", isFatal: false }\n +at /,
  ],
  ["an object of another realm", runInNewContext("({ a: { b: 1 } })"), /^{ a: { b: 1 } }$/],
  ["a field after a long one", { body: long, status: 502 }, /status: 502/],
  ["the cause of a long message", chain(1), /ж\.\.\.\n +at .*ECONNREFUSED$/s],
  ["the root of a long chain", chain(100), /more lines.*ECONNREFUSED$/s],
  ["each error of a cycle", cyclic, /Error: inner\nCaused by: \(shown above\)$/],
  ["the start of an endless chain", endless(), /^Error: again\nCaused by: Error: again/],
  ["what is beside a throwing getter", unreadable, /^Error: outer.*ECONNREFUSED/s],
])("the stored message keeps %s", (_, thrown, expected) => {
  expect(messageOf(thrown)).toMatch(expected);
  expect(Buffer.byteLength(messageOf(thrown))).toBeLessThanOrEqual(4096);
});

it("the stored message omits an HTTP client's request and headers", () => {
  const fields = {
    code: "BAD_GATEWAY",
    config: { data: "private" },
    response: { headers: { "x-session": "private" }, apiKey: "private" },
  };
  const error = Object.assign(new Error("502"), fields, {
    sent: ["private"],
    token: "private7Xq",
    password: "private",
    input: "postgres://u:private@h",
    url: "/a?key=private",
    cmd: "psql -W private",
  });
  for (const thrown of [error, fields, new Error("a", { cause: fields })]) {
    expect(messageOf(thrown)).toContain("BAD_GATEWAY");
    expect(messageOf(thrown)).not.toContain("private");
  }
});

it("any thrown value gives storable text of at most 4 KiB", async () => {
  const value = fc.anything({ stringUnit: "binary", withNullPrototype: true, withDate: true });
  const error = fc.record({
    message: fc.oneof(value, fc.constant(long)),
    cause: value,
    errors: value,
  });
  await fc.assert(
    fc.property(fc.oneof(value, error), (thrown) => {
      const message = messageOf(thrown);
      expect(Buffer.byteLength(message)).toBeLessThanOrEqual(4096);
      expect(message).not.toMatch(/\0|\p{Surrogate}/u);
    }),
  );
});
