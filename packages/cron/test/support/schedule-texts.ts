import * as fc from "fast-check";
import { CRON_DIALECTS, type CronDialect } from "../../src/index.ts";

const oneOf = (words: string) => fc.constantFrom(...words.split(" "));

const second = oneOf("0 0 0 30 59 */20 10,45");
const minute = oneOf("0 30 59 */15 5,55 *");
const hour = oneOf("0 2 9 23 1-3 */2 *");
const month = oneOf("* * * 2 JAN,DEC 3-10");
const year = oneOf("* * 2027 2026,2028 2026-2030/2");
const quartzDays = fc.oneof(
  oneOf("* 1 13 31 */2 L L-2 LW 1W 15W 31W L-2W").map((date) => [date, "?"]),
  oneOf("* 1 2-6 MON-FRI SAT-SUN 6L FRIL 1#5 6#3 L").map((weekday) => ["?", weekday]),
);
const DAYS = {
  vixie: fc.tuple(oneOf("* * 13 31 */2"), oneOf("* 5 7 5-7 0-7 FRI SAT-SUN 5-0")),
  kubernetes: fc.tuple(oneOf("* ? 13 */2 5/10"), oneOf("* ? 5 FRI 1/2")),
  "cron-parser": fc.tuple(oneOf("* ? 13 */2 L 15,L"), oneOf("* ? 7 2-6 FRI 1/2 0L FRIL 5#3")),
  quartz: quartzDays,
  eventbridge: quartzDays,
  cloudflare: fc.tuple(oneOf("* * 13 */2 L LW 1W 30W L-2W"), oneOf("* * 1 7 2-6 FRI */2 6L 6#3 L")),
  spring: fc.oneof(
    fc.tuple(oneOf("* ? 1-7 */2 L L-2 LW 15W 31W 1W,L"), oneOf("* ? 0 7 MON */2 SAT-SUN SUN-TUE")),
    fc.tuple(oneOf("* ?"), oneOf("5L 0L FRI#3 1#1,1#3")),
  ),
};

function textIn(dialect: CronDialect) {
  const none = fc.constant("");
  const first = { quartz: second, spring: second, "cron-parser": fc.oneof(none, second) }[
    dialect as string
  ];
  const last = { eventbridge: year, quartz: fc.oneof(none, year) }[dialect as string];
  return fc
    .tuple(first ?? none, minute, hour, DAYS[dialect], month, last ?? none)
    .map(([s, m, h, [date, weekday], months, y]) => [s, m, h, date, months, weekday, y].join(" "))
    .map((text) => ({ text: text.trim(), dialect }));
}

/** A text that uses the features of a dialect, and that dialect. */
export const scheduleText = fc.oneof(...CRON_DIALECTS.map(textIn));
