import { expect, it } from "vitest";
import { messageOf } from "../../src/errors/thrown.ts";
import type { HandlerContext } from "../../src/index.ts";
import { lastErrorOf } from "../../src/jobs/error-pattern.ts";
import { createTestScheduler } from "../../src/testing.ts";

it.each([
  ["Error: customer 404 not found", "Error: customer * not found"],
  ["no mailbox for ada.l+x@example.com.", "no mailbox for *."],
  ["GET /users/3f2b8c1e-aaaa-4bbb-8ccc-deadbeef0001/cards", "GET /users/*/cards"],
  ["connect ECONNREFUSED 10.0.0.7:5432", "connect ECONNREFUSED *"],
  ["timeout after 3012ms at 2026-10-13T12:00:00.000Z", "timeout after * at *"],
  ["Request failed with status code 429", "Request failed with status code 429"],
  ["S3: 503 Slow Down for cus_9aB", "S3: 503 Slow Down for cus_*"],
  ["failed with 401, SQLSTATE 40P01", "failed with 401, SQLSTATE 40P01"],
  [
    `can't find "bob" or "Ada O'Neil" (reading 'name')`,
    `can't find "*" or "Ada O'Neil" (reading 'name')`,
  ],
  [
    new TypeError("fetch failed", { cause: "port 80 closed" }),
    "TypeError: fetch failed (caused by port * closed)",
  ],
  [new AggregateError([new Error("refused")]), "AggregateError (caused by Error: refused)"],
  [new Error(JSON.stringify([{ path: "email" }], null, 2)), 'Error: [ { "path": "email" } ]'],
  [Object.assign(new Error("\n\nNot unique"), { code: "P1" }), "Error: Not unique [P1]"],
  ["注文10421の決済が拒否されました", "注文*の決済が拒否されました"],
  [`${"9".repeat(400)} is too long`, "* is too long"],
])("%s is grouped as %s", (thrown, pattern) => {
  const state = { tasks: [{ message: messageOf(thrown) }] } as never;
  expect(lastErrorOf(state, '{"input":{"name":"bob"}}').pattern).toBe(pattern);
});

const patternOf = (thrown: unknown) =>
  lastErrorOf({ tasks: [{ message: messageOf(thrown) }] } as never, '{"input":{"n":410}}').pattern;
const failed = (fields: object) => Object.assign(new Error("the request failed"), fields);
const causedBy = (middle: string) =>
  new Error("no charge", { cause: new Error(middle, { cause: new Error("closed") }) });

it.each<[unknown, unknown]>([
  ["HTTP_402", "HTTP_503"],
  ["HTTP402", "HTTP503"],
  ["PAYMENT_402", "PAYMENT_503"],
  ["E11000 write error", "E11001 write error"],
  ["ORA-00001", "ORA-00060"],
  ["the gateway said 402", "the gateway said 503"],
  ["402: no charge", "503: no charge"],
  ["charge failed (402)", "charge failed (503)"],
  ["ステータス402で失敗しました", "ステータス503で失敗しました"],
  ["エラーコード1001", "エラーコード1002"],
  ["注文10421の決済が拒否されました", "在庫サーバーに30秒間接続できません"],
  ["订单1被拒绝", "订单1超时"],
  ["คำสั่งซื้อ1ถูกปฏิเสธ", "คำสั่งซื้อ1หมดเวลา"],
  ["order_1 is missing", "invoice_1 is missing"],
  ["card_declined:4711", "gateway_timeout:4711"],
  ["stripe.v1.card_declined", "stripe.v1.unavailable"],
  ["order.1.declined.2", "order.1.timeout.2"],
  ["got a response of 402", "got a response of 503"],
  ["the query failed (P2002)", "the query failed (P2024)"],
  [
    failed({ message: "order 14025 failed", response: { status: 402 } }),
    failed({ message: "order 15031 failed", response: { status: 503 } }),
  ],
  ['the bank said "Insufficient Funds"', 'the bank said "Gateway Error"'],
  ["Command failed\ndisk full", "Command failed\npermission denied"],
  [`${"so ".repeat(150)}declined`, `${"so ".repeat(150)}down`],
  [failed({ code: "DECLINED" }), failed({ code: "DOWN" })],
  [failed({ code: 11000 }), failed({ code: 50 })],
  [failed({ status: 402 }), failed({ status: 503 })],
  [failed({ statusCode: 402, id: 1 }), failed({ statusCode: 503, id: 1 })],
  [failed({ response: { status: 402 } }), failed({ response: { status: 503 } })],
  [failed({ cause: failed({ code: "A" }) }), failed({ cause: failed({ code: "B" }) })],
  [causedBy("declined"), causedBy("down")],
  [new AggregateError(["declined", "down"]), new AggregateError(["refused", "down"])],
  [{ status: 402 }, { status: 503 }],
])("%s and %s are in different groups", (first, second) => {
  expect(patternOf(first)).not.toBe(patternOf(second));
});

