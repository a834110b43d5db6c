import { expect, it } from "vitest";
import { describeWait } from "../../src/format/waits.ts";

const since = "2027-01-01T10:00:00Z";
const failed = {
  kind: "step",
  label: "call",
  since,
  failedTry: { number: 2, message: "\x1b[31mno\x1b[0m" },
} as const;

it.each([
  [
    { until: since, isCurrent: true },
    /^Try 2 of the step "call" failed: no\. The next try is due at .*\d/,
  ],
  [{ until: since, isCurrent: false }, /The next try was due at/],
  [{ until: "2027-01-01T11:00:00Z", isCurrent: false }, /The next try is due at/],
  [{ isCurrent: false }, /failed: no\. That was its last try\.$/],
])("a failed try with %j is described with what follows it", (fields, text) => {
  expect(describeWait({ ...failed, ...fields }, Date.parse(since))).toMatch(text);
});
