import type { Instant } from "@mesh/input";

/** Milliseconds in a minute. */
export const MINUTE = 60_000;

/** RFC 3339 in UTC, without seconds and milliseconds if they are zero. */
export function formatUtc(at: Instant): string {
  const text = new Date(at).toISOString();
  if (at % MINUTE === 0) return `${text.slice(0, 16)}Z`;
  return at % 1000 === 0 ? `${text.slice(0, 19)}Z` : text;
}
