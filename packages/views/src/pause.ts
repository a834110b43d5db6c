import type { Pause } from "./responses.ts";

/** The end of a pause that lasts until it is resumed: the last instant that a `Date` can hold. */
export const FOREVER = 8.64e15;

/** When a pause ends, and its reason: `until resumed: maintenance`. */
export function describePause(pause: Pause, formatTime: (at: number) => string): string {
  const endsAt = Date.parse(pause.until);
  const end = endsAt === FOREVER ? "until resumed" : `until ${formatTime(endsAt)}`;
  const reason = pause.reason ?? pause.because;
  return reason === undefined ? end : `${end}: ${reason}`;
}
