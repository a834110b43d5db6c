import {
  argumentTypeError,
  checkInstant,
  type Instant,
  parseInstant,
  quote,
  type When,
} from "@mesh/input";
import { fitDelayMs, floorTime } from "./bounds.ts";

const SECONDS = /^\d+(\.\d+)?$/;
/** `Sun, 06 Nov 1994 08:49:37 GMT`, or the obsolete `Sunday, 06-Nov-94 08:49:37 GMT`. */
const DATE = /^[a-z]{3,9},? (\d\d?[ -][a-z]{3})[ -](\d\d|\d{4}) (\d\d:\d\d:\d\d \S+)$/i;
/** The obsolete `Sun Nov  6 08:49:37 1994`, which means GMT. */
const ASCTIME = /^[a-z]{3} ([a-z]{3} {1,2}\d\d?) (\d\d:\d\d:\d\d) (\d{4})$/i;

/**
 * The delay in milliseconds that a `Retry-After` header asks for, as seconds or as an HTTP date.
 * A date that has passed gives 0. A missing or invalid value gives `undefined`, so that your
 * backoff applies if you pass the result as `retryAfterMs`.
 *
 * The server chooses the delay, which can be as long as a billion seconds.
 *
 * @example
 * parseRetryAfter(response.headers.get("retry-after"), Date.now());
 */
export function parseRetryAfter(
  header: string | readonly string[] | null | undefined,
  now: When,
): number | undefined {
  const from = checkInstant(floorTime(now), "now");
  if (typeof header === "object" && header !== null && !Array.isArray(header)) {
    throw argumentTypeError(`header must be the value of Retry-After, found ${quote(header)}`);
  }
  const text = String(header ?? "").trim();
  if (SECONDS.test(text)) return fitDelayMs(Number(text) * 1000);
  const date = parseInstant(withFullDate(text, from) ?? "");
  return date.ok ? fitDelayMs(date.value - from) : undefined;
}

/**
 * An HTTP date rewritten for `parseInstant`: with a four-digit year and a zone, and without the
 * weekday. `undefined` if the text is not an HTTP date.
 */
function withFullDate(text: string, now: Instant): string | undefined {
  const asctime = ASCTIME.exec(text);
  if (asctime !== null) return `${asctime[1]} ${asctime[3]} ${asctime[2]} GMT`;
  const [, day, year, time] = DATE.exec(text) ?? [];
  if (year === undefined) return undefined;
  // RFC 9110 reads two digits as the latest such year that is at most 50 years ahead.
  const latest = new Date(now).getUTCFullYear() + 50;
  return `${day} ${year.length === 4 ? year : latest - ((latest - Number(year)) % 100)} ${time}`;
}
