import { describeCron, parseSchedule } from "@mesh/cron";
import { describe, expect, it } from "vitest";
import { correctionsOf, misspeltMacro } from "../../src/playground/corrections.ts";

describe("what is offered for a refused expression", () => {
  it.each([
    ["0 9 * * MON-FRI", [["cron-parser", "vixie", "kubernetes", "cloudflare"]]],
    ["0 9 */2 * MON", [["cron-parser", "kubernetes", "cloudflare"], ["vixie"]]],
    ["0 12 * * ? *", [["cron-parser"], ["eventbridge"]]],
    ["0 0 12 ? * 2-6", [["cron-parser", "spring"], ["quartz"]]],
    ["0 0 9 * * ? 2030", [["quartz"]]],
    ["cron(0 12 * * ? *)", [["eventbridge"]]],
    ["0 0 L * *", [["cron-parser", "cloudflare"]]],
    ["0 18 * * 6L", [["cron-parser"], ["cloudflare"]]],
  ])("%s is kept, with one description for each of %j", (text, groups) => {
    const corrections = correctionsOf(text);
    expect(corrections.map(({ dialects }) => dialects)).toEqual(groups);
    for (const { expression, dialects, description } of corrections) {
      expect(expression).toBe(text);
      for (const dialect of dialects) {
        expect(description).toBe(describeCron(parseSchedule(text, { dialect })));
      }
    }
  });

  it.each([
    ["0 9 1\u00a0* *", { expression: "0 9 1 * *" }],
    ["# 0 9 * * *", { expression: "0 9 * * *" }],
    ["0 9 1 * 1 /usr/bin/report -x", { expression: "0 9 1 * 1", dialects: ["vixie"] }],
    [
      "TZ=Asia/Tokyo 0 9 * * *",
      { expression: "0 9 * * *", dialects: ["kubernetes"], timeZone: "Asia/Tokyo" },
    ],
  ])("the fields are taken from %j", (text, expected) => {
    expect(correctionsOf(text)).toMatchObject([expected]);
  });

  it.each([
    "0 9 * *",
    "0 24 * * *",
    "0 22-4 * * *",
    "0 9 * * * 2030",
    "0 0 9 * * H",
    "@reboot",
    "#",
  ])("%s: there is nothing to offer", (text) => {
    expect(correctionsOf(text)).toEqual([]);
  });
});

it.each([
  ["@dayly", "@daily"],
  ["@Hourly /usr/bin/report", "@hourly /usr/bin/report"],
  ["@daily", undefined],
  ["@reboot", undefined],
  ["@every 5m", undefined],
])("the macro in %s is corrected to %s", (text, corrected) => {
  expect(misspeltMacro(text)?.corrected).toBe(corrected);
});
