import type { FieldRule } from "../model/field-rules.ts";
import type { Note } from "./notes.ts";

// Diagnostics for a user who wants an interval, and writes an oversized step or `@every`.

export const STEP_UNREACHED = "cron.step-unreached";

/** Every 90 minutes, which needs two schedules. */
const NINETY_MINUTES = "0 */3 * * * and 30 1-22/3 * * *";

/** The warning for an item such as `*\/90`, whose step is longer than its whole field. */
export function unreachedStep(
  item: string,
  { key, name, min, max }: FieldRule,
  start = min,
): Note | undefined {
  const [, first = start, step] = /^(\w+)?.*\/(\d+)$/.exec(item) ?? [];
  const count = key === "dayOfWeek" ? 7 : max - min + 1;
  if (step === undefined || Number(step) <= count) return undefined;
  return {
    code: STEP_UNREACHED,
    severity: "warning",
    message: `${name} has ${count} values, so ${item} matches only ${first}`,
    help: `write ${first} if this is meant; a longer step needs the next field, or everySeconds`,
  };
}

export type Advice = Pick<Note, "message" | "help">;

/**
 * The error message and help for `@reboot`, `@every`, `rate(…)` and `at(…)`, which are not cron
 * expressions. `undefined` for any other words.
 */
export function macroAdvice([macro = "", time = ""]: readonly string[]): Advice | undefined {
  if (macro.startsWith("rate(")) {
    const message = "rate(…) counts from the creation of its schedule, not from a time of day";
    return { message, help: "use an interval: everySeconds" };
  }
  if (macro.startsWith("at(")) {
    const message = "at(…) is a single time, not a cron expression";
    return { message, help: "use cron(…) with a year, in the dialect eventbridge" };
  }
  if (/^@reboot$/i.test(macro)) {
    const message = "@reboot means when the machine starts, which is not a time of day";
    return { message, help: "start this work when the machine starts" };
  }
  if (!/^@every$/i.test(macro)) return undefined;
  const message = "@every counts from the last start, not from a time of day";
  const times = timesEvery(time);
  return { message, help: times ? `write ${times}` : "use an interval: everySeconds" };
}

/**
 * The cron expression for an `@every` duration that divides an hour or a day, such as `5m` or `2h`,
 * or the two expressions for 90 minutes. `undefined` for any other duration.
 */
function timesEvery(time: string): string | undefined {
  const [, hours = 0, minutes = 0] = /^(?:(\d+)h)?(?:(\d+)m)?(?:0s)?$/.exec(time) ?? [];
  const all = Number(hours) * 60 + Number(minutes);
  if (all === 0) return undefined;
  if (all === 90) return `two schedules, ${NINETY_MINUTES}`;
  if (all === 1440) return "0 0 * * *";
  if (all < 60 && 60 % all === 0) return `${all === 1 ? "*" : `*/${all}`} * * * *`;
  if (all % 60 !== 0 || 1440 % all !== 0) return undefined;
  return `0 ${all === 60 ? "*" : `*/${all / 60}`} * * *`;
}
