import { expect, it } from "vitest";
import { createRedactor } from "../../src/dashboard/redactor.ts";
import { createScheduler } from "../../src/index.ts";
import { memoryStore } from "../support/internal-stores.ts";

const X = "[redacted]";

it.each([
  [
    "card.number",
    { number: 1, a: { card: [{ number: 2 }] } },
    { number: 1, a: { card: [{ number: X }] } },
  ],
  ["input.pin", { pin: 123, note: "123 or 1234" }, { pin: X, note: `${X} or 1234` }],
  ["auth", { auth: { key: "a b/c+d" }, url: "?k=a%20b%2Fc%2Bd" }, { auth: X, url: `?k=${X}` }],
  ["token", { body: '{"token":"a\\"b","n":1}' }, { body: `{"token":"${X}","n":1}` }],
  ["token", "GET /?Token=abc&n=1", `GET /?Token=${X}&n=1`],
  ["token", { token: "ab,cdef", s: "token: ab,cdef" }, { token: X, s: `token: ${X}` }],
  ["token", { token: null, tokens: 2 }, { token: X, tokens: 2 }],
  ["key", { key: 424242, by: { 424242: 1 }, n: 424242 }, { key: X, by: { [X]: 1 }, n: X }],
  ["key", { key: "my pass!word", s: "my+pass%21word my pass…" }, { key: X, s: `${X} ${X}…` }],
  ["a.b", ["a.b=12 ok", '{"a":{"b":1}}'], [`a.b=${X} ok`, `{"a":{"b":"${X}"}}`]],
  ["auth", 'sent "auth": {\n"a": ["}"]\n} twice', `sent "auth": ${X} twice`],
  ["auth", "auth: Bearer abc expired", `auth: ${X} expired`],
  ["pin", "pin:\ta,b, next", `pin:\t${X}, next`],
])("%s is hidden in %j", (field, input, shown) => {
  expect(
    JSON.parse(createRedactor([field], memoryStore(Date.now)).template(JSON.stringify({ input })))
      .input,
  ).toEqual(shown);
});

it.each([["password"], [[""]], [["*.token"]], [["a[0].b"]], [["a.0.b"]], [["a,b"]], [[/key/]]])(
  "redact: %j is refused, because it would hide nothing",
  (redact) => {
    const options = { store: memoryStore(Date.now), redact: redact as string[] };
    expect(() => createScheduler(options)).toThrow(/redact/);
  },
);
