import type { FieldRule } from "../model/field-rules.ts";
import type { Note } from "./notes.ts";

// Diagnostics for a user who wants an interval, and writes an oversized step or `@every`.

export const STEP_UNREACHED = "cron.step-unreached";

const USE_INTERVAL = "use an interval: everySeconds";
const WRITE_TIMES = "write the times at which it should run";

/** Every 90 minutes, which needs two schedules. */
const NINETY_MINUTES = ["0 */3 * * *", "30 1-22/3 * * *"];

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
    help: `write ${first} if this is meant; a longer step needs the next field`,
    advice: USE_INTERVAL,
  };
}

export type MacroWording = Pick<Note, "message" | "help" | "advice">;

/**
 * The error message and help for `@reboot`, `@every`, `rate(…)` and `at(…)`, which are not cron
 * expressions. `undefined` for any other words. `inDialect` writes five fields as the reader must.
 */
export function macroWording(
  [macro = "", time = ""]: readonly string[],
  inDialect = (fields: string): string => fields,
): MacroWording | undefined {
  const interval = {
    help: `${WRITE_TIMES}, such as ${inDialect("*/15 * * * *")} for every 15 minutes`,
    advice: USE_INTERVAL,
  };
  if (macro.startsWith("rate(")) {
    const message = "rate(…) counts from the creation of its schedule, not from a time of day";
    return { message, ...interval };
  }
  if (macro.startsWith("at(")) {
    const message = "at(…) is a single time, not a cron expression";
    const advice = "use cron(…) with a year, in the dialect eventbridge";
    return { message, help: WRITE_TIMES, advice };
  }
  if (/^@reboot$/i.test(macro)) {
    const message = "@reboot means when the machine starts, which is not a time of day";
    return { message, help: WRITE_TIMES, advice: "start this work when the machine starts" };
  }
  if (!/^@every$/i.test(macro)) return undefined;
  const message = "@every counts from the last start, not from a time of day";
  const [first, second] = timesEvery(time).map(inDialect);
  if (first === undefined) return { message, ...interval };
  return { message, help: `write ${second ? `two schedules, ${first} and ${second}` : first}` };
}

/**
 * The cron expression for an `@every` duration that divides an hour or a day, such as `5m` or `2h`,
 * or the two expressions for 90 minutes. Empty for any other duration.
 */
function timesEvery(time: string): readonly string[] {
  const [, hours = 0, minutes = 0] = /^(?:(\d+)h)?(?:(\d+)m)?(?:0s)?$/.exec(time) ?? [];
  const all = Number(hours) * 60 + Number(minutes);
  if (all === 0) return [];
  if (all === 90) return NINETY_MINUTES;
  if (all === 1440) return ["0 0 * * *"];
  if (all < 60 && 60 % all === 0) return [`${all === 1 ? "*" : `*/${all}`} * * * *`];
  if (all % 60 !== 0 || 1440 % all !== 0) return [];
  return [`0 ${all === 60 ? "*" : `*/${all / 60}`} * * *`];
}
