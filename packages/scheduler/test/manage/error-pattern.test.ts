import { expect, it } from "vitest";
import { errorPatternOf } from "../../src/manage/error-pattern.ts";

it.each([
  ["Error: customer 404 not found", "Error: customer * not found"],
  ["no mailbox for ada.l+x@example.com.", "no mailbox for *."],
  ["GET /users/3f2b8c1e-aaaa-4bbb-8ccc-deadbeef0001/cards", "GET /users/*/cards"],
  ["connect ECONNREFUSED 10.0.0.7:5432", "connect ECONNREFUSED *"],
  ["timeout after 3012ms at 2026-10-13T12:00:00.000Z", "timeout after * at *"],
  ["Request failed with status code 429", "Request failed with status code 429"],
  ["S3: 503 Slow Down for cus_9aB", "S3: 503 Slow Down for *"],
])("%s is grouped as %s", (line, pattern) => {
  expect(errorPatternOf(line)).toBe(pattern);
});
