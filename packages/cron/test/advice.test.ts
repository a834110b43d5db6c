import { describe, expect, it } from "vitest";
import { admitCron, type Diagnostic } from "../src/index.ts";

function only(text: string): Diagnostic {
  const result = admitCron(text);
  const [found, ...more] = result.ok ? result.warnings : result.diagnostics;
  if (found === undefined || more.length > 0) throw new Error(`expected one diagnostic: ${text}`);
  return found;
}

const USE_INTERVAL =
  "a minute is the shortest step; to run a CronJob more often, replace schedule with everySeconds";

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
    ["@every 7m", "write times: 0 * * * * is every hour"],
    ["@every 30s", "write times: 0 * * * * is every hour"],
    // More than five fields.
    ["0 9 * * * /usr/bin/report -v", "write 0 9 * * *: a schedule does not include the command"],
    ["0 9 * * * 2026", "write 0 9 * * *: there is no year"],
    ["0 0 9 * * *", "write 0 9 * * *: there are no seconds"],
    ["0 0 9 * * MON-FRI", "write 0 9 * * 1-5: there are no seconds"],
    ["*/10 * * * * *", `write * * * * *: ${USE_INTERVAL}: 10`],
    ["* * * * * *", `write * * * * *: ${USE_INTERVAL}: 1`],
    ["0/5 * * * * ?", `write * * * * *: ${USE_INTERVAL}: 5`],
    ["*/10 * 9 * * *", `write * 9 * * *: ${USE_INTERVAL}`],
    ["30 0 9 * * *", "write 0 9 * * *: a minute is the shortest step"],
    // With a `?` it is Quartz, which counts weekdays from 1 and steps from a value.
    ["0 0 9 ? * 2-6 2026", "write 0 9 * * 1-5: there are no seconds"],
    ["0 0/15 9 * * ?", "write 0-59/15 9 * * *: there are no seconds"],
    ["0 15 10 ? * 6#3", "write 15 10 15-21 * 5: there are no seconds"],
    ["0 0 12 L * ?", "leave out seconds and years, then check 0 12 L * *"],
    // Values that have an equivalent: the whole expression, all its errors fixed.
    ["0 9 ? JAN MON-FRI", "write 0 9 * 1 1-5"],
    ["0 9 * * 7", "write 0 9 * * 0"],
    ["0 9 * * 1#2", "write 0 9 8-14 * 1"],
    ["0 9 * * FRI#5", "write 0 9 29-31 * 5"],
    ["H/15 * * * *", "write */15"],
    // Values that have none.
    ["H 3 * * *", "choose a number: nothing is picked at random"],
    ["0~30 3 * * *", "choose a number: nothing is picked at random"],
    ["0 0 L * *", "write * and set monthlyPosition: -1 on the CronJob"],
    ["0 0 LW * *", "let the work check the date"],
    ["0 0 15W * *", "use three schedules: day 15 with weekday 1-5, 14 with 5, 16 with 1"],
    ["0 0 * * FRIL", "write only the weekday and set monthlyPosition: -1 on the CronJob"],
    ["0 9\u201317 * * *", "write a plain hyphen"],
    // Where two corrections are possible, both stay.
    ["0 22-6 * * *", "write 22-23,0-6 to continue after 23, or write 6-22"],
    ["TZ=UTC 0 9 * * *", "remove it and set timezone instead"],
  ])("%s: %s", (text, help) => {
    expect(only(text).help).toBe(help);
    const offered = /^write ((?:\S+ ){4}[^\s:]+)(?::|$)/.exec(help)?.[1];
    if (offered !== undefined) expect(admitCron(offered)).toMatchObject({ ok: true });
  });

  it("@reboot is reported as not a time of day, and gets no five fields", () => {
    expect(only("@reboot")).toMatchObject({
      code: "cron.macro",
      message: "@reboot means when the machine starts, which is not a time of day",
      help: "start this work when the machine starts",
    });
  });

  it("a step that never comes to a second value is a warning, any other step is not", () => {
    expect(only("*/90 * * * *")).toMatchObject({
      code: "cron.step-unreached",
      severity: "warning",
      message: "minute has 60 values, so */90 matches only 0",
      help: expect.stringContaining("0 */3 * * * and 30 1-22/3 * * * every 90 minutes"),
    });
    expect(only("0 */48 * * *").help).toBe("write 0 if this is meant");
    for (const text of ["*/60 * * * *", "*/45 * * * *", "0 */24 * * *", "0-30/50 * * * *"]) {
      expect(admitCron(text)).toMatchObject({ ok: true, warnings: [] });
    }
  });
});
