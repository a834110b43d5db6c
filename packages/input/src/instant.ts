import { argumentRangeError } from "./argument-error.ts";
import { checkWhen } from "./arguments.ts";
import { problem, quote } from "./diagnostic.ts";
import type { Check } from "./shape.ts";
import type { Instant } from "./when.ts";

/** The first and the last instant whose year has four digits. */
const FIRST_INSTANT = -62_167_219_200_000;
const LAST_INSTANT = 253_402_300_799_999;

export function isInstant(value: unknown): value is Instant {
  return (
    Number.isInteger(value) &&
    (value as number) >= FIRST_INSTANT &&
    (value as number) <= LAST_INSTANT
  );
}

/**
 * The instant of a `When`. For any other value, throws a `TypeError` or `RangeError` that names the
 * argument and says what to pass.
 */
export function checkInstant(value: unknown, argument: string): Instant {
  const at = typeof value === "number" ? value : checkWhen(value, argument);
  if (!isInstant(at)) {
    const range = "whole milliseconds within the years 0000 to 9999";
    throw argumentRangeError(`${argument} must be ${range}, found ${at}`);
  }
  // JSON has no minus zero, so it becomes an ordinary zero here and not only after storing.
  return at === 0 ? 0 : at;
}

export const instant: Check = (value, pointer, problems) => {
  if (isInstant(value)) return;
  const isWhole = Number.isInteger(value);
  const message = `must be epoch milliseconds${isWhole ? " within the years 0000 to 9999" : ""}`;
  const code = isWhole ? "limit.range" : "shape.type";
  problems.push(problem(code, pointer, message, { found: quote(value) }));
};