it.each<[unknown, unknown]>([
  ["order 404 was declined", "order 10421 was declined"],
  ["batch 410 failed", "batch 9 failed"],
  ["sync failed with 3 errors", "sync failed with 4 errors"],
  ["part 3 of 500 failed", "part 4 of 12 failed"],
  ["card_declined:4711", "card_declined:12"],
  ["shop1.example.com is down", "db-2.eu.internal:5432 is down"],
  ["no answer within 500 ms", "no answer within 1,250 ms"],
  ["注文10421の決済が拒否されました", "注文503の決済が拒否されました"],
  ["заказ №７ отклонён", "заказ №١٢ отклонён"],
  ["ada@a.exampleに送信できません", "jürgen.m@b.exampleに送信できません"],
  ["no such customer: cus_NffrFeUfNVxHib", "no such customer: cus_9s6XKzkNRiz8i3"],
  ["no aaaabbbb-cccc-4ddd-8eee-ffffaaaabbbb", "no 3f2b8c1e-0001-4bbb-8ccc-deadbeef0001"],
  ["connect ECONNREFUSED ::1:5432", "connect ECONNREFUSED 10.0.0.7:6432"],
  ["getaddrinfo ENOTFOUND a.example", "getaddrinfo ENOTFOUND hooks.b.example"],
  ["POST https://a.example/hooks/1 timed out", "POST https://b.example:8443/hooks/2 timed out"],
  ["Failed query: select 1\nparams: ada", "Failed query: select 1\nparams: grace"],
  ["Command failed\nline 3 is too long", "Command failed\nline 1200 is too long"],
  [failed({ status: 503, requestId: "a" }), failed({ response: { status: 503 } })],
  [new AggregateError(["row 1", "row 2"]), new AggregateError(["row 3", "row 4", "row 5"])],
])("%s and %s are in one group", (first, second) => {
  expect(patternOf(first)).toBe(patternOf(second));
});

it.each([
  [
    new AggregateError([new Error("ECONNREFUSED")]),
    "AggregateError (caused by Error: ECONNREFUSED)",
  ],
  [new Error('[\n  { "path": "email" }\n]'), 'Error: [ { "path": "email" } ]'],
  [new Error("\nInvalid call:\n\nNot unique"), "Error: Not unique"],
])("each event about %s ends with its summary", async (error, summary) => {
  const fail = () => Promise.reject(error);
  const work = {
    part: { handler: fail, onError: fail },
    root: ({ children }: HandlerContext) => children("parts", [{ work: "part", backoffLimit: 1 }]),
  };
  const test = createTestScheduler({ now: 0, work });
  await test.waitFor((await test.enqueue({ work: "root" })).id);
  const about = test.events.filter(({ type }) => /retried|failed|problem/.test(type));
  const endings = about.map(({ message }) => message.slice(-summary.length));
  expect(endings).toEqual(Array(5).fill(summary));
});
