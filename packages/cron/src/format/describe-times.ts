import {
  count,
  endsOf,
  every,
  join,
  list,
  ordinalWord,
  stepOf,
  type Values,
} from "./describe-words.ts";
import { rangesOf } from "./format.ts";

// The first of these forms that fits is used:
//
// 1. an interval, all day or in a few spans: "every 15 minutes from 09:00 through 17:45";
// 2. a list: "at 09:00 and 17:30";
// 3. the times within an hour, then the hours: "at 5 and 20 minutes past every hour".
//
// A step is called an interval only if it divides the next larger unit. Any other step starts over
// with a shorter gap: minute 56 of `*/7` is followed by minute 0.

/** The fields that select the times of a day. */
export interface Times {
  readonly hours: Values;
  readonly minutes: Values;
  readonly seconds: Values;
}

/** The first and the last minute of a part of the day, counted from midnight. */
type Span = readonly [number, number];

const MAX_LISTED_TIMES = 8;
const MAX_SPANS = 3;
/** With fewer times per span than this, a list is easier to read than an interval. */
const MIN_TIMES_PER_SPAN = 4;
const UNIT_SECONDS = { second: 1, minute: 60 } as const;

/** The times of a day, as a phrase that starts with "at" or "every". */
export function describeTimes(times: Times): string {
  const { hours, minutes, seconds } = times;
  const perHour = minutes.length * seconds.length;
  const hourStep = cycleOf(hours, 24);
  const startsAtMidnight = hours[0] === 0 && minutes[0] === 0 && seconds[0] === 0;
  if (hourStep && perHour === 1 && startsAtMidnight) return every(hourStep * 3600);
  if (hours.length === 24) return withinHour(times, "every hour");

  const starts = hours.flatMap((hour) => minutes.map((minute) => hour * 60 + minute));
  const interval = asInterval(starts, times);
  if (interval !== undefined) return interval;
  if (perHour === 1 || perHour * hours.length <= MAX_LISTED_TIMES) return asList(starts, times);
  return `${withinHour(times, "the hour")} ${describeHours(times)}`;
}

/**
 * The times as an interval, "every 15 minutes from 09:00 through 17:45", or `undefined` if they do
 * not form one. `starts` are the matching minutes, counted from midnight.
 */
function asInterval(starts: Values, times: Times): string | undefined {
  const { hours, minutes, seconds } = times;
  const stepSeconds =
    seconds.length > 1
      ? cycleOf(seconds, 60)
      : minutes.length > 1
        ? intervalOf(minutes, 60, 60)
        : (intervalOf(hours, 24, 3600) ?? 3600);
  if (stepSeconds === undefined) return undefined;
  const spans: [number, number][] = [];
  for (const start of starts) {
    const span = spans.at(-1);
    if (span && start - span[1] === Math.ceil(stepSeconds / 60)) span[1] = start;
    else spans.push([start, start]);
  }
  const maxSpans = Math.min(MAX_SPANS, (starts.length * seconds.length) / MIN_TIMES_PER_SPAN);
  if (spans.length > maxSpans) return undefined;
  const lone = spans.filter(([from, to]) => from === to && seconds.length === 1);
  const repeating = spans.filter((span) => !lone.includes(span));
  const text = `${every(stepSeconds)} ${describeSpans(repeating, times)}`;
  const loneStarts = lone.map(([start]) => start);
  return lone.length === 0 ? text : `${text} and ${asList(loneStarts, times)}`;
}

function asList(starts: Values, times: Times): string {
  const { seconds } = times;
  const clocks = starts.flatMap((start) => seconds.map((second) => clock(start, second, times)));
  return `at ${join(clocks)}`;
}

function withinHour({ minutes, seconds }: Times, hour: string): string {
  const [minute] = endsOf(minutes);
  const [, second] = endsOf(seconds);
  if (second === 0) return past(minutes, "minute", hour);
  if (minutes.length === 60) return past(seconds, "second", "every minute");
  if (seconds.length === 1 && minutes.length === 1) {
    const wholeMinutes = minute === 0 ? "" : `${count(minute, "minute")} and `;
    return `at ${wholeMinutes}${count(second, "second")} past ${hour}`;
  }
  const step = minute === 0 && cycleOf(minutes, 60);
  const withinMinute = past(seconds, "second", "the minute");
  if (step && seconds.length === 1) return `${every(step * 60)} ${withinMinute}`;
  const which =
    step && minutes.length > MIN_TIMES_PER_SPAN
      ? `every ${ordinalWord(step)} minute`
      : `${minutes.length === 1 ? "minute" : "minutes"} ${list(minutes)} of ${hour}`;
  return `${withinMinute} during ${which}`;
}

/**
 * Describes the minutes of an hour or the seconds of a minute: "at 5 minutes past every hour".
 * `whole` is the phrase for the enclosing unit, here "every hour".
 */
function past(values: Values, unit: keyof typeof UNIT_SECONDS, whole: string): string {
  const [first, last] = endsOf(values);
  const stepSeconds = intervalOf(values, 60, UNIT_SECONDS[unit]);
  if (stepSeconds && first === 0 && cycleOf(values, 60)) return every(stepSeconds);
  if (stepSeconds && values.length > MIN_TIMES_PER_SPAN) {
    return `${every(stepSeconds)} from ${unit} ${first} through ${last} of ${whole}`;
  }
  if (first === last) return `at ${count(first, unit)} past ${whole}`;
  const numbers = values.length > MAX_LISTED_TIMES ? list(values) : join(values.map(String));
  return `at ${numbers} ${unit}s past ${whole}`;
}

function describeHours(times: Times): string {
  const { hours, minutes } = times;
  const [first, last] = endsOf(minutes);
  const step = stepOf(hours, MAX_SPANS + 1) ?? 1;
  const ranges = step === 1 ? rangesOf(hours) : [endsOf(hours)];
  const spans = ranges.map(([from, to]): Span => [from * 60 + first, to * 60 + last]);
  const text = describeSpans(spans, times);
  return step === 1 ? text : `during every ${ordinalWord(step)} hour ${text}`;
}

function describeSpans(spans: readonly Span[], times: Times): string {
  const [first, last] = endsOf(times.seconds);
  return join(
    spans.map(
      ([from, to]) => `from ${clock(from, first, times)} through ${clock(to, last, times)}`,
    ),
  );
}

/**
 * The step between the values, if they stay evenly spaced when the field wraps around at `size`: 15
 * for the minutes 0, 15, 30 and 45. Otherwise `undefined`.
 */
function cycleOf(values: Values, size: number): number | undefined {
  const step = stepOf(values);
  return step === size / values.length ? step : undefined;
}

/** The step of evenly spaced values in seconds, if it divides the size of their field. */
function intervalOf(values: Values, size: number, unitSeconds: number): number | undefined {
  const step = stepOf(values);
  return step && size % step === 0 ? step * unitSeconds : undefined;
}

/** "09:00", or "09:00:30" if any of the times is not a whole minute. */
function clock(minuteOfDay: number, second: number, { seconds }: Times): string {
  const parts = [Math.floor(minuteOfDay / 60), minuteOfDay % 60];
  if (seconds.at(-1) !== 0) parts.push(second);
  return parts.map((part) => String(part).padStart(2, "0")).join(":");
}
