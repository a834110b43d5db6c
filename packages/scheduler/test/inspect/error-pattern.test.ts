import { expect, it } from "vitest";
import { lastErrorOf } from "../../src/model/error-pattern.ts";
import { messageOf } from "../../src/model/thrown.ts";

it.each([
  ["Error: customer 404 not found", "Error: customer * not found"],
  ["no mailbox for ada.l+x@example.com.", "no mailbox for *."],
  ["GET /users/3f2b8c1e-aaaa-4bbb-8ccc-deadbeef0001/cards", "GET /users/*/cards"],
  ["connect ECONNREFUSED 10.0.0.7:5432", "connect ECONNREFUSED *"],
  ["timeout after 3012ms at 2026-10-13T12:00:00.000Z", "timeout after * at *"],
  ["Request failed with status code 429", "Request failed with status code 429"],
  ["S3: 503 Slow Down for cus_9aB", "S3: 503 Slow Down for *"],
  ["failed with 401, SQLSTATE 40P01", "failed with 401, SQLSTATE 40P01"],
  [`can't find "bob" or "Ada O'Neil" (reading 'name')`, `can't find "*" or "*" (reading 'name')`],
  [
    new TypeError("fetch failed", { cause: new Error("a", { cause: "port 80 closed" }) }),
    "TypeError: fetch failed (caused by port * closed)",
  ],
  [new AggregateError([new Error("refused")]), "AggregateError (caused by Error: refused)"],
  [new Error(JSON.stringify([{ path: "email" }], null, 2)), 'Error: [ { "path": "email" } ]'],
  [Object.assign(new Error("\nInvalid call:\n\nNot unique"), { code: "P1" }), "Error: Not unique"],
  [`${"9".repeat(400)} is too long`, "* is too long"],
])("%s is grouped as %s", (thrown, pattern) => {
  const state = { tasks: [{ message: messageOf(thrown) }] } as never;
  expect(lastErrorOf(state, '{"input":{"name":"bob"}}').pattern).toBe(pattern);
});
