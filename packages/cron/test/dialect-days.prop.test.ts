import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  CRON_DIALECTS,
  type CronDialect,
  occurrencesBetween,
  previousOccurrence,
  safeParseSchedule,
} from "../src/index.ts";

// The reference goes through the calendar and asks of each day whether the items of the two day
// fields select it. It shares no code with the package.

interface Day {
  readonly at: number;
  readonly date: number;
  /** Sunday is 0. */
  readonly weekday: number;
  readonly monthLength: number;
}

interface Item {
  readonly text: string;
  readonly selects: (day: Day) => boolean;
}

const DAY = 86_400_000;
/** In these years a February of 28 days ends on a Sunday, and so does one of 29 days. */
const [START, END] = [Date.UTC(2027, 0), Date.UTC(2033, 0)];
const DAYS = Array.from({ length: (END - START) / DAY }, (_, index): Day => {
  const day = new Date(START + index * DAY);
  const last = new Date(Date.UTC(day.getUTCFullYear(), day.getUTCMonth() + 1, 0));
  const [date, monthLength] = [day.getUTCDate(), last.getUTCDate()];
  return { at: day.getTime(), date, weekday: day.getUTCDay(), monthLength };
});

/** Whether no other day from Monday to Friday of the month is as near to the date `target`. */
function isNearestWeekday({ date, weekday, monthLength }: Day, target: number): boolean {
  if (target < 1 || target > monthLength) return false;
  const nearest = [0, -1, 1, -2, 2]
    .map((distance) => target + distance)
    .find((one) => one >= 1 && one <= monthLength && ((weekday + one - date + 35) % 7) % 6 !== 0);
  return nearest === date;
}

const item = (text: string, selects: Item["selects"]): Item => ({ text, selects });
const number = (min: number, max: number) => fc.integer({ min, max });
const ANY = item("*", () => true);
const NAMES = "SUN MON TUE WED THU FRI SAT".split(" ");

function itemsOf(dialect: CronDialect) {
  const isSpring = dialect === "spring";
  const isQuartzLike = ["quartz", "eventbridge", "cloudflare"].includes(dialect);
  const hasLast = dialect !== "vixie" && dialect !== "kubernetes";
  const day = fc.tuple(number(0, 6), fc.boolean()).map(([value, isNamed]) => ({
    value,
    text: isNamed ? (NAMES[value] as string) : `${value + Number(isQuartzLike)}`,
  }));
  const target = fc.oneof(number(1, 31), fc.constantFrom(1, 2, 28, 29, 30, 31));
  const before = number(1, isSpring ? 27 : 30);
  const dates = [
    target.map((n) => item(`${n}`, ({ date }) => date === n)),
    number(1, 25).map((n) => item(`${n}-${n + 6}`, ({ date }) => date >= n && date < n + 7)),
    fc.constant(item("*/2", ({ date }) => date % 2 === 1)),
    hasLast && fc.constant(item("L", ({ date, monthLength }) => date === monthLength)),
    (isQuartzLike || isSpring) &&
      fc.oneof(
        before.map((n) => item(`L-${n}`, ({ date, monthLength }) => date === monthLength - n)),
        fc.constant(item("LW", (one) => isNearestWeekday(one, one.monthLength))),
      ),
    isQuartzLike && target.map((n) => item(`${n}W`, (one) => isNearestWeekday(one, n))),
    isQuartzLike &&
      before.map((n) => item(`L-${n}W`, (one) => isNearestWeekday(one, one.monthLength - n))),
    // Spring goes back by one day at most.
    isSpring &&
      target.map((n) => item(`${n}W`, (one) => isNearestWeekday(one, n) && one.date >= n - 1)),
  ];
  const everyOther = isSpring ? [1, 3, 5, 0] : [0, 2, 4, 6];
  const weekdays = [
    day.map(({ text, value }) => item(text, ({ weekday }) => weekday === value)),
    fc.constant(item("MON-FRI", ({ weekday }) => weekday % 6 !== 0)),
    fc.constant(item("*/2", ({ weekday }) => everyOther.includes(weekday))),
    hasLast &&
      day.map(({ text, value }) =>
        item(`${text}L`, (one) => one.weekday === value && one.date + 7 > one.monthLength),
      ),
    hasLast &&
      fc
        .tuple(day, number(1, 5))
        .map(([{ text, value }, n]) =>
          item(`${text}#${n}`, (one) => one.weekday === value && Math.ceil(one.date / 7) === n),
        ),
  ];
  const field = (all: readonly (fc.Arbitrary<Item> | false)[]) => {
    const one = fc.oneof(...all.filter((kind) => kind !== false));
    const list = fc
      .tuple(one, one)
      .map(([a, b]) => item(`${a.text},${b.text}`, (day) => a.selects(day) || b.selects(day)));
    return isSpring ? fc.oneof(one, list) : one;
  };
  const [date, weekday, any] = [field(dates), field(weekdays), fc.constant(ANY)];
  const alone = [fc.tuple(date, any), fc.tuple(any, weekday)];
  const needsMark = dialect === "quartz" || dialect === "eventbridge";
  return needsMark ? fc.oneof(...alone) : fc.oneof(...alone, fc.tuple(date, weekday));
}

function textOf(dialect: CronDialect, date: string, weekday: string): string {
  const marked = weekday === "*" ? `${date} * ?` : `? * ${weekday}`;
  if (dialect === "quartz") return `0 0 0 ${marked}`;
  if (dialect === "eventbridge") return `cron(0 0 ${marked} *)`;
  return `${dialect === "spring" ? "0 " : ""}0 0 ${date} * ${weekday}`;
}

it.each(CRON_DIALECTS)(
  "%s selects the days that its two day fields define (C14)",
  async (dialect) => {
    const property = fc.property(itemsOf(dialect), ([date, weekday]) => {
      const result = safeParseSchedule(textOf(dialect, date.text, weekday.text), { dialect });
      if (!result.ok) {
        expect(result.diagnostics).toMatchObject([{ code: "crontab.no-equal" }]);
        expect(`${dialect} ${date.text} ${weekday.text}`).toMatch(/^spring (?!\* )\S+ .*[L#]/);
        return;
      }
      const isStar = ({ text }: Item) => (dialect === "vixie" ? text[0] === "*" : text === "*");
      const isEither = dialect !== "spring" && !isStar(date) && !isStar(weekday);
      const expected = DAYS.filter((day) =>
        isEither
          ? date.selects(day) || weekday.selects(day)
          : date.selects(day) && weekday.selects(day),
      ).map(({ at }) => at);
      const window = { after: START - 1, through: END - 1 };
      expect(occurrencesBetween(result.value, window, { limit: Infinity })).toEqual(expected);
      const last = expected.at(-1);
      if (last !== undefined) expect(previousOccurrence(result.value, END)).toBe(last);
      expect(result.warnings.some(({ code }) => code === "crontab.either-day")).toBe(isEither);
    });
    await fc.assert(property);
  },
);
