import { describe, expect, it } from "vitest";
import { admitCron, type Diagnostic } from "../src/index.ts";

function only(text: string): Diagnostic {
  const result = admitCron(text);
  const [found, ...more] = result.ok ? result.warnings : result.diagnostics;
  if (found === undefined || more.length > 0) throw new Error(`expected one diagnostic: ${text}`);
  return found;
}

const TIMES = "write the times at which it should run, such as */15 * * * * for every 15 minutes";
const INTERVAL = "use an interval: everySeconds";
const FIVE = "write five fields: minute, hour, day of month, month, weekday";
const DAYS = "use values from 1 to 31";
const CLOUDFLARE = 'set dialect to "cloudflare", where it runs at 00:00 on';

describe("what admission says to an expression of another program", () => {
  it.each([
    // Words of a crontab.
    ["@daily", "write 0 0 * * *"],
    ["@every 5m", "write */5 * * * *"],
    ["@every 1m", "write * * * * *"],
    ["@every 1h0m0s", "write 0 * * * *"],
    ["@every 8h", "write 0 */8 * * *"],
    ["@every 24h", "write 0 0 * * *"],
    ["@every 90m", "write two schedules, 0 */3 * * * and 30 1-22/3 * * *"],
    ["@every 7m", TIMES, INTERVAL],
    ["@every 30s", TIMES, INTERVAL],
    // More than five fields.
    [
      "0 9 * * * /usr/bin/report -v",
      "remove what follows the five fields: a schedule does not include the command",
    ],
    [
      "0 9 * * * 2026",
      FIVE,
      "no dialect accepts it either: set the one that it was written for to see why",
    ],
    ["0 0 9 * * *", "write 0 9 * * * (at 09:00 every day) if the first field is seconds"],
    ["cron(30 2 * * ? *)", "write 30 2 * * *"],
    ["rate(5 minutes)", TIMES, INTERVAL],
    ["cron(0 9 ? * 2-6 *)", "write 0 9 * * 1-5"],
    [
      "0/5 * * * * ?",
      FIVE,
      'set dialect to "cron-parser" or "quartz" or "spring", where it runs every 5 seconds',
    ],
    [
      "30 0 9 * * *",
      FIVE,
      'set dialect to "cron-parser" or "spring", where it runs at 09:00:30 every day',
    ],
    // The dialects disagree.
    [
      "0 0 9 ? * 2",
      "write 0 9 * * 2 to run at 09:00 on Tuesday, or 0 9 * * 1 to run at 09:00 on Monday",
      "set the dialect that it was written for: " +
        "in cron-parser and spring it runs at 09:00 on Tuesday; " +
        "in quartz it runs at 09:00 on Monday",
    ],
    [
      "0 15 6 1-7 * MON",
      "write 15 6 1-7 * 1 to run at 06:15 on the first Monday of the month",
      "set the dialect that it was written for: " +
        "in cron-parser it runs at 06:15 on the 1st through 7th of the month and on every Monday; " +
        "in spring it runs at 06:15 on the first Monday of the month",
    ],
    [
      "0 18 * * 6L",
      "use values from 0 to 6",
      "set the dialect that it was written for: " +
        "in cron-parser it runs at 18:00 on the last Saturday of the month; " +
        "in cloudflare it runs at 18:00 on the last Friday of the month",
    ],
    [
      "0 9 * * 7",
      "write 0",
      "set the dialect that it was written for: " +
        "in cron-parser and vixie it runs at 09:00 on Sunday; " +
        "in cloudflare it runs at 09:00 on Saturday",
    ],
    // Values that have an equivalent: the whole expression, all its errors fixed.
    ["0 9 ? JAN MON-FRI", "write 0 9 * 1 1-5"],
    ["0 9 * * MON#2", "write 0 9 8-14 * 1"],
    ["0 9 * * FRI#5", "write 0 9 29-31 * 5"],
    // Values that have none.
    ["H 3 * * *", "choose a number", "parse it as cron-parser with a seed"],
    ["0~30 3 * * *", "choose a number: nothing is picked at random"],
    ["0 0 LW * *", DAYS, `${CLOUDFLARE} the last weekday of the month`],
    ["0 0 1W * *", DAYS, `${CLOUDFLARE} the first weekday of the month`],
    ["0 0 L-3 * *", DAYS, `${CLOUDFLARE} the fourth-to-last day of the month`],
    ["0 0 1W * ?", DAYS, "set a dialect that has it, or select the day with monthlyPosition"],
    ["0 9\u201317 * * *", "write a plain hyphen"],
    ["0 22-6 * * *", "write 22-23,0-6"],
    [
      "TZ=UTC 0 9 * * *",
      "remove it: a time zone is not part of the expression",
      "set timezone in a schedule, or timeZone in a search",
    ],
  ])("%s: %s", (text, help, advice?: string) => {
    expect(only(text)).toMatchObject({ help, ...(advice && { advice }) });
    const offered = /^write ((?:\S+ ){4}[^\s:]+)(?::|$)/.exec(help)?.[1];
    if (offered !== undefined) expect(admitCron(offered)).toMatchObject({ ok: true });
  });

  it("@reboot is reported as not a time of day, and gets no five fields", () => {
    expect(only("@reboot")).toMatchObject({
      code: "cron.macro",
      message: "@reboot means when the machine starts, which is not a time of day",
      advice: "start this work when the machine starts",
    });
  });

  it("a step that never comes to a second value is a warning, any other step is not", () => {
    expect(only("*/90 * * * *")).toMatchObject({
      code: "cron.step-unreached",
      severity: "warning",
      message: "minute has 60 values, so */90 matches only 0",
    });
    expect(only("0 */48 * * *").help).toContain("write 0 if this is meant");
    for (const text of ["*/60 * * * *", "*/45 * * * *", "0 */24 * * *", "0-30/50 * * * *"]) {
      expect(admitCron(text)).toMatchObject({ ok: true, warnings: [] });
    }
  });
});
