import { isTimeZone, safeParseCron } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import { correctionsOf } from "../../src/playground/corrections.ts";

const texts = (text: string): readonly string[] =>
  correctionsOf(text).map(({ expression }) => expression);

describe("what can be written for an invalid expression", () => {
  it.each([
    ["a name", "0 9 * * MON-FRI", ["0 9 * * 1-5"]],
    ["a fault in two fields", "0 9 * JAN MON", ["0 9 * 1 1"]],
    ["7 for Sunday", "0 9 * * 5-7", ["0 9 * * 5-6,0"]],
    ["a word", "@daily", ["0 0 * * *"]],
    ["a question mark", "0 9 ? * 1", ["0 9 * * 1"]],
    ["a step on a value", "5/15 * * * *", ["5 * * * *", "5-59/15 * * * *"]],
    ["a range that wraps", "0 22-4 * * *", ["0 22-23,0-4 * * *", "0 4-22 * * *"]],
    ["a wrong range in a list", "0 1,9-5 * * *", ["0 1,9-23,0-5 * * *", "0 1,5-9 * * *"]],
    ["seconds or a year", "0 0 9 * * *", ["0 9 * * *", "0 0 9 * *"]],
    ["a no-break space", "0 9 * *\u00a01", ["0 9 * * 1"]],
    ["a command", "0 9 * * 1-5 /usr/bin/report", ["0 9 * * 1-5"]],
    ["a longer command", "0 9 * * MON /usr/bin/report to the boss", ["0 9 * * 1"]],
    ["a line that is switched off", "# 0 9 * * *", ["0 9 * * *"]],
    ["a line of Quartz, which counts from Sunday", "0 0 12 ? * 2-6", ["0 12 * * 1-5"]],
  ])("%s: %s", (_, text, wanted) => {
    expect(safeParseCron(text).ok).toBe(false);
    expect(texts(text)).toEqual(wanted);
  });

  it("a time zone before the fields is kept", () => {
    const [only] = correctionsOf("TZ=Asia/Tokyo 0 9 * * *");
    expect(only).toEqual({ expression: "0 9 * * *", timeZone: "Asia/Tokyo" });
    expect(isTimeZone(only?.timeZone ?? "")).toBe(true);
  });

  it.each(["0 9 * *", "0 24 * * *", "0 0 L * *", "@reboot", "hello"])(
    "%s: there is nothing to offer",
    (text) => {
      expect(texts(text)).toEqual([]);
    },
  );
});
